// Package notify delivers alerts to Alertmanagers, to PagerDuty, to mailboxes, and to webhooks for Slack,
// Teams, Discord, Telegram, Google Chat, ntfy and plain JSON. It is given finished notifications, and holds a conversation about each
// with each receiver: a start, perhaps an escalation, episodes and repeats, and an end. Schedules and
// chains of escalation are left to the receivers.
//
// Receivers come from flags, as Settings, or from the control state, through SetStored. Both kinds run the same code.
//
// Delivery is at least once. Each receiver has its own queue and goroutine, so one
// that is down delays no other. Prometheus's own notifier is not used because it
// does not retry and knows no webhooks.
package notify

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/lastcall"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Options configure a Notifier.
type Options struct {
	Settings
	// Dir keeps the queues, so that a restart neither repeats an alert nor forgets to
	// resolve it.
	Dir string
	// Store keeps what each receiver was told, so that another manager can go on from there. It may be nil.
	Store *state.Store
	// Labels are added to each alert that lacks them.
	Labels map[string]string

	// Leads reports whether this manager leads its group; nil means yes. Only the
	// leader calls webhooks. All managers send to Alertmanager, which drops duplicates.
	Leads func() bool
	// CutOffSince returns since when this manager has had no leader, or the zero time. It
	// then calls webhooks for the alerts that began in that time. It may be nil.
	CutOffSince func() time.Time
	// Voice may be nil, unless the manager can have been restored.
	Voice func() Voice
	// Instance, if set, makes one exception: alerts with this value in their label
	// "instance" are about this manager alone, and go out whether it leads or not.
	Instance string

	// Services returns the names of the groups, for filters and for the first words of messages. It may be nil.
	Services func() services.Directory
	// Sent adds a sentence to the timeline of an incident. It may be nil.
	Sent func(ctx context.Context, id, text string) error

	// WriteWeekly returns the lines of the weekly message about the week that ends at a time. Settings.Weekly needs it.
	WriteWeekly func(ctx context.Context, to Audience, until time.Time) ([]string, error)

	// Transport makes the requests. Nil means http.DefaultTransport, and for stored receivers one that refuses
	// link-local addresses.
	Transport http.RoundTripper
	Damaged   damage.Reporter
	Log       *slog.Logger
	Metrics   *metrics.Set
}

// Notifier delivers alerts. It is safe for concurrent use. Without receivers it does
// nothing.
type Notifier struct {
	opts   Options
	told   *mirror.Map[entry]        // nil without a Store
	weekly *mirror.Map[weeklyRecord] // nil without a Store or WriteWeekly
	calls  *lastcall.Log
	page   atomic.Value // the string of SetPageURL
	zone   atomic.Pointer[time.Location]
	// receivers has those of the settings, and stored those of SetStored. A slice is never changed.
	receivers []*receiver
	stored    atomic.Pointer[[]*receiver]

	// updating orders the updates, so that a new receiver misses none.
	updating sync.Mutex
	latest   *list // nil before the first

	mu sync.Mutex // guards what follows, and orders the calls of SetStored
	// launch runs a receiver. It is nil unless Run runs.
	launch func(*receiver)
	// stops has a function for each receiver that runs. It returns when that has stopped.
	stops map[*receiver]func()
}

// Open checks the settings and reads the queues. Run delivers.
func Open(o Options) (*Notifier, error) {
	targets, err := o.targets()
	if err != nil {
		return nil, err
	}
	chosen, err := o.choices(targets)
	if err != nil {
		return nil, err
	}
	if err := format.Check("alerts", o.Dir, formatVersion); err != nil {
		return nil, err
	}
	o.Email.warnOfPassword(o.Log)
	n := &Notifier{opts: o, stops: map[*receiver]func(){}}
	n.stored.Store(new([]*receiver))
	if n.calls, err = lastcall.Open(context.Background(), o.Store, o.Log); err != nil {
		return nil, err
	}
	if o.Store != nil {
		// A manager that has lost the lead, or was cut off, still has to store what it sent.
		if n.told, err = mirror.Open[entry](context.Background(), o.Store.Unfenced(), toldPrefix, o.Log); err != nil {
			return nil, fmt.Errorf("read what the receivers were told: %w", err)
		}
	}
	for i, name := range names(targets) {
		r, err := n.openReceiver(name, targets[i], chosen[i])
		if err != nil {
			return nil, err
		}
		n.receivers = append(n.receivers, r)
	}
	if err := n.openWeekly(); err != nil {
		return nil, err
	}
	return n, nil
}

// openReceiver returns a receiver with the queue of the last run.
func (n *Notifier) openReceiver(name string, t target, c choices) (*receiver, error) {
	r := n.newReceiver(name, t)
	r.told = n.told
	r.choose(c)
	for _, hint := range slices.Concat(t.hints(), c.hints) {
		r.log.Warn("check the settings of this receiver", "hint", hint)
	}
	if err := r.load(); err != nil {
		return nil, fmt.Errorf("read the alerts for %s: %w", name, err)
	}
	if !c.isRemoved {
		r.registerMetrics()
	}
	return r, nil
}

// all returns the receivers, with the removed ones that are still owed an end.
func (n *Notifier) all() []*receiver { return slices.Concat(n.receivers, *n.stored.Load()) }

// listed returns the receivers without those.
func (n *Notifier) listed() []*receiver {
	return slices.DeleteFunc(n.all(), func(r *receiver) bool { return r.choices.Load().isRemoved })
}

// Run delivers until ctx ends.
func (n *Notifier) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { n.calls.Run(ctx) })
	wg.Go(func() { n.judgeDeliveries(ctx) })
	if n.told != nil {
		wg.Go(func() { n.told.Run(ctx) })
		wg.Go(func() { n.forgetRemoved(ctx) })
	}
	if n.weekly != nil {
		wg.Go(func() { n.weekly.Run(ctx) })
	}
	n.mu.Lock()
	n.launch = func(r *receiver) {
		ctx, cancel := context.WithCancel(ctx)
		var own sync.WaitGroup
		own.Go(func() { r.run(ctx) })
		if n.weekly != nil && isChat(r.target.format) {
			own.Go(func() { r.runWeekly(ctx, n.weekly) })
		}
		n.stops[r] = func() {
			cancel()
			own.Wait()
		}
	}
	for _, r := range n.all() {
		n.launch(r)
	}
	n.mu.Unlock()

	<-ctx.Done()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.launch = nil
	for _, stop := range n.stops {
		stop()
	}
	wg.Wait()
	return nil
}

// Hold keeps a rule's alerts from before the restart firing at least until the given
// time. It does not affect alerts that an Update has confirmed since.
func (n *Notifier) Hold(rule string, until time.Time) {
	for _, r := range n.all() {
		r.mu.Lock()
		r.queue.hold(rule, until)
		r.mu.Unlock()
	}
}

func (n *Notifier) withLabels(a api.Alert) api.Alert {
	all := map[string]string{}
	maps.Copy(all, n.opts.Labels)
	maps.Copy(all, a.Labels)
	a.Labels = all
	return a
}

// Receivers returns the state of each receiver.
func (n *Notifier) Receivers() []api.AlertReceiver {
	list := []api.AlertReceiver{}
	all := n.listed()
	for _, r := range all {
		status := r.status()
		if twin := r.twinAmong(all); twin != nil {
			status.Hint = strings.TrimSpace(status.Hint + " The receiver " + twin.name + " of " + twin.target.flag + " sends there too, so messages can arrive twice: remove one.")
		}
		list = append(list, status)
	}
	return list
}

// SetPageURL sets the address that stands in for an empty Settings.PageURL.
func (n *Notifier) SetPageURL(address string) { n.page.Store(address) }

func (n *Notifier) pageURL() string {
	stored, _ := n.page.Load().(string)
	return cmp.Or(n.opts.PageURL, stored)
}

// SetZone sets that of the times in messages. Nil means UTC.
func (n *Notifier) SetZone(zone *time.Location) { n.zone.Store(zone) }

// Calls returns the outcomes of the last calls. The heartbeat keeps its own there too.
func (n *Notifier) Calls() *lastcall.Log { return n.calls }

// OpenAt returns the names of the receivers that have heard of an alert, and not yet of its end.
func (n *Notifier) OpenAt(a api.Alert) (names []string) {
	a = n.withLabels(a)
	for _, r := range n.all() {
		r.mu.Lock()
		if e := r.queue[keyOf(a, r.target.format)]; e != nil && e.open() {
			names = append(names, r.name)
		}
		r.mu.Unlock()
	}
	slices.Sort(names)
	return slices.Compact(names) // A replaced receiver has the name of its successor.
}

// Test sends a test alert to each receiver, once and past queues and filters, also if this
// manager does not lead. It returns the outcomes.
func (n *Notifier) Test(ctx context.Context, actor string) []api.AlertReceiver {
	return n.test(ctx, actor, n.listed())
}

func (n *Notifier) test(ctx context.Context, actor string, receivers []*receiver) []api.AlertReceiver {
	now := time.Now().UTC()
	test := entry{Alert: n.withLabels(api.Alert{
		// Without the time, Alertmanager would take a second test for the first.
		Labels:      map[string]string{"alertname": "BinnacleTest", "severity": string(api.Warning), "sent": now.Format(time.RFC3339)},
		Annotations: map[string]string{"summary": "Test alert from Binnacle", "description": n.testDescription(actor)},
		Since:       now,
	})}
	list := make([]api.AlertReceiver, len(receivers))
	for _, r := range receivers {
		r.choices.Load().mailbox.login.allowAttempt()
	}
	var wg sync.WaitGroup
	for i, r := range receivers {
		wg.Go(func() {
			err := r.deliver(ctx, []notice{{test, stepStart}})
			list[i] = r.status()
			list[i].Error = errorText(err)
			list[i].Notice = n.testNotice()
		})
	}
	wg.Wait()
	return list
}

// testNotice says what a test message lacks, or returns "".
func (n *Notifier) testNotice() string {
	switch {
	case n.opts.voice().IsSilent:
		return "This manager was restored from a backup, and holds back the alerts of services that do not report to it until it is confirmed."
	case n.pageURL() == "":
		return "Messages have no link to their incident: set the address for links under Receivers; or use --alert-page-url."
	}
	return ""
}

func (n *Notifier) testDescription(actor string) string {
	return strings.TrimSpace(actor + " sent it. Nothing is wrong. " + withoutFlags(n.testNotice()))
}
