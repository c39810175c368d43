package traffic

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

type bothStores struct {
	Embedded
	consumers *consumers.Store
}

func (s bothStores) Usage(ctx context.Context, q tally.UsageQuery) (tally.Usage, error) {
	return s.consumers.Usage(ctx, q)
}

// The groups "all" and "others" get the same requests, but only the first gets those of the noisy consumer.
func TestExcludingAConsumerKeepsAnonymousRequests(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		store := openStore(t, t.TempDir())
		defer store.Close()
		used, err := consumers.Open(consumers.Options{Dir: t.TempDir() + "/consumers", Retention: consumers.DefaultRetention, Log: testkit.Log(t)})
		check(err)
		defer used.Close()

		began := time.Now()
		all := newSender("a", "all", "p2", binnacle.ScopeGateway)
		others := newSender("b", "others", "p2", binnacle.ScopeGateway)
		counter := usage.NewCounter()
		serve := func(consumer, route string, status int, why reason.Reason, n int) {
			all.serve(route, status, why, float64(n), 0.01)
			if consumer != "noisy" {
				others.serve(route, status, why, float64(n), 0.01)
			}
			for i := 0; i < n && consumer != ""; i++ {
				endpoint := &usage.Endpoint{Method: "GET", Route: route, Revision: 1}
				counter.Add(usage.Request{Consumer: consumer, Endpoint: endpoint, Status: status, Reason: why, End: time.Now()})
			}
		}
		for i := range 40 {
			time.Sleep(step / 2)
			serve("", "/home", 200, "", 5)
			serve("", "/orders", 401, reason.UnknownKey, 1)
			serve("acme", "/orders", 500, reason.ConnectionRefused, 2)
			serve("noisy", "/orders", 500, reason.ConnectionRefused, 1+i)
			serve("noisy", "/home", 200, reason.Incomplete, 3)
			serve("noisy", "/search", 200, "", 50)
			time.Sleep(step / 2)
			for _, s := range []*sender{all, others} {
				m, err := wire.FromPdata(s.export())
				check(err)
				_, _, err = store.WriteMetrics(t.Context(), s.origin, m)
				check(err)
			}
			for _, report := range counter.Take() {
				check(used.Write(all.origin, report))
			}
		}

		r := Reader{Metrics: bothStores{Embedded{store}, used}, forCaller: true}
		read := func(q api.TrafficQuery, group binnacle.Group) (list api.TrafficList, rows []string) {
			q.Group = group
			list, err := r.Read(t.Context(), q)
			check(err)
			for _, row := range list.Rows {
				rows = append(rows, fmt.Sprintln(row.Time, row.Route, row.Status, row.Reason, row.Rest, row.Requests, row.Errors, row.ClientErrors, row.Failures, row.Statuses, len(row.Reasons)))
			}
			return list, rows
		}
		for _, age := range []time.Duration{step, tally.DetailAge + 10*time.Minute} {
			time.Sleep(age)
			for _, q := range []api.TrafficQuery{
				{}, {By: "endpoint,status"}, {By: "reason", Step: time.Minute}, {By: "endpoint", Top: 1, Step: step}, {Status: 500},
			} {
				q.Since, q.Until = began.Add(30*time.Second), began.Add(6*time.Minute)
				excluding := q
				excluding.Filters = api.Filters(url.Values{"not_consumer": {"noisy"}}.Encode())
				list, got := read(excluding, "all")
				q.Since, q.Until = list.Since, list.Until
				q.Step = time.Duration(list.Step) * time.Second
				if _, want := read(q, "others"); len(want) == 0 || !slices.Equal(got, want) {
					t.Errorf("%+v after %v: got\n%v\nwant\n%v", q, age, got, want)
				}
				if !slices.Contains(list.Unsplit, noLatencyWithoutConsumers) {
					t.Errorf("%+v: got %v; want a note on latency", q, list.Unsplit)
				}
			}
		}
	})
}
