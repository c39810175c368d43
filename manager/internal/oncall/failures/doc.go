// Package failures measures failed requests in the store of traffic. Incidents and fixed rules decide that and where
// requests fail, and take all figures of their sentences from here.
//
// A request has failed if its client got a 5xx or a truncated response, whatever the reason. Measure returns when
// that began and ended, how many requests it hit, and why:
//
//   - traffic.go reads the requests and calls of a Scope, and tells which 500s stand for a backend's 4xx.
//   - course.go finds the start and the end in those steps, and share.go the share. Trace does that for any harm.
//   - reasons.go finds the leading reasons, and a lasting change of them.
package failures
