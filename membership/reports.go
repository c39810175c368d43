package membership

import (
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// NodeReport is a node with its newest status.
type NodeReport struct {
	ID    binnacle.NodeID
	Name  string
	State api.NodeState
	// Status is nil if the node has not reported since this manager started. It must not
	// be changed.
	Status *api.Status
}

// Reports returns the nodes of a group, in no order.
func (r *Registry) Reports(g binnacle.Group) (reports []NodeReport) {
	now := time.Now()
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id, n := range r.nodes {
		if n.rec.Group != g || !n.rec.Revoked.IsZero() {
			continue
		}
		report := NodeReport{ID: id, Name: n.rec.Name, State: lifeOf(n.signs, now, r.o.Periods).State}
		if n.contact.report != nil {
			report.Status = &n.contact.report.Status
		}
		reports = append(reports, report)
	}
	return reports
}
