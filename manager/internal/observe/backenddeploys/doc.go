// Package backenddeploys knows the deploys of backends. It judges none: package deploys lists them beside those of
// gateways, and an incident names one that came before it.
//
// traces.go finds which versions the requests of each group reach, and versions.go says which of those are new.
// namesakes.go tells apart the backends of one name. routes.go takes the deploys that pipelines record, and records.go
// holds those against the traces. callers.go finds the hosts and endpoints of both kinds, store.go keeps them within
// the bounds of room.go, and traffic.go compares the times before and after.
package backenddeploys
