package silences

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

// nodeDown is a history with one line of the summary, and the alert that it stands for.
type nodeDown struct {
	mu       sync.Mutex
	timeline []string
}

var (
	downAlert = api.Alert{Labels: map[string]string{"alertname": "BinnacleNodeDown", "node": "gw-9"}}
	downLine  = api.Incident{ID: "1", Key: "node/9/state", Kind: api.IncidentOther, Severity: api.Warning, Summary: []api.Phrase{{Text: "Node gw-9"}}}
)

func (*nodeDown) Current() []api.Incident            { return nil }
func (*nodeDown) Get(id string) (api.Incident, bool) { return downLine, id == downLine.ID }
func (*nodeDown) Latest(key string) (api.Incident, bool) {
	return api.Incident{ID: "2", Key: key}, true
}
func (*nodeDown) List(context.Context, time.Time, time.Time) ([]api.Incident, error) {
	return []api.Incident{downLine}, nil
}

func (h *nodeDown) Append(_ context.Context, _ string, e api.TimelineEntry) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timeline = append(h.timeline, e.Kind)
	return nil
}

func names() wording.Names {
	return wording.Names{Services: directory, Nodes: map[binnacle.NodeID]string{"1": "gw-1"}}
}

// withStore runs a test in virtual time. Each call of open is a start on the same control state.
func withStore(t *testing.T, test func(t *testing.T, open func() *Store)) {
	synctest.Test(t, func(t *testing.T) {
		control := statetest.Memory(t)
		history := &nodeDown{}
		test(t, func() *Store {
			s := must(Open(t.Context(), Options{
				Rules: func() []*rules.Group { return nil }, Changed: func() {},
				Services: func() services.Directory { return directory }, Known: catalog().Known,
				Interval: func(binnacle.Group) time.Duration { return 0 },
				State:    control, History: history, Firing: func() []api.Alert { return []api.Alert{downAlert} },
				Cluster: "prod", Log: testkit.Log(t), Names: names,
			}))
			go s.Run(t.Context())
			return s
		})
	})
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// request takes matchers such as "group = shop, node != a".
func request(matchers string) api.SilenceRequest {
	r := api.SilenceRequest{Duration: "1h", Reason: "work"}
	for m := range strings.SplitSeq(matchers, ", ") {
		parts := strings.Fields(m)
		r.Matchers = append(r.Matchers, api.Matcher{Name: parts[0], Op: parts[1], Value: parts[2]})
	}
	return r
}

func TestMatching(t *testing.T) {
	alert := api.Alert{Labels: map[string]string{"severity": "warning", "group": "test"}}
	in := api.Incident{ID: "1", Groups: []binnacle.Group{"test", "shop"}, Backends: []binnacle.BackendID{"db:80"}, Nodes: []binnacle.NodeID{"1"}}
	for matchers, want := range map[string]bool{
		"group = test": false, "group =~ test|shop": true, "cluster = prod, group != shop": false, "incident_id = 1": true,
		"backend = db:80, node = gw-1": true, "backend =~ db": false, "cluster = prod, severity !~ crit.*": true, "other = x": false,
	} {
		withStore(t, func(t *testing.T, open func() *Store) {
			r := request(matchers)
			r.StartsAt = time.Now().Add(time.Hour)
			created := must(open().Create(t.Context(), r, "me"))
			s := open()
			matches := func(d time.Duration) bool {
				return s.Set().Matching(SubjectOf(alert, &in, ""), r.StartsAt.Add(d)) != nil
			}
			if matches(-1) || matches(0) != want || matches(time.Hour) {
				t.Errorf("%s: got %v, %v, %v before, in and after its hour; want only %v in it", matchers, matches(-1), matches(0), matches(time.Hour), want)
			}
			if err := s.End(t.Context(), created.ID, "me"); err != nil || matches(0) {
				t.Errorf("%s: it has not ended: %v", matchers, err)
			}
		})
	}
}

func TestRefusalsAndBounds(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		s, good := open(), request("a = b")
		for _, r := range []api.SilenceRequest{
			request("a =~ ("), request("a == b"), request("a-b = c"), request("a != b"), request("incident_id = 9"), {Duration: "1h", Reason: "x"},
			{Matchers: good.Matchers, Duration: "1h", Reason: " "}, {Matchers: good.Matchers, Reason: "x"},
			{Matchers: good.Matchers, Duration: "400d", Reason: "x"}, {Matchers: good.Matchers, EndsAt: time.Now(), Reason: "x"},
		} {
			if _, err := s.Create(t.Context(), r, "me"); httpkit.ProblemOf(err).Status != http.StatusBadRequest {
				t.Errorf("%+v: got %v; want 400", r, err)
			}
		}
		for range maxSilences {
			must(s.Create(t.Context(), good, "me"))
		}
		if _, err := s.Create(t.Context(), good, "me"); httpkit.ProblemOf(err).Status != http.StatusConflict {
			t.Errorf("one too many: got %v; want 409", err)
		}
		testkit.Step(time.Hour)
		must(s.Create(t.Context(), good, "me"))
		if len(s.List()) != maxExpired+1 {
			t.Errorf("%d silences are kept; want %d", len(s.List()), maxExpired+1)
		}
	})
}

func TestWhatIsDoneToALineOutlastsARestart(t *testing.T) {
	withStore(t, func(t *testing.T, open func() *Store) {
		before := open()
		must(before.Acknowledge(t.Context(), downLine, "me", ""))
		must(before.Create(t.Context(), request("incident_id = 1"), "me"))
		s := open()
		sub := SubjectOf(downAlert, &downLine, downLine.ID)
		s.Follow(map[string]*Subject{downLine.ID: sub})
		testkit.Step(time.Minute)
		if s.Set().Acknowledgement(downLine) == nil || s.Set().Matching(sub, time.Now()) == nil {
			t.Error("after a restart, it is not both acknowledged and silenced")
		}
		if got := s.o.History.(*nodeDown).timeline; !slices.Equal(got, []string{"acknowledged", "silenced"}) {
			t.Errorf("the timeline has %q; want each once", got)
		}
		if s.Set().Acknowledgement(api.Incident{ID: "1", Severity: api.Critical}) != nil {
			t.Error("the acknowledgement holds although the incident is critical now")
		}
	})
}

// FuzzRequest checks that whatever is accepted can be read back.
func FuzzRequest(f *testing.F) {
	f.Add(must(json.Marshal(request("a =~ b.*"))))
	f.Add([]byte(`{"matchers":[{"name":"env","op":"!=","value":"a"}],"reason":"a","repeat":{"weekdays":["fri-mon"],"from":"23:00","until":"0:00","time_zone":"UTC"}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r api.SilenceRequest
		_ = json.Unmarshal(b, &r) // a part of a request is one too
		if s, err := newSilence(r, time.Now()); err == nil {
			if err := json.Unmarshal(must(json.Marshal(s)), new(silence)); err != nil {
				t.Error(err)
			}
		}
	})
}
