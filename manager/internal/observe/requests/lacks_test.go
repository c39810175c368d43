package requests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestASearchNamesTheSettingThatItLacks(t *testing.T) {
	withoutHeaders := api.KeptRequest{Route: "/orders", ClientIsPeer: true}
	withoutUser := api.KeptRequest{Route: "/orders"}
	withUser := api.KeptRequest{Route: "/orders", Consumer: "alice", ConsumerIsReported: true}
	for _, c := range []struct {
		needs  need
		header string
		stored api.KeptRequest
		want   string
	}{
		{need{client: true}, "", withoutHeaders, "report_headers"},
		{need{client: true}, "", withoutUser, "Only traced requests"},
		{need{user: true}, "", withoutUser, "--user-header"},
		{need{user: true}, "X-User", withoutHeaders, "report_headers"},
		{need{user: true}, "X-User", withoutUser, "input_headers must also list Content-Type"},
		{need{user: true}, "X-User", withUser, "Only traced requests"},
	} {
		find := func(context.Context, api.RequestQuery) (api.RequestList, error) {
			return api.RequestList{Items: []api.KeptRequest{c.stored}}, nil
		}
		got, err := API{UserHeader: c.header}.explainLack(t.Context(), question{find: find, hasStock: true}, c.needs)
		if err != nil || len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("%+v: got %q, %v; want a warning with %q", c, got, err, c.want)
		}
	}
}

func TestASummaryIsBounded(t *testing.T) {
	until := time.Date(2027, 1, 2, 10, 0, 0, 0, time.UTC)
	// The store has a request in each second.
	find := func(_ context.Context, q api.RequestQuery) (list api.RequestList, _ error) {
		for at := q.Until.Truncate(time.Second); len(list.Items) < q.Limit && at.After(q.Since); at = at.Add(-time.Second) {
			list.Items = append(list.Items, api.KeptRequest{Time: at, Client: at.Format("05"), Duration: float64(at.Second() + 1)})
		}
		return list, nil
	}
	s, err := summarize(t.Context(), find, api.RequestQuery{Since: until.Add(-time.Hour), Until: until, Limit: 3})
	isRight := s.Requests == 3600 && !s.IsPartial && s.ClientCount == 60 && len(s.Clients) == 3 && s.Latency.P95 == 57 && s.Slowest == 60
	if err != nil || !isRight {
		t.Errorf("an hour: got %+v, %v; want all 3,600 requests of 60 clients", s, err)
	}
	s, err = summarize(t.Context(), find, api.RequestQuery{Since: until.Add(-24 * time.Hour), Until: until, Limit: 3})
	if read := until.Sub(s.Since).Round(time.Second); err != nil || !s.IsPartial || s.Requests != maxSummarized || read != (maxSummarized-1)*time.Second {
		t.Errorf("a day: got %d requests of %v, %v; want only the newest, and their range", s.Requests, read, err)
	}
}
