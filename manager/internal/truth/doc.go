// Package truth tests that every count of requests equals the clients' log. It has only tests.
//
// A seeded fleet serves a list of requests in virtual time. Its nodes export through the worker's
// instruments, and its stock gateway through the OpenTelemetry SDK. The manager's real receiver,
// stores, detector and handlers take these exports, without sockets or etcd. Each reader is then
// compared with the list, for each series and step.
//
// To add a kind of trouble, add a row to the table in troubles_test.go. To add a reader, add a row
// to the table in readers_test.go. To play other seeds than the first few:
//
//	go test ./manager/internal/truth -truth.first 1000 -truth.seeds 200
package truth
