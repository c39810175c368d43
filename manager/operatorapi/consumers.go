package operatorapi

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
)

const (
	// maxExports bounds the exports of usage that run at once, and exportTimeout one of them.
	maxExports    = 2
	exportTimeout = 15 * time.Minute
	// paramNoConsumers hides the consumers in traces. Unlike a caller's rights, it is passed on to
	// other managers.
	paramNoConsumers = "no_consumers"
)

func seesConsumers(p access.Principal) bool { return p.May(access.Operator, access.RightConsumersRead) }

func consumersForbidden(p access.Principal, g binnacle.Group) error {
	return httpkit.Fail(http.StatusForbidden, "%s may not see the consumers of group %s: that needs the right %s or %s",
		p.Name, g, access.RightToOperate(g), access.RightConsumersRead)
}

// consumerQueryOf returns a query, and the groups that the caller may see. Nil stands for all.
func consumerQueryOf(r *http.Request) (q api.ConsumerQuery, groups []binnacle.Group, err error) {
	get, p := r.URL.Query().Get, principal(r.Context())
	q = api.ConsumerQuery{
		By: get("by"), Consumer: get("consumer"), Group: binnacle.Group(get("group")), Node: binnacle.NodeID(get("node")),
		Method: strings.ToUpper(get("method")), Route: get("route"),
	}
	if !seesConsumers(p) {
		if groups = p.Groups(); q.Group != "" && !p.Operates(q.Group) { // not empty, or the route would have refused the call
			return q, nil, consumersForbidden(p, q.Group)
		}
	}
	if step := get("step"); step != "" {
		var ok bool
		if q.Step, ok = timerange.Duration(step); !ok || q.Step <= 0 {
			return q, nil, httpkit.Fail(http.StatusBadRequest, "step=%q: want a duration such as 5m, 1h or 1d", step)
		}
	}
	if q.Since, q.Until, err = rangeOf(r, 24*time.Hour); get("until") == "" {
		q.Until = time.Time{}
	}
	return q, groups, err
}

func (a *API) handleConsumers(w http.ResponseWriter, r *http.Request) error {
	q, groups, err := consumerQueryOf(r)
	if err != nil {
		return err
	}
	q.Show, q.Search = r.URL.Query().Get("show"), r.URL.Query().Get("search")
	if q.Limit, err = httpkit.QueryInt(r, "limit", consumers.DefaultLimit, 1, consumers.MaxLimit); err != nil {
		return err
	}
	list, err := read(a, r, func(ctx context.Context) (api.ConsumerList, error) { return a.Consumers.List(ctx, q, groups) })
	if err != nil {
		return searchProblem(err, tally.ErrUsageQuery)
	}
	return httpkit.WriteJSON(w, list)
}

// handleConsumerExport sends all rows of a query while it reads them.
func (a *API) handleConsumerExport(w http.ResponseWriter, r *http.Request) error {
	q, groups, err := consumerQueryOf(r)
	if err != nil {
		return err
	}
	export, err := a.Consumers.Export(q, groups)
	if err != nil {
		return searchProblem(err, tally.ErrUsageQuery)
	}
	write, mediaType, format := export.WriteJSON, "application/json", cmp.Or(r.URL.Query().Get("format"), "json")
	if format == "csv" {
		write, mediaType = export.WriteCSV, "text/csv; charset=utf-8"
	} else if format != "json" {
		return httpkit.Fail(http.StatusBadRequest, "format=%q: want json or csv", format)
	}
	select {
	case a.exports <- struct{}{}:
		defer func() { <-a.exports }()
	default:
		return httpkit.Fail(http.StatusServiceUnavailable, "%d exports are running: try again later", maxExports)
	}
	h := w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Content-Disposition", `attachment; filename="binnacle-consumers.`+format+`"`)
	h.Set("Cache-Control", "no-store")
	if !export.IncompleteSince.IsZero() {
		h.Set(api.HeaderIncompleteSince, export.IncompleteSince.Format(time.RFC3339))
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(exportTimeout)) // Without it, the export may only take longer.
	if err := write(r.Context(), w); err != nil {
		a.Log.Warn("an export of usage ended early", "err", err)
		panic(http.ErrAbortHandler) // Half an export must not look whole.
	}
	return nil
}

// handleEraseConsumer takes the name from the body, which no log records.
func (a *API) handleEraseConsumer(w http.ResponseWriter, r *http.Request) error {
	e, err := httpkit.ReadJSON[api.ConsumerErasure](w, r)
	if err != nil {
		return err
	}
	if e.Consumer == "" {
		return httpkit.Fail(http.StatusBadRequest, "consumer is empty: name the consumer to erase")
	}
	if err := a.Consumers.Erase(r.Context(), a.Store, e.Consumer); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// hidingConsumers makes the trace API obey paramNoConsumers.
func hidingConsumers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has(paramNoConsumers) {
			r = r.WithContext(consumers.WithoutNames(r.Context()))
		}
		next.ServeHTTP(w, r)
	})
}

// withoutConsumers returns r with paramNoConsumers.
func withoutConsumers(r *http.Request) *http.Request {
	r = r.Clone(consumers.WithoutNames(r.Context()))
	query := r.URL.Query() // which drops what would keep the parameter from being read
	query.Set(paramNoConsumers, "")
	r.URL.RawQuery = query.Encode()
	return r
}
