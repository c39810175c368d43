package pipeline

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
)

// A Watcher looks for incidents in the counts.
type Watcher interface {
	// Observe takes what an export has added to the count, and ObserveUsage the consumers of a node's next export.
	Observe(*tally.Export)
	ObserveUsage(binnacle.Origin, *usage.Report)
	// IsUnreported reports whether an incident already tells that a group does not report.
	IsUnreported(binnacle.Group) bool
}

// Watch adds the last part. That reads from the others, and so opens after them.
func (p *Pipeline) Watch(w Watcher) { p.watcher.Store(&w) }

func (p *Pipeline) observe(x *tally.Export) {
	if p.o.Observe != nil {
		p.o.Observe(x)
	}
	if w := p.watcher.Load(); w != nil {
		(*w).Observe(x)
	}
}

// ObserveUsage gives the Watcher a report that tells the consumers of a node's next export.
func (p *Pipeline) ObserveUsage(from binnacle.Origin, r *usage.Report) {
	if w := p.watcher.Load(); w != nil {
		(*w).ObserveUsage(from, r)
	}
}

func (p *Pipeline) hasSilenceIncident(g binnacle.Group) bool {
	w := p.watcher.Load()
	return w != nil && (*w).IsUnreported(g)
}
