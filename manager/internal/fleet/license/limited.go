package license

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// countInterval is how often refused requests are counted. Nodes export as often.
const countInterval = 10 * time.Second

// limited counts the requests that nodes without a lease have refused.
type limited struct {
	API
	line atomic.Pointer[api.Trouble] // nil while there are none
}

func (l *limited) attention([]api.Node) []api.Trouble {
	if line := l.line.Load(); line != nil {
		return []api.Trouble{*line}
	}
	return nil
}

func (l *limited) run(ctx context.Context) error {
	for sleep.For(ctx, countInterval) == nil {
		if line, err := l.count(ctx); err == nil { // otherwise the last count is still a lower bound
			l.line.Store(line)
		}
	}
	return nil
}

func (l *limited) count(ctx context.Context) (*api.Trouble, error) {
	now := time.Now()
	since := now
	var ids []binnacle.NodeID
	for _, n := range l.Nodes.Registry.Nodes(now) {
		for _, c := range n.Conditions {
			if c.Kind != api.CondLeaseEnded {
				continue
			}
			ids = append(ids, n.ID)
			if c.Since.Before(since) {
				since = c.Since
			}
		}
	}
	if len(ids) == 0 || l.Traffic == nil {
		return nil, nil
	}
	traffic, err := tally.Reader{Metrics: l.Traffic}.Read(ctx, tally.Query{Scope: tally.OfNodes(ids...), Since: since, Until: now, Reasons: true})
	all := tally.Total([]tally.Tally{traffic})
	refused := all.Outcomes[binnacle.Limited]
	for _, f := range all.Failures {
		if f.Reason == reason.RateLimitShare { // these are limited too, but not by the license
			refused -= f.N
		}
	}
	if err != nil || refused < 1 {
		return nil, err
	}
	// The text becomes the label of a series, so it keeps only the first digit.
	unit := math.Pow10(int(math.Log10(refused)))
	text := "has refused at least " + words.Plural(int(math.Floor(refused/unit)*unit), "request") + " on " + words.Plural(len(ids), "node")
	return &api.Trouble{Key: "license/limited", Severity: api.Critical, Subject: "The fallback rate", Text: text, Link: "/license", Since: since}, nil
}
