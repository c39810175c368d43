// Package truth tests that every count of requests and every message agrees with the clients' log. It has only tests.
//
// A seeded fleet serves a list of requests in virtual time. Its nodes export through the worker's
// instruments, and its stock gateways through the OpenTelemetry SDK. The manager's real receiver,
// stores, detector, rules, notifier and handlers take these exports, without sockets or etcd.
//
// TestCountsEqualTheLog compares each reader with the list, for each series and step. To add a kind of
// trouble, add a row to the table in troubles_test.go. To add a reader, add one in readers_test.go.
//
// TestAbsencesLoseNoCountInSilence stops the manager or fills its disk for up to months, with deploys and the turn of a
// month meanwhile. Each request must count in its month, or its time must be marked.
//
// TestACopySpeaksForNobody runs a restored manager beside its original through an outage.
//
// TestMessagesAreTrue plays one scene to a small team, and compares each line of its chat with what has
// happened. To add a scene, add a row to the table in scenes_test.go. Half of its seeds draw two or three faults, and
// also compare the list, the pages and the month. The incidents must count each harmed request once. Pipelines record
// drawn deploys of backends meanwhile, which a message must name exactly if its harm has followed them.
//
// TestNeighborsHideNothing plays such a scene twice, the second time beside another environment that has faults of its
// own. The team must hear the same.
//
// TestSilencesHoldBackOnlyWhatTheyName plays faults to two environments under drawn silences. The log says which harm
// lies within one.
//
// To play other seeds than the first few:
//
//	go test ./manager/internal/truth -truth.first 1000 -truth.seeds 200
package truth
