package otlp

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// This file decides which sender a resource belongs to. A node's certificate
// overrides whatever its payload claims. A sender without a certificate may not use
// Binnacle's own attributes or pose as a node.

// Resource attributes that make up an identity.
//
// Source: OpenTelemetry semantic conventions, "Service".
const (
	attrServiceName     = "service.name"
	attrServiceInstance = "service.instance.id"
	unknownService      = "unknown_service"
)

// attribution applies one sender's identity to a request.
type attribution struct {
	origin binnacle.Origin
	isNode func(binnacle.NodeID) bool
	// writers detects two senders with one identity, and may be nil. conflicts
	// collects its findings.
	writers   *writers
	conflicts []string
	// exposed has the service of each resource, if the origin is exposed.
	exposed []string
}

// resource sets the identity of one resource. If it refuses the resource, it leaves
// it unchanged and returns the reason.
func (a *attribution) resource(attrs attributes) (refused string) {
	if a.origin.IsExposed {
		service, _ := attrs.get(attrServiceName)
		a.exposed = append(a.exposed, service)
	}
	if !a.origin.Managed {
		return a.unmanagedResource(attrs)
	}
	a.managedResource(attrs)
	return ""
}

// managedResource sets the identity that the certificate proves. The sender's
// own instance id, one per process, is kept as binnacle.process: two processes
// of one node, a draining worker and its successor, must not write one stream.
func (a *attribution) managedResource(attrs attributes) {
	node := string(a.origin.Node)
	if id, ok := attrs.get(attrServiceInstance); ok && id != node {
		attrs.put(binnacle.AttrProcess, id)
	}
	attrs.put(attrServiceInstance, node)
	attrs.put(binnacle.AttrCluster, string(a.origin.Cluster))
	attrs.put(binnacle.AttrGroup, string(a.origin.Group))
}

// unmanagedResource derives a missing service.instance.id from service.name and the
// peer address, so that two anonymous senders do not share a stream.
func (a *attribution) unmanagedResource(attrs attributes) (refused string) {
	if key := attrs.reserved(); key != "" {
		return fmt.Sprintf("resource attribute %q is reserved: only enrolled nodes have attributes that start with %q", key, binnacle.AttrPrefix)
	}
	if id, ok := attrs.get(attrServiceInstance); ok && id != "" {
		if a.isNode(binnacle.NodeID(id)) {
			return fmt.Sprintf("%s %q belongs to an enrolled node: send as that node, to its own agent, or choose another id", attrServiceInstance, id)
		}
		return ""
	}
	attrs.put(attrServiceInstance, NameByAddress(*attrs.Attrs, a.origin.Peer))
	return ""
}

// NameByAddress returns the service.instance.id that the receiver gives a resource without one.
func NameByAddress(attrs wire.Attrs, peer netip.Addr) string {
	name := unknownService
	if v, ok := (attributes{&attrs}).get(attrServiceName); ok && v != "" {
		name = v
	}
	if peer.IsValid() {
		name += "@" + peer.Unmap().WithZone("").String()
	}
	return name
}

// reservedItem returns the reason for refusing a span or point with a reserved key.
func reservedItem(key string) (refused string) {
	return fmt.Sprintf("attribute %q is reserved: only enrolled nodes have attributes that start with %q", key, binnacle.AttrPrefix)
}

// attributes wraps the attributes of a resource.
type attributes struct{ *wire.Attrs }

// get returns a value as text.
func (a attributes) get(key string) (string, bool) {
	v, ok := a.Get(key)
	if !ok {
		return "", false
	}
	return v.View(), true
}

func (a attributes) put(key, value string) { a.Put(key, value) }

// reserved returns the first key of Binnacle's own namespace, or "".
func (a attributes) reserved() string {
	for _, attr := range *a.Attrs {
		if strings.HasPrefix(attr.Key, binnacle.AttrPrefix) {
			return attr.Key
		}
	}
	return ""
}

// metrics attributes all resources of m and removes what is refused.
func (a *attribution) metrics(m *wire.Metrics) (r Result) {
	unmanaged := !a.origin.Managed
	m.RemoveResources(func(res *wire.Resource) bool {
		statedID, _ := attributes{&res.Attrs}.get(attrServiceInstance)
		why := a.resource(attributes{&res.Attrs})
		if why != "" {
			r.refuse(res.Points(), why)
			return true
		}
		if unmanaged {
			a.points(res, &r)
		}
		if unmanaged && statedID != "" { // The manager tells apart the processes that share only an address.
			a.checkConflict(res)
		}
		return false
	})
	return r
}

// checkConflict checks whether another sender uses this resource's identity.
func (a *attribution) checkConflict(res *wire.Resource) {
	if a.writers == nil {
		return
	}
	if c := a.writers.observe(res, a.origin.Peer, time.Now()); c != "" {
		a.conflicts = append(a.conflicts, c)
	}
}

// points removes refused points of an unmanaged sender.
func (a *attribution) points(res *wire.Resource, r *Result) {
	key := res.ReservedKey()
	if key == "" {
		return
	}
	why := reservedItem(key)
	r.refuse(res.RemoveReserved(), why)
}

// traces attributes all resources of t and removes what is refused.
func (a *attribution) traces(t *wire.Traces) (r Result) {
	unmanaged := !a.origin.Managed
	t.RemoveResources(func(res *wire.ResourceSpans) bool {
		why := a.resource(attributes{&res.Attrs})
		if why != "" {
			r.refuse(res.Spans(), why)
			return true
		}
		if key := res.ReservedKey(); unmanaged && key != "" {
			r.refuse(res.RemoveReserved(), reservedItem(key))
		}
		return false
	})
	return r
}

// refuse counts n refused items. Only the first reason is kept.
func (r *Result) refuse(n int, why string) {
	r.Rejected += n
	if r.Message == "" {
		r.Message = why
	}
}

// isIdleSender reports whether a batch without items still shows that an unmanaged sender is running, and has
// measured nothing yet. Its first counts can then be dated.
func (a *attribution) isIdleSender(b batch) bool {
	metrics, ok := b.(*metricsBatch)
	return ok && len(metrics.m.Resources) > 0 && !a.origin.Managed
}
