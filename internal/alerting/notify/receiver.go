package notify

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/lastcall"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// maxBatch bounds the alerts of one request to a few hundred KB.
	maxBatch = 500
	// maxRound is how long a webhook gets one alert after another, before the next ones are chosen.
	maxRound = time.Second
	// The pause after a failure doubles from firstPause up to maxPause. A receiver may
	// ask for more with Retry-After, up to maxRetryAfter.
	firstPause    = time.Second
	maxPause      = time.Minute
	maxRetryAfter = 10 * time.Minute
	// checkEvery is how often an idle receiver looks for repeats and a change of leader.
	checkEvery = 5 * time.Second
	// checkSoon takes its place while a message waits for the id of its incident.
	checkSoon = 200 * time.Millisecond
)

// receiver delivers to one target.
type receiver struct {
	name   string
	target target
	// choices can be replaced while it runs.
	choices atomic.Pointer[choices]
	// added is when it was stored, or zero.
	added time.Time
	// source is that of a stored receiver. Notifier.mu guards it.
	source Stored
	told   *mirror.Map[entry] // of all receivers; nil without a control state
	calls  *lastcall.Log      // of all receivers
	// notifier is its owner.
	notifier *Notifier
	opts     Options
	log      *slog.Logger
	client   *http.Client
	// wake has it look at its queue now. So does refreshed, while a message waits for a fact.
	wake, refreshed chan struct{}
	pace            pacer
	move            atomic.Pointer[chatMove] // of Telegram
	// keepsPath is set while a relay for Discord gets the path of its URL without a version.
	keepsPath atomic.Bool

	sent, failures, dropped *metrics.Counter
	// unreached counts the critical alerts that it is owed, and that have reached nobody for too long. isFailing says
	// that its attempts have failed for that long. The judge sets both.
	unreached atomic.Int64
	// spared counts those of unreached whose environment each pager leaves out.
	spared    atomic.Int64
	isFailing atomic.Bool

	// Only run touches these.
	saved             []byte // what the queue's file holds
	unsaved, unshared bool
	// When this manager last was a follower, and last had no leader.
	followed, leaderless time.Time

	mu          sync.Mutex // guards what follows
	list        *list      // nil before the first update
	queue       queue
	unconfirmed unconfirmed
}

// choices are the settings of a receiver whose change keeps its conversations. They are never changed in place.
type choices struct {
	filter filter
	weekly *weeklyTime // nil if it gets no weekly message
	// weeklySince is when that time was chosen, or zero. No earlier message is owed.
	weeklySince time.Time
	// mailbox is that of the target, with its present sender and login.
	mailbox mailbox
	// isRemoved says that it only gets the ends of its open conversations.
	isRemoved bool
	// hints are sentences about settings that have no effect.
	hints []string
}

// newReceiver returns a receiver that gets all alerts. Its metrics are not registered yet.
func (n *Notifier) newReceiver(name string, t target) *receiver {
	o := n.opts
	r := &receiver{
		name: name, target: t, opts: o, calls: n.calls, notifier: n, log: o.Log.With("component", "alerts", "receiver", name),
		wake: make(chan struct{}, 1), refreshed: make(chan struct{}, 1), queue: queue{},
		client: secreturl.NewClient(o.Transport, o.timeout()),
		sent:   new(metrics.Counter), failures: new(metrics.Counter), dropped: new(metrics.Counter),
	}
	if t.isStored() && o.Transport == nil {
		r.client.Transport = guard
	}
	r.choices.Store(&choices{mailbox: t.mailbox})
	return r
}

func (r *receiver) filter() *filter { return &r.choices.Load().filter }

// choose replaces the choices. What the old filter has kept from the receiver, and has ended, stays untold.
func (r *receiver) choose(c choices) {
	c.filter.services = r.opts.Services
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.queue {
		if e.muted && !e.open() {
			e.sparedUntil = time.Now()
		}
	}
	r.choices.Store(&c)
	r.wakeUp()
}

// The names of a receiver's metrics.
const (
	sentMetric      = "binnacle_alerts_sent_total"
	failuresMetric  = "binnacle_alerts_send_failures_total"
	droppedMetric   = "binnacle_alerts_dropped_total"
	waitingMetric   = "binnacle_alerts_waiting"
	failingMetric   = "binnacle_alerts_receiver_failing"
	unreachedMetric = "binnacle_alerts_unreached"
)

func (r *receiver) series(metric string) string { return metric + `{receiver="` + r.name + `"}` }

// registerMetrics must be called before the receiver runs.
func (r *receiver) registerMetrics() {
	set := r.opts.Metrics
	r.sent = set.NewCounter(r.series(sentMetric))
	r.failures = set.NewCounter(r.series(failuresMetric))
	r.dropped = set.NewCounter(r.series(droppedMetric))
	set.NewGauge(r.series(waitingMetric), func() float64 { return float64(r.waiting()) })
	set.NewGauge(r.series(unreachedMetric), func() float64 { return float64(r.unreached.Load()) })
	set.NewGauge(r.series(failingMetric), func() float64 {
		if r.isFailing.Load() {
			return 1
		}
		return 0
	})
}

// unregisterMetrics frees the name for another receiver.
func (r *receiver) unregisterMetrics() {
	for _, metric := range []string{sentMetric, failuresMetric, droppedMetric, waitingMetric, failingMetric, unreachedMetric} {
		r.opts.Metrics.UnregisterMetric(r.series(metric))
	}
}

func (r *receiver) wakeUp() { signal(r.wake) }

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (r *receiver) status() api.AlertReceiver {
	s := api.AlertReceiver{Name: r.name, Severity: r.filter().severity, Groups: strings.Join(r.filter().groups, ","), Waiting: r.waiting()}
	s.Services = namesText(r.filter().names.Services)
	s.Environments = namesText(r.filter().names.Environments)
	s.Format, s.Flag = r.target.format, r.target.flag
	if weekly := r.choices.Load().weekly; weekly != nil {
		s.Weekly = weekly.String()
	}
	s.GroupsLeftOut = groupsText(r.filter().groupsLeftOut())
	s.Hint = strings.Join(r.hints(), " ")
	if u, err := r.target.address(); err == nil {
		s.Host = u.Host
	}
	s.Unreached, s.Spared = int(r.unreached.Load()), int(r.spared.Load())
	last := r.calls.Last(r.callAddress())
	s.LastDelivery, s.Error = last.Accepted, last.Error
	return s
}

// callAddress stands for the present destination, and for the login that is stored with it. Each manager has its own
// way to an Alertmanager, because all of them send there.
func (r *receiver) callAddress() lastcall.Address {
	parts := []string{r.target.flag, cmp.Or(r.target.destination(), r.target.id())}
	if box := r.choices.Load().mailbox; box.isStored && box.login != nil {
		password, _ := box.login.read() // A stored one needs no file.
		parts = append(parts, box.login.user, password)
	}
	if r.target.format == formatAlertmanager {
		parts = append(parts, r.opts.Instance)
	}
	return lastcall.AddressOf(parts...)
}

// noteCall records the outcome of a call to an address.
func (r *receiver) noteCall(address lastcall.Address, err error) {
	switch hasFailed := r.calls.Note(address, err).Error != ""; {
	case err != nil && !hasFailed:
		r.log.Warn("alerts cannot be delivered", "err", err)
	case err == nil && hasFailed:
		r.log.Info("alert delivery has recovered")
	}
	if err != nil {
		r.failures.Inc()
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// run delivers what is due until ctx ends. It never gives up: even a 404 can be
// mended at the other end, or by a new URL in the file.
func (r *receiver) run(ctx context.Context) {
	defer r.save()
	backoff, failures := retry.Backoff{First: firstPause, Max: maxPause, Jitter: 0.2}, 0
	for ctx.Err() == nil {
		pause, wake := checkEvery, r.wake
		var refreshed <-chan struct{}
		if soon, err := r.flush(ctx); err == nil {
			failures = 0
			if soon {
				pause, refreshed = checkSoon, r.refreshed
			}
		} else {
			pause, wake = backoff.Delay(failures), nil
			failures++
			if refused, ok := errors.AsType[*refusal](err); ok {
				pause = max(pause, refused.retryAfter)
			}
		}
		r.share(ctx)
		r.save()
		select {
		case <-ctx.Done():
		case <-wake:
		case <-refreshed:
		case <-time.After(pause):
		}
	}
}

// flush sends what is due and stops at the first failure. It stores each message before it decides
// on the next, so a new leader repeats at most one. soon is as for due.
func (r *receiver) flush(ctx context.Context) (soon bool, err error) {
	size, pause := maxBatch, time.Duration(0)
	switch r.target.format {
	case formatPagerDuty:
		size, pause = 1, pagerDutyPause
	case formatEmail:
		size, pause = 1, mailPause
	case formatDiscord, formatTelegram, formatGoogleChat, formatNtfy:
		size, pause = maxChatAlerts, chatLimits[r.target.format].pause
	}
	// A mail whose content is rejected lets the others pass, and is tried again in the next round.
	rejected := map[string]bool{}
	var rejection error
	for {
		due, soon := r.due()
		key, _ := r.target.routingKey() // deliver reports the error
		due = slices.DeleteFunc(due, func(n notice) bool { return n.invalid == attempt{n.step, n.Severity(), key} })
		if rejection != nil {
			due = slices.DeleteFunc(due, func(n notice) bool { return rejected[keyOf(n.Alert, formatEmail)] })
		}
		due = r.withoutUnconfirmed(due)
		if len(due) == 0 {
			return soon, rejection
		}
		batch := r.fitting(due[:min(len(due), size)])
		if r.target.format == formatJSON {
			batch, err = r.deliverEach(ctx, batch)
		} else {
			err = r.deliver(ctx, batch)
		}
		if err != nil && ctx.Err() == nil {
			r.noteFailure(due)
		}
		refused, isRefused := errors.AsType[*refusal](err)
		if isRefused && refused.status == http.StatusRequestEntityTooLarge && len(batch) > 1 {
			size = len(batch) / 2
			batch = nil
		} else if isRefused && refused.status == http.StatusBadRequest && r.target.format == formatPagerDuty {
			r.putAside(batch[0], key)
			batch = nil
		} else if errors.Is(err, errMailRejected) {
			rejected[keyOf(batch[0].Alert, formatEmail)] = true
			rejection = err
			batch = nil
		} else if err != nil {
			return false, err
		}
		r.share(ctx)
		r.save()
		r.report(ctx, batch)
		if err := sleep.For(ctx, pause); err != nil {
			return false, err
		}
	}
}

// deliverEach gives a webhook some alerts of a batch, each in its own request. It returns those that were taken, or
// the one that has failed. A round costs as much as the queue is long, so it must not end after each.
func (r *receiver) deliverEach(ctx context.Context, batch []notice) ([]notice, error) {
	r.namePages(batch)
	began := time.Now()
	for i := range batch {
		if err := r.deliver(ctx, batch[i:i+1]); err != nil {
			r.report(ctx, batch[:i])
			return batch[i : i+1], err
		}
		if time.Since(began) >= maxRound {
			return batch[:i+1], nil
		}
	}
	return batch, nil
}

// putAside keeps an event that PagerDuty has called invalid from holding up the others. It is sent
// again only with another routing key than it had. key is the current one.
func (r *receiver) putAside(n notice, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch e := r.queue[keyOf(n.Alert, r.target.format)]; {
	case e == nil:
	case n.routingKey != "" && n.routingKey != key:
		e.routingKey = ""
	case n.step == stepEnd:
		e.told = n.taken(time.Now().UTC())
		r.dropped.Inc()
	default:
		e.invalid = attempt{n.step, n.Severity(), key}
	}
}

// report has the leader add messages to the timelines of their incidents. Repeats would fill them.
func (r *receiver) report(ctx context.Context, batch []notice) {
	if r.opts.Sent == nil || !r.opts.role().leads {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for _, n := range batch {
		if n.Incident.ID == "" || n.step == stepRepeat {
			continue
		}
		what := string(n.step)
		if !forPeople(r.target.format) {
			what += " of " + n.Name()
		}
		if err := r.opts.Sent(ctx, n.Incident.ID, "Sent "+what+" to "+r.name+"."); err != nil {
			r.log.Warn("could not add a message to the timeline of its incident", "incident", n.Incident.ID, "err", err)
			return
		}
	}
}

// deliver makes one attempt and records its outcome.
func (r *receiver) deliver(ctx context.Context, batch []notice) error {
	address := r.callAddress()
	key, err := r.target.routingKey()
	if batch[0].open() {
		key = cmp.Or(batch[0].routingKey, key)
	}
	if err == nil {
		err = r.post(ctx, key, batch)
	}
	if err != nil && ctx.Err() != nil {
		return err // the receiver is not at fault
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteCall(address, err)
	r.noteOutcomeLocked(batch, err)
	if err != nil {
		return err
	}
	r.sent.Add(len(batch))
	for _, e := range r.queue {
		e.Failed = time.Time{}
	}
	for _, n := range batch {
		if e := r.queue[keyOf(n.Alert, r.target.format)]; e != nil { // its alert may have changed since
			e.told, e.routingKey = n.taken(time.Now().UTC()), key
			if r.target.format == formatEmail {
				e.Thread = r.message([]notice{n}).thread()
			}
		}
	}
	return nil
}
