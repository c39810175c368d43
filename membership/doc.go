// Package membership tracks a cluster's nodes and their liveness. It holds join
// tokens, enrollment, the node registry, the gossip keyring and discovery for load
// balancers. Package pki has the cluster key and its certificates, and package gossip
// runs the gossip protocol.
//
// Two rules shape it. The poll is the truth and gossip is a hint: identity,
// seats and groups come from the certificate of an authenticated connection,
// and a node whose poll works is never down, whatever gossip says. And states
// are decided by one pure function, [StateOf], from the signs of life that
// thin code collects.
//
// [Registry] is the API. It is assembled from these parts:
//
//	nodeTable   holds the nodes in memory and loads them from control state
//	enroller    admits nodes, and limits failed attempts
//	tracker     turns enrollments, polls and reports into signs of life
//	prober      connects to nodes whose poll broke
//	reconciler  detects changes of state, stores them and records events
//	seatRule    decides which nodes hold a seat
//
// Licenses, configurations and telemetry are left to others: the package asks
// for seats through the interface [Seats], and the manager fills in the ledger,
// lease and activity of the nodes listed here. A node's agent uses
// pki and gossip alone.
package membership
