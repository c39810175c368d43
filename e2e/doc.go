// Package e2e holds tests only: they start the real binaries as processes, send
// real traffic through them to real backends, and look at the result the way
// their users do: with the API, with PromQL, with the Jaeger API, with the
// command line and in a browser.
//
// All tests but TestSmoke need the build tag "e2e". The files drill_*_test.go hold the
// drills, and load_*_test.go the load runs. They take minutes, and also need the tag "drill".
package e2e
