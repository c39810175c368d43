package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/retry"
)

const (
	requestTimeout = 10 * time.Second
	// maxBatch bounds the alerts of one request to a few hundred KB.
	maxBatch = 500
	// The pause after a failure doubles from firstPause up to maxPause. A receiver may
	// ask for more with Retry-After, up to maxRetryAfter.
	firstPause    = time.Second
	maxPause      = time.Minute
	maxRetryAfter = 10 * time.Minute
	// checkEvery is how often an idle receiver looks for repeats and a change of leader.
	checkEvery = 5 * time.Second
	// leaderLostWithin is how long a leader can be gone before that is noticed.
	leaderLostWithin = 15 * time.Second
)

// receiver delivers to one target.
type receiver struct {
	name   string
	target target
	opts   Options
	log    *slog.Logger
	client *http.Client
	wake   chan struct{}

	sent, failures, dropped *metrics.Counter

	// Only run touches these two.
	saved   []byte // what the queue's file holds
	unsaved bool

	mu           sync.Mutex // guards what follows
	queue        queue
	lastDelivery time.Time
	lastErr      error
}

func newReceiver(name string, t target, o Options) *receiver {
	r := &receiver{
		name: name, target: t, opts: o, log: o.Log.With("component", "alerts", "receiver", name),
		wake: make(chan struct{}, 1), queue: queue{},
		client: &http.Client{
			Transport: o.Transport, Timeout: requestTimeout,
			// A redirected POST becomes a GET, whose 200 would pass for a delivery.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		sent:     o.Metrics.NewCounter(`binnacle_alerts_sent_total{receiver="` + name + `"}`),
		failures: o.Metrics.NewCounter(`binnacle_alerts_send_failures_total{receiver="` + name + `"}`),
		dropped:  o.Metrics.NewCounter(`binnacle_alerts_dropped_total{receiver="` + name + `"}`),
	}
	o.Metrics.NewGauge(`binnacle_alerts_waiting{receiver="`+name+`"}`, func() float64 { return float64(len(r.due())) })
	return r
}

func (r *receiver) update(firing []api.Alert) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.target.format == formatSlack || r.target.format == formatTeams {
		firing = r.queue.oncePerCause(firing)
	}
	r.dropped.Add(r.queue.update(firing, time.Now().UTC()))
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *receiver) due() []entry {
	repeat, all := r.opts.Repeat, r.opts.Leads == nil || r.opts.Leads()
	if r.target.format == formatAlertmanager {
		repeat, all = alertmanagerRepeat, true
	}
	var cutOff time.Time
	if r.opts.CutOffSince != nil {
		cutOff = r.opts.CutOffSince()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !all && cutOff.IsZero() && r.opts.Over != nil {
		r.queue.assumeSent(r.opts.Over, time.Now())
	}
	return r.queue.due(time.Now(), repeat, func(a api.Alert) bool {
		// Earlier alerts are left alone: missing data would resolve them falsely.
		unsent := !cutOff.IsZero() && a.Since.After(cutOff.Add(-leaderLostWithin))
		return all || unsent || r.opts.Instance != "" && a.Labels[binnacle.LabelInstance] == r.opts.Instance
	})
}

func (r *receiver) status() api.AlertReceiver {
	s := api.AlertReceiver{Name: r.name, Waiting: len(r.due())}
	if u, err := r.target.address(); err == nil {
		s.Host = u.Host
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.LastDelivery, s.Error = r.lastDelivery, errorText(r.lastErr)
	return s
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
		if err := r.flush(ctx); err == nil {
			failures = 0
		} else {
			pause, wake = backoff.Delay(failures), nil
			failures++
			if refused, ok := errors.AsType[*refusal](err); ok {
				pause = max(pause, refused.retryAfter)
			}
		}
		r.save()
		select {
		case <-ctx.Done():
		case <-wake:
		case <-time.After(pause):
		}
	}
}

// flush sends what is due and stops at the first failure.
func (r *receiver) flush(ctx context.Context) error {
	for batch := range slices.Chunk(r.due(), maxBatch) {
		if err := r.deliver(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// deliver makes one attempt and records its outcome.
func (r *receiver) deliver(ctx context.Context, batch []entry) error {
	err := r.post(ctx, batch)
	if err != nil && ctx.Err() != nil {
		return err // the receiver is not at fault
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case err != nil && r.lastErr == nil:
		r.log.Warn("alerts cannot be delivered", "err", err)
	case err == nil && r.lastErr != nil:
		r.log.Info("alert delivery has recovered")
	}
	if r.lastErr = err; err != nil {
		r.failures.Inc()
		return err
	}
	r.sent.Add(len(batch))
	r.lastDelivery = time.Now().UTC()
	r.queue.delivered(batch, r.lastDelivery)
	return nil
}

// post sends one message. Viewers read its errors, so they hold neither the URL nor
// the body of the answer, which may quote the URL.
func (r *receiver) post(ctx context.Context, batch []entry) error {
	req, err := r.request(ctx, batch)
	if err != nil {
		return withoutURL(err)
	}
	resp, err := r.client.Do(req)
	if err != nil {
		return withoutURL(err)
	}
	defer resp.Body.Close()
	_, _ = io.CopyN(io.Discard, resp.Body, 4<<10) // lets the connection be used again
	if resp.StatusCode/100 == 2 {
		return nil
	}
	return &refusal{resp.StatusCode, retry.After(resp.Header, maxRetryAfter)}
}

func (r *receiver) request(ctx context.Context, batch []entry) (*http.Request, error) {
	u, err := r.target.address()
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(formats[r.target.format](message{receiver: r.name, page: r.opts.PageURL, alerts: batch, now: time.Now().UTC()}))
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "binnacle/"+binnacle.Version)
	if r.target.tokenFile != "" {
		token, err := readSecret(r.target.tokenFile)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

func withoutURL(err error) error {
	if e, ok := errors.AsType[*url.Error](err); ok {
		return e.Err
	}
	return err
}

// refusal is an answer other than 2xx.
type refusal struct {
	status     int
	retryAfter time.Duration
}

func (r *refusal) Error() string {
	return fmt.Sprintf("the response was %d %s", r.status, http.StatusText(r.status))
}
