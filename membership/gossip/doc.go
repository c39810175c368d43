// Package gossip lets managers and nodes detect each other's presence and failure.
// It runs memberlist (SWIM with Lifeguard) with encryption and signed records, so no
// member can speak for another. Its findings are hints; a node's polls decide its
// state. Peers are saved on disk and rejoined, so a partition heals without a
// manager.
package gossip
