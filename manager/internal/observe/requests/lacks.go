package requests

import (
	"context"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// This file says what a search lacks. A stock KrakenD reports clients and users only with some settings.

const (
	setReportHeaders = `set "layers": {"proxy": {"report_headers": true}} in its telemetry/opentelemetry`

	lacksClients = "A stock KrakenD reports the address of the connection, which can be that of a load balancer. To get the clients behind it, " +
		setReportHeaders + "."
	lacksUserHeader = "A stock KrakenD reports no users by itself. Start the manager with --user-header NAME, such as a header of propagate_claims, and " +
		setReportHeaders + "."
	lacksHeaders      = "The spans of a stock KrakenD have no headers, and so no users. To get them, " + setReportHeaders + "."
	forwardUserHeader = "At each endpoint that has a token, set it with propagate_claims, and add it to input_headers. " +
		"A first input_headers must also list Content-Type, or request bodies lose their type."
	lacksRefused = "Only traced requests are searched. Those that a stock KrakenD refuses itself, as with a 401, have no user, and the address of the connection."
)

func selectsGateway(f *filter.Filter) func(binnacle.Group, binnacle.NodeID) bool {
	return func(g binnacle.Group, id binnacle.NodeID) bool { return f.Group.Has(g) && f.Node.Has(id) }
}

func (a API) selectsStock(f *filter.Filter) bool {
	if a.Fleet == nil {
		return false
	}
	some, _ := a.Fleet().Stock(selectsGateway(f))
	return some
}

// explainRange returns a warning if a range begins before the first span that can be stored.
func (a API) explainRange(since time.Time, f *filter.Filter) []string {
	first := tally.Reader{Metrics: a.Catalog.Metrics}.FirstExport(selectsGateway(f))
	switch {
	case a.Retention > 0 && time.Since(since) > a.Retention && time.Since(first) > a.Retention:
		return []string{"The range begins before the oldest traces, which are of " + utcMinute(time.Now().Add(-a.Retention)) + "."}
	case first.Sub(since) > tally.FirstExportSlack:
		return []string{"The range begins before the first data, which is of " + utcMinute(first) + "."}
	}
	return nil
}

func utcMinute(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// A need is what a search has to know of each request.
type need struct{ client, user bool }

// explainLack returns what the spans of stock gateways lack for a search in the range of q.
func (a API) explainLack(ctx context.Context, q question, needs need) ([]string, error) {
	const sampled = 100

	if needs == (need{}) || !q.hasStock {
		return nil, nil
	}
	sample, err := q.find(ctx, api.RequestQuery{Since: q.Since, Until: q.Until, Filters: services.Encode(q.typed.Group), Kind: string(served), Limit: sampled})
	if err != nil {
		return nil, err
	}
	// A request without a route, such as a preflight, has no proxy span either.
	lacksProxyHeaders := slices.ContainsFunc(sample.Items, func(r api.KeptRequest) bool { return r.ClientIsPeer && r.Route != "" })
	hasUsers := slices.ContainsFunc(sample.Items, func(r api.KeptRequest) bool { return r.ConsumerIsReported })
	var warnings []string
	if needs.client && lacksProxyHeaders {
		warnings = append(warnings, lacksClients)
	}
	switch {
	case !needs.user:
	case a.UserHeader == "":
		warnings = append(warnings, lacksUserHeader)
	case lacksProxyHeaders:
		warnings = append(warnings, lacksHeaders)
	case !hasUsers && len(sample.Items) > 0:
		warnings = append(warnings, "The latest requests of the range lack the header "+a.UserHeader+". "+forwardUserHeader)
	}
	if warnings == nil {
		warnings = append(warnings, lacksRefused)
	}
	return warnings, nil
}
