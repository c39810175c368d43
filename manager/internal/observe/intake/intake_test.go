package intake

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/counts/meaning"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A rig is an Intake that can be reopened, with the last export that it has passed on.
type rig struct {
	*Intake
	t    *testing.T
	name string
	at   time.Time
	gaps []tally.Gap
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t}
	r.open(filepath.Join(t.TempDir(), "names.json"))
	return r
}

func (r *rig) open(path string) {
	var err error
	addGap := func(g tally.Gap) error {
		r.gaps = append(r.gaps, g)
		return nil
	}
	identify := func(binnacle.Origin, *wire.Resource) (dialect.Role, binnacle.Group) {
		return dialect.Gateway, "edge"
	}
	identifySpans := func(binnacle.Origin, *wire.ResourceSpans) (dialect.Role, binnacle.Group) {
		return dialect.Gateway, "edge"
	}
	r.Intake, err = Open(Options{Path: path, Addresses: new(addresses.Book), AddGap: addGap, Identify: identify, IdentifySpans: identifySpans, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) restart() {
	if err := r.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.open(r.o.Path)
}

// A sender is one process of the service gw.
type sender struct {
	attrs []string
	start time.Time // zero for none
	// behind is how far its clock is behind.
	behind time.Duration
	deltas bool
}

// send passes an export through the Collector with an address that ends in some number, and returns its name.
func (r *rig) send(s sender, collector int) string {
	return r.sendAt(s, collector, time.Now().Add(-s.behind))
}

func (r *rig) sendAt(s sender, collector int, at time.Time) string {
	md := pmetric.NewMetrics()
	rm := md.ResourceMetrics().AppendEmpty()
	peer := netip.AddrFrom4([4]byte{192, 0, 2, byte(collector)})
	given := "gw@" + peer.String()
	for pair := range slices.Chunk(append([]string{attrService, "gw", attrInstance, given}, s.attrs...), 2) {
		rm.Resource().Attributes().PutStr(pair[0], pair[1])
	}
	m := rm.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName(binnacle.MetricServerDuration)
	m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	if s.deltas {
		m.Histogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	}
	p := m.Histogram().DataPoints().AppendEmpty()
	p.SetTimestamp(pcommon.NewTimestampFromTime(at))
	if !s.start.IsZero() {
		p.SetStartTimestamp(pcommon.NewTimestampFromTime(s.start.Add(-s.behind)))
	}
	batch, err := wire.FromPdata(md)
	if err == nil {
		_, err = r.Sink(otlp.SinkFuncs{Metrics: r.receive}).WriteMetrics(r.t.Context(), binnacle.Origin{Peer: peer}, batch)
	}
	if err != nil {
		r.t.Fatal(err)
	}
	res := &batch.Resources[0]
	if name := meaning.Text(res.Attrs, attrInstance); name != given || res.Metrics[0].Points[0].Time != uint64(at.UnixNano()) {
		r.t.Errorf("the batch was left with the name %q or another time; want it as it came", name)
	}
	return r.name
}

func (r *rig) receive(_ context.Context, _ binnacle.Origin, md *wire.Metrics) (otlp.Result, error) {
	r.name = meaning.Text(md.Resources[0].Attrs, attrInstance)
	r.at = time.Unix(0, int64(md.Resources[0].Metrics[0].Points[0].Time))
	return otlp.Result{}, nil
}

func TestNames(t *testing.T) {
	const first, second = "gw@192.0.2.1", "gw@192.0.2.2"
	host := func(name string) []string { return []string{"host.name", name} }
	for name, c := range map[string]struct {
		// round sends the exports of one interval, and returns their names. start is that of the first process.
		round func(r *rig, i int, start time.Time) []string
		want  []string
	}{
		"one gateway behind three Collectors": {func(r *rig, i int, start time.Time) []string {
			return []string{r.send(sender{start: start}, 1+i%3)}
		}, []string{first}},
		"the same without start times": {func(r *rig, i int, _ time.Time) []string {
			return []string{r.send(sender{attrs: host("a")}, 1+i%3)}
		}, []string{first}},
		"deltas that two Collectors both pass on": {func(r *rig, i int, _ time.Time) []string {
			s := sender{start: time.Now().Add(-10 * time.Second), deltas: true}
			return []string{r.send(s, 1+i%2), r.send(s, 2-i%2)}
		}, []string{first, first}},
		"pods behind one Collector": {func(r *rig, _ int, start time.Time) []string {
			return []string{r.send(sender{attrs: host("a"), start: start}, 1), r.send(sender{attrs: host("b"), start: start}, 1)}
		}, []string{first, first + "~b"}},
		"equal resources behind one Collector": {func(r *rig, _ int, start time.Time) []string {
			return []string{r.send(sender{start: start}, 1), r.send(sender{start: start.Add(time.Millisecond)}, 1)}
		}, []string{first, first + "~2"}},
		"equal resources that come directly": {func(r *rig, _ int, start time.Time) []string {
			return []string{r.send(sender{start: start}, 1), r.send(sender{start: start.Add(time.Microsecond)}, 2)}
		}, []string{first, second}},
		"the same without any start time": {func(r *rig, _ int, _ time.Time) []string {
			return []string{r.send(sender{}, 1), r.send(sender{}, 2)}
		}, []string{first, second}},
		"a direct sender that restarts with another process ID": {func(r *rig, i int, _ time.Time) []string {
			return []string{r.send(sender{attrs: []string{"process.pid", fmt.Sprint(i)}, start: time.Now().Add(-time.Second)}, 1)}
		}, []string{first}},
		"a start time that jitters": {func(r *rig, i int, start time.Time) []string {
			return []string{r.send(sender{start: start.Add(time.Duration(i) * time.Millisecond)}, 1)}
		}, []string{first}},
		"a Collector that begins to add an attribute": {func(r *rig, i int, start time.Time) []string {
			return []string{r.send(sender{attrs: host("a")[:min(i, 1)*2], start: start}, 1+i%2)}
		}, []string{first}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, start := newRig(t), time.Now()
				for i := range 7 {
					time.Sleep(10 * time.Second)
					if i == 4 {
						r.restart()
					}
					if got := c.round(r, i, start); !slices.Equal(got, c.want) {
						t.Fatalf("round %d: got %q; want %q", i, got, c.want)
					}
				}
			})
		})
	}
}

func TestEarlySpansGetNoNameOfAnotherEnvironment(t *testing.T) {
	const environment = "deployment.environment"

	r := newRig(t)
	ofSpans := func(name, version string) string {
		var attrs wire.Attrs
		attrs.Put(attrService, "gw")
		attrs.Put(environment, name)
		attrs.Put("service.version", version)
		return r.names.ofResource(attrs, "gw@192.0.2.1", netip.MustParseAddr("192.0.2.1"))
	}
	production := r.send(sender{attrs: []string{environment, "production"}, start: time.Now().Add(-time.Hour)}, 1)
	early := ofSpans("staging", "1")
	staging := r.send(sender{attrs: []string{environment, "staging"}, start: time.Now().Add(-time.Minute)}, 1)
	got := []string{early, ofSpans("staging", "2"), ofSpans("production", "2")}
	if want := []string{staging, staging, production}; staging == production || !slices.Equal(got, want) {
		t.Errorf("got the names %q; want %q", got, want)
	}
}

// A second gateway starts at the address of the first, and exports before that does so again.
func TestAnotherEnvironmentIsNoRestart(t *testing.T) {
	const own, other = "gw@192.0.2.1", "gw@192.0.2.1~2"
	f := func(first, second string, silence time.Duration, want string) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			start := func(environment string, after time.Duration) string {
				s := sender{attrs: []string{"deployment.environment", environment}, start: time.Now().Add(time.Second)}
				time.Sleep(after)
				return r.send(s, 1)
			}
			start(first, 30*time.Second)
			if got := start(second, silence); got != want {
				t.Errorf("%q, %v after %q: got the name %s; want %s", second, silence, first, got, want)
			}
		})
	}
	f("production", "production", 10*time.Second, own)
	f("production", "staging", 10*time.Second, other)
	f("production", "staging", 40*time.Second, other)
	f("", "staging", 10*time.Second, other)
	f("staging", "", 10*time.Second, other)
	f("", "production", 40*time.Second, own)
}

func TestSteadyOffsetsAreCorrected(t *testing.T) {
	for behind, exportsAsSent := range map[time.Duration]int{0: 0, 2 * time.Minute: 2, -2 * time.Minute: 0, -time.Hour: 0} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			s := sender{start: time.Now(), behind: behind}
			var first time.Time
			for i := range 6 {
				time.Sleep(10 * time.Second)
				r.send(s, 1)
				want := time.Now()
				if i < exportsAsSent {
					want = want.Add(-behind)
				}
				if !r.at.Equal(want) {
					t.Errorf("%v behind, export %d: got the time %v; want %v", behind, i, r.at, want)
				}
				first = cmp.Or(first, r.at)
			}
			r.sendAt(s, 1, s.start.Add(10*time.Second-behind))
			if !r.at.Equal(first) {
				t.Errorf("%v behind: the first export was repeated at %v; want %v", behind, r.at, first)
			}
			if hasGaps := len(r.gaps) > 0; hasGaps != (exportsAsSent > 0) {
				t.Errorf("%v behind: got the gaps %v", behind, r.gaps)
			}
			if got, want := r.Clocks(), []Clock{{Node: "gw@192.0.2.1", Behind: behind}}; !slices.Equal(got, want) {
				t.Errorf("got the clocks %v; want %v", got, want)
			}
		})
	}
}

func TestABacklogKeepsItsTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, s := newRig(t), sender{start: time.Now()}
		time.Sleep(time.Hour)
		for at := s.start.Add(10 * time.Second); at.Before(time.Now()); at = at.Add(10 * time.Second) {
			time.Sleep(time.Second)
			r.sendAt(s, 1, at)
			if !r.at.Equal(at) {
				t.Fatalf("the export of %v was moved to %v", at, r.at)
			}
		}
	})
}

func TestADrainingBacklogStaysInOrder(t *testing.T) {
	const interval, delay = 10 * time.Second, 2 * time.Minute
	for _, pause := range []time.Duration{time.Millisecond, time.Second, 7 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r, s := newRig(t), sender{start: time.Now()}
			var sent, previous time.Time
			for i := range 80 {
				sent = s.start.Add(time.Duration(i+1) * interval)
				if i < 10 {
					time.Sleep(time.Until(sent.Add(delay)))
				} else {
					time.Sleep(max(pause, time.Until(sent)))
				}
				r.sendAt(s, 1, sent)
				if r.at.Sub(previous) <= tally.ExportSkew {
					t.Fatalf("pause %v, export %d: got the time %v; want one after %v", pause, i, r.at, previous)
				}
				isMarked := slices.ContainsFunc(r.gaps, func(g tally.Gap) bool { return g.Since.Before(r.at) && g.Until.After(r.at) })
				if r.at.Sub(previous) < interval/2 && !isMarked {
					t.Errorf("pause %v, export %d: it is crowded at %v, and no gap says so", pause, i, r.at)
				}
				previous = r.at
			}
			if !r.at.Equal(sent) {
				t.Errorf("pause %v: after the backlog, the export of %v was moved to %v", pause, sent, r.at)
			}
		})
	}
}

func FuzzNamesFile(f *testing.F) {
	f.Add([]byte(`{"version":1,"processes":[{"name":"gw@192.0.2.1","resource":{"service":1,"attributes":[2]},"starts":[3],"peers":["192.0.2.1"]}],"instances":[{"name":"gw","id":"a","known":"a~gw"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		r := newRig(t)
		if r.decode(data, "names.json") == nil && r.send(sender{start: time.Now()}, 1) == "" {
			t.Error("a sender got no name")
		}
	})
}
