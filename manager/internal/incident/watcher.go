package incident

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/tally"
	"github.com/binnacle-project/binnacle/internal/usage"
)

const (
	// tickDelay lets the reports of a tick's last moment arrive.
	tickDelay = 100 * time.Millisecond
)

// Options configure a Watcher. All but the first four are required.
type Options struct {
	// Dir keeps what is usual over a restart.
	Dir string
	// Secret keys the digests that stand for consumers. The managers of a group need the same.
	Secret []byte
	// Erased reports whether a consumer's name has been erased for the requests of some time.
	Erased func(name string, at time.Time) bool
	// Requests searches the requests that gateways have kept.
	Requests func(context.Context, api.RequestQuery) (api.RequestList, error)

	// Incomplete returns the time from which a group's telemetry is still to come, or zero.
	Incomplete func(binnacle.Group) time.Time
	Events     Events
	// Node looks up an enrolled node.
	Node     func(binnacle.NodeID) (Node, bool)
	Rollouts func(context.Context) ([]api.Rollout, error)
	// Lines returns what the summary lists, and Firing the alerts, for the history.
	Lines  func(context.Context) []api.Trouble
	Firing func() []api.Alert
	// Ready reports whether this manager has all telemetry, and Leads whether it leads its group.
	Ready, Leads func() bool
	// CutOff reports whether nodes may send their telemetry to managers that this one cannot reach.
	CutOff func() bool
	// Alert is called when an incident has started or become critical. It must not block.
	Alert   func()
	Log     *slog.Logger
	Metrics *metrics.Set
}

// Node is what a Watcher needs to know of a node.
type Node struct {
	Name  string
	Group binnacle.Group
}

// A Watcher finds incidents and keeps their history. It is safe for concurrent use.
type Watcher struct {
	o       Options
	current atomic.Pointer[[]record] // the oldest first
	skipped *metrics.Counter

	habits habits
	agents agents

	mu    sync.Mutex // guards judge; no option is called while it is held
	judge *judge

	// Only detect uses these.
	incidents []*incident
	groups    int // with gateways that report

	// Only keep uses these.
	history   *history
	linesSeen map[string]time.Time
}

// Open reads from the event log which incidents lasted when the manager stopped. Run continues them.
func Open(ctx context.Context, o Options) (*Watcher, error) { return open(ctx, time.Now(), o) }

func open(ctx context.Context, now time.Time, o Options) (*Watcher, error) {
	o.Log = o.Log.With("component", "incidents")
	w := &Watcher{
		o: o, judge: newJudge(o.Secret), agents: agents{find: o.Requests},
		linesSeen: map[string]time.Time{}, skipped: o.Metrics.NewCounter("binnacle_incident_records_skipped_total"),
	}
	w.history = newHistory(o.Events, &w.habits)
	if err := w.load(now); err != nil {
		return nil, err
	}
	if err := w.history.catchUp(ctx); err != nil {
		return nil, fmt.Errorf("read the open incidents: %w", err)
	}
	for key, s := range w.history.open {
		if strings.HasPrefix(key, keyPrefix) {
			w.resume(s, now)
		}
	}
	w.publish()
	o.Metrics.RegisterMetricsWriter(w.writeMetrics)
	return w, nil
}

// Run watches until ctx ends. It may be called once. A slow event log does not delay detection.
func (w *Watcher) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	started := time.Now()
	wg.Go(func() {
		w.every(ctx, recordEvery, "incidents are not recorded", func(now time.Time) error { return w.keep(ctx, now, started) })
	})
	wg.Go(func() { w.every(ctx, saveEvery, "what is usual for the traffic is not saved", w.save) })
	if w.o.Requests != nil {
		wg.Go(func() {
			w.every(ctx, agentsEvery, "the user agents of incidents are not known", func(now time.Time) error { return w.agents.update(ctx, *w.current.Load(), now) })
		})
	}
	w.every(ctx, tick, "", func(now time.Time) error {
		w.detect(ctx, now)
		return nil
	})
	wg.Wait()
	if err := w.save(time.Now()); err != nil {
		w.o.Log.Warn("what is usual for the traffic is not saved", "err", err)
	}
	return nil
}

// Observe takes what an export has added to the count. It keeps no reference to x.
func (w *Watcher) Observe(x *tally.Export) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.judge.observe(x, time.Now())
}

// ObserveUsage takes a report that tells the consumers of a node's next export. It keeps no
// reference to r.
func (w *Watcher) ObserveUsage(from binnacle.Origin, r *usage.Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.judge.observeUsage(from, r.Clone(), time.Now())
}

// every calls do at each multiple of the interval. It logs the first of a series of errors.
func (w *Watcher) every(ctx context.Context, interval time.Duration, warning string, do func(now time.Time) error) {
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(time.Now().Truncate(interval).Add(interval + tickDelay))):
		}
		err := do(time.Now().Truncate(interval))
		if err != nil && !failing && ctx.Err() == nil {
			w.o.Log.Warn(warning, "err", err)
		}
		failing = err != nil
	}
}

// detect takes one tick.
func (w *Watcher) detect(ctx context.Context, now time.Time) {
	w.mu.Lock()
	groups := slices.Collect(maps.Keys(w.judge.groups))
	w.mu.Unlock()
	whole, seesAll := map[binnacle.Group]bool{}, w.o.Ready() && !w.o.CutOff()
	for _, g := range groups {
		whole[g] = seesAll && w.o.Incomplete(g).IsZero()
	}

	w.mu.Lock()
	findings := w.judge.judge(now, whole)
	w.groups = w.judge.reporting()
	w.mu.Unlock()

	news := w.follow(ctx, now, findings)
	if w.publish(); news {
		w.o.Alert()
	}
}

func (w *Watcher) publish() {
	records := make([]record, len(w.incidents))
	for i, in := range w.incidents {
		records[i] = in.record
	}
	w.current.Store(&records)
}

// Current returns the incidents of the traffic that last, and those that ended in the last minutes.
// Their slices are shared and must not be changed.
func (w *Watcher) Current() []api.Incident {
	return w.withNames(*w.current.Load())
}

// IsOver reports whether the incident with a label has ended in the last minutes.
func (w *Watcher) IsOver(label string) bool {
	return slices.ContainsFunc(*w.current.Load(), func(r record) bool { return r.Key == keyPrefix+label && !r.Until.IsZero() })
}

// withNames returns the incidents of records, with the names of those consumers that are known.
func (w *Watcher) withNames(records []record) (list []api.Incident) {
	for _, r := range records {
		for _, v := range r.WorstHit {
			w.mu.Lock()
			name := w.judge.nameOf(r.Groups, v.Digest)
			w.mu.Unlock()
			if name != "" && (w.o.Erased == nil || !w.o.Erased(name, r.Since)) {
				r.Consumers = append(r.Consumers, api.IncidentConsumer{Name: name, Requests: v.Requests})
			}
		}
		list = append(list, r.Incident)
	}
	return list
}

// keep brings the history up to date, if this manager leads.
func (w *Watcher) keep(ctx context.Context, now, started time.Time) error {
	if err := w.history.catchUp(ctx); err != nil || !w.o.Leads() || !w.o.Ready() {
		clear(w.linesSeen)
		return err
	}
	lines := w.o.Lines(ctx)
	for _, t := range lines {
		if _, ok := w.history.open[t.Key]; ok { // an earlier leader has waited for it
			w.linesSeen[t.Key] = now.Add(-lineAfter)
		}
	}
	current := slices.Concat(*w.current.Load(), lineRecords(lines, w.o.Firing(), w.linesSeen, now))
	skipped, err := w.history.write(ctx, now, plan(w.history.open, current, now, started))
	w.skipped.Add(skipped)
	return err
}

var labelValue = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

// writeMetrics writes the gauge that the alert rules read. An incident stays in it for as long as it
// can be reopened, so a cause that returns fires no second alert.
func (w *Watcher) writeMetrics(out io.Writer) {
	label := func(s string) string { return labelValue.Replace(binnacle.Line(s)) }
	for _, r := range *w.current.Load() {
		if r.Severity != api.Info {
			fmt.Fprintf(out, `binnacle_incident{incident="%s",group="%s",severity="%s",summary="%s"} 1`+"\n",
				label(strings.TrimPrefix(r.Key, keyPrefix)), label(string(r.Group)), label(string(r.Severity)), label(r.Sentence(utcClock)))
		}
	}
}
