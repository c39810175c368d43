// Package backenddeploys knows the deploys of backends. It judges none: package deploys lists them beside those of
// gateways, and an incident names one that came before it.
//
// traces.go finds which versions the requests of each group reach, and versions.go says which of those are new.
// routes.go takes the deploys that pipelines record. callers.go finds the hosts and endpoints of both kinds, store.go
// keeps them, and traffic.go compares the times before and after.
package backenddeploys
