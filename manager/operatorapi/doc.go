// Package operatorapi serves :9897, which is for people and their tools: the page,
// the /v1 API, PromQL, the Jaeger API and discovery. The handlers belong to the features
// below manager/internal. This package treats each call as its feature.Route declares, and
// refuses what no route declares.
//
// Three places hold for all calls:
//
//   - API.guard (guard.go) is the one way from the server to a handler. It knows the
//     route, the request, its caller and how the call ended.
//   - API.audited (audit.go) stands around the guard and writes each change and each
//     refused call into the audit log.
//   - API.caller (guard.go) is the one place that decides who a request comes from:
//     the holder of a token or a session, or somebody on the manager's machine.
package operatorapi
