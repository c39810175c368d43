package rollout

import (
	"context"
	"fmt"
	"math"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// exceededTimeouts names the endpoints whose stored latencies do not fit into a shorter timeout.
func (df *differ) exceededTimeouts(ctx context.Context, g binnacle.Group, c configdiff.Change) (found []api.Impact) {
	if df.telemetry == nil {
		return nil
	}
	shorter := c.ShorterTimeouts()
	if len(shorter) == 0 {
		return nil
	}
	q := tally.Query{Scope: tally.OfGroup(g), By: tally.ByEndpoint, Since: now().Add(-trafficFor), Until: now(), Latency: true}
	traffic, err := tally.Reader{Metrics: df.telemetry}.Read(ctx, q)
	if err != nil {
		df.log.Warn("could not read the latencies, so shorter timeouts are not checked", "group", g, "err", err)
	}
	rows := map[string][]*tally.Row{}
	for k, row := range traffic.Rows {
		if row.Latency != nil {
			id := route.Identity(k.Method + " " + k.Route)
			rows[id] = append(rows[id], row)
		}
	}
	for _, t := range shorter {
		var slower, all float64
		for _, row := range rows[route.Identity(t.Endpoint)] {
			slower += row.Slower(t.Limit.Seconds())
			all += row.Requests()
		}
		if configdiff.CutsOffTooMany(slower, all) {
			text := fmt.Sprintf("limits %s to a %s of %v, which about %.0f of its %.0f requests in the last 24 hours exceeded", t.Endpoint, t.Key, t.Limit, slower, all)
			found = append(found, api.Impact{Kind: api.ImpactTimeoutExceeded, Subject: t.Endpoint, Requests: uint64(math.Round(slower)), Text: text})
		}
	}
	return found
}
