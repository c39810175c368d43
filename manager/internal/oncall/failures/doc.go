// Package failures reads harmed requests from the store of traffic, and measures them. Incidents and fixed rules
// decide that and where requests are harmed, and take all figures of their sentences from here.
//
//   - traffic.go reads the requests and calls of a Scope, and tells which 500s stand for a backend's 4xx.
//   - course.go finds the start and the end in those steps, and share.go the share.
//   - reasons.go finds the leading reasons, and a lasting change of them.
//
// Search.Describe does all but the first without I/O, and Measure joins both.
package failures
