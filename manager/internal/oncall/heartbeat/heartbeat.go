// Package heartbeat proves to an outside watchdog that the manager can still alert. It calls the
// watchdog's URL each minute, and stops while an outage would tell nobody. The watchdog then raises the alarm.
//
// It only reads the state of rules and receivers, and sends nothing to the receivers.
package heartbeat

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/lastcall"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

const (
	// interval is the time between two heartbeats.
	interval = time.Minute
	// retryAfter follows a failed call, so that one failure does not trip a watchdog that waits two minutes.
	retryAfter = 30 * time.Second
	// checkEvery is how soon a new leader, or a manager that has recovered, sends a heartbeat.
	checkEvery = 2 * time.Second
	// callTimeout bounds one call.
	callTimeout = 15 * time.Second
)

// Options configure the feature. All but Stored, IsSilent and Transport are required.
type Options struct {
	Settings
	// Stored returns the watchdog that takes the place of empty Settings.
	Stored func() Stored
	// Rules returns the groups of alert rules, and Receivers the state of each receiver.
	Rules     func() []*rules.Group
	Receivers func() []api.AlertReceiver
	// Calls keeps the outcome of the last one.
	Calls *lastcall.Log
	// IsSilent reports whether this manager may be a copy, whose heartbeat would hide the end of the original.
	IsSilent func() bool
	// Leads reports whether this manager leads its group. CutOffSince returns since when it has had no
	// leader, or the zero time.
	Leads       func() bool
	CutOffSince func() time.Time

	// Transport makes the requests; nil means http.DefaultTransport.
	Transport http.RoundTripper
	Log       *slog.Logger
	Metrics   *metrics.Set
}

// A Heart sends the heartbeats of one manager.
type Heart struct {
	opts           Options
	log            *slog.Logger
	client         *http.Client
	sent, failures *metrics.Counter

	// Only run touches these.
	started  time.Time
	next     time.Time // of the next call
	stored   Stored    // as of the last check
	backlogs backlogs
	// forgives is set after a success. One failure is then no warning.
	forgives bool

	mu       sync.Mutex // guards what follows
	withheld obstacle
	failure  error
}

// New returns a Heart, which does nothing while there is no watchdog.
func New(o Options) *Heart {
	h := &Heart{
		opts:     o,
		log:      o.Log.With("component", "heartbeat"),
		client:   secreturl.NewClient(o.Transport, callTimeout),
		backlogs: backlogs{},
	}
	switch {
	case o.IsSet():
		h.registerMetrics()
	case o.Transport == nil:
		h.client.Transport = secreturl.NewGuard()
	}
	return h
}

func (h *Heart) registerMetrics() {
	h.sent = h.opts.Metrics.GetOrCreateCounter("binnacle_heartbeats_sent_total")
	h.failures = h.opts.Metrics.GetOrCreateCounter("binnacle_heartbeat_failures_total")
}

// Feature declares the loop and its warnings. It has neither if there can be no watchdog.
func (h *Heart) Feature() feature.Feature {
	if !h.opts.IsSet() && h.opts.Stored == nil {
		return feature.Feature{Name: "heartbeat"}
	}
	return feature.Feature{Name: "heartbeat", Run: h.run, Attention: h.attention}
}

// Last returns the outcome of the last call to the present watchdog.
func (h *Heart) Last() lastcall.Outcome {
	w, _ := h.watchdog() // The next call reports that.
	return h.opts.Calls.Last(w.address())
}

// hasWatchdog reports whether there is one. A stored one that has changed gets its first heartbeat at once.
func (h *Heart) hasWatchdog() bool {
	if h.opts.IsSet() {
		return true
	}
	if stored := h.opts.Stored(); stored != h.stored {
		h.stored, h.next, h.forgives = stored, time.Time{}, false
		h.registerMetrics()
		h.setFailure(nil)
	}
	return h.stored.URL != ""
}

func (h *Heart) run(ctx context.Context) error {
	h.started = time.Now()
	for sleep.For(ctx, checkEvery) == nil {
		h.check(ctx, time.Now())
	}
	return nil
}

// speaks reports whether this manager delivers the alerts of its cluster. A follower has no messages
// to send, so its heartbeat would hide that the leader cannot deliver.
func (h *Heart) speaks() bool {
	if h.opts.IsSilent != nil && h.opts.IsSilent() {
		return false
	}
	return h.opts.Leads() || !h.opts.CutOffSince().IsZero()
}

// check sends a heartbeat if one is due and true.
func (h *Heart) check(ctx context.Context, now time.Time) {
	if !h.hasWatchdog() {
		h.setWithheld(none)
		return
	}
	receivers := h.opts.Receivers()
	isBlocked := h.backlogs.update(receivers, now)
	if !h.speaks() {
		h.setWithheld(none)
		h.setFailure(nil)
		return
	}
	switch progress := progressOf(h.opts.Rules(), h.started, now); {
	case progress == starting:
		return
	case progress == stalled:
		h.setWithheld(rulesStalled)
		return
	case isBlocked:
		h.setWithheld(receiversBlocked)
		return
	case slices.ContainsFunc(receivers, func(r api.AlertReceiver) bool { return r.Unreached > r.Spared }):
		h.setWithheld(alertUnreached)
		return
	}
	h.setWithheld(none)
	if !now.Before(h.next) {
		h.beat(ctx, now)
	}
}

func (h *Heart) beat(ctx context.Context, now time.Time) {
	w, err := h.watchdog()
	if err == nil {
		err = h.call(ctx, w)
	}
	if ctx.Err() != nil {
		return
	}
	h.opts.Calls.Note(w.address(), err)
	if err == nil {
		h.sent.Inc()
		h.next = now.Add(interval)
	} else {
		h.failures.Inc()
		h.next = now.Add(retryAfter)
	}
	if err == nil || !h.forgives {
		h.setFailure(err)
	}
	h.forgives = err == nil
}

func (h *Heart) setFailure(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil && h.failure == nil {
		h.log.Warn("the watchdog does not accept heartbeats", "err", err)
	}
	h.failure = err
}

// An obstacle is a reason to withhold the heartbeat.
type obstacle string

const (
	none             obstacle = ""
	rulesStalled     obstacle = "alert rules are not evaluated"
	receiversBlocked obstacle = "messages have waited two minutes at every receiver"
	alertUnreached   obstacle = "a critical alert has reached nobody for two minutes"
)

func (h *Heart) setWithheld(reason obstacle) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch reason {
	case h.withheld:
	case none:
		h.log.Info("heartbeats are no longer withheld")
	default:
		h.log.Warn("heartbeats are withheld, so the watchdog will raise its alarm", "reason", string(reason))
	}
	h.withheld = reason
}

// WhyWithheld says why no heartbeats are sent at present, or returns "".
func (h *Heart) WhyWithheld() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return string(h.withheld)
}

func (h *Heart) attention([]api.Node) (lines []api.Trouble) {
	h.mu.Lock()
	defer h.mu.Unlock()
	line := api.Trouble{Severity: api.Warning, Link: "/incidents"}
	// A failure lasts until a call succeeds, also while none is made.
	if h.failure != nil {
		line.Key = "heartbeat/watchdog"
		line.Subject = "The watchdog"
		line.Text = "is not accepting heartbeats: " + h.failure.Error()
		lines = append(lines, line)
	}
	if h.withheld != none {
		line.Key = "heartbeat/withheld"
		line.Subject = "The heartbeat"
		line.Text = "is withheld, because " + string(h.withheld)
		if h.withheld != rulesStalled { // Each receiver has its own line.
			line.Severity = api.Info
		}
		lines = append(lines, line)
	}
	return lines
}
