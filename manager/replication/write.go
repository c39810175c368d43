package replication

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// WriteMetrics implements otlp.Sink.
func (r *Replicator) WriteMetrics(ctx context.Context, o binnacle.Origin, m *wire.Metrics) (otlp.Result, error) {
	return r.write(kindMetrics, o, m.AppendRequest, func() (otlp.Result, error) { return r.stores.Own.WriteMetrics(ctx, o, m) })
}

// WriteTraces implements otlp.Sink. If no manager of the group stores spans, the peers learn only who has sent them.
func (r *Replicator) WriteTraces(ctx context.Context, o binnacle.Origin, t *wire.Traces) (otlp.Result, error) {
	store := func() (otlp.Result, error) { return r.stores.Own.WriteTraces(ctx, o, t) }
	if r.o.DropsSpans && r.own.allDropSpans(r.o.Group.Peers()) {
		// The spans do not wait behind a backlog, because the log will not have them.
		return r.storeAndLog(kindTraces, o, t.AppendWithoutSpans, store)
	}
	return r.write(kindTraces, o, t.AppendRequest, store)
}

// scrape is one reading of a manager's own counters.
type scrape struct {
	Labels labels.Labels `json:"labels"`
	Time   time.Time     `json:"time"`
	Text   string        `json:"text"`
}

func (s scrape) writeText(w io.Writer) { _, _ = io.WriteString(w, s.Text) }

// Scrape is the method of that name of the metrics store, for the whole group.
func (r *Replicator) Scrape(ctx context.Context, write func(io.Writer), lbls labels.Labels, at time.Time) error {
	var text strings.Builder
	write(&text)
	s := scrape{lbls, at, text.String()}
	encode := func(b []byte) ([]byte, error) {
		body, err := json.Marshal(s)
		return append(b, body...), err
	}
	// Peers get it also if the store here refuses it: it tells them of the full disk.
	var refused error
	_, err := r.write(kindScrape, binnacle.Origin{}, encode, func() (otlp.Result, error) {
		refused = r.stores.Metrics.Scrape(ctx, s.writeText, lbls, at)
		return otlp.Result{}, nil
	})
	return errors.Join(refused, err)
}

// write gives a batch to the stores and the log, or only to the log while the manager catches up.
func (r *Replicator) write(k kind, o binnacle.Origin, body encoder, store func() (otlp.Result, error)) (otlp.Result, error) {
	if r.catchingUp.Load() {
		if deferred, err := r.writeBehindBacklog(k, o, body); deferred {
			return otlp.Result{}, err
		}
	}
	return r.storeAndLog(k, o, body, store)
}

// storeAndLog stores a batch and then logs it. The order matters: whatever is not in the
// log when a copy for a peer begins is in the stores.
func (r *Replicator) storeAndLog(k kind, o binnacle.Origin, body encoder, store func() (otlp.Result, error)) (otlp.Result, error) {
	result, err := store()
	if err == nil && r.own.on.Load() {
		_ = r.own.add(k, o, body, false) // stored, so acknowledged; peers see the gap
	}
	return result, err
}

// writeBehindBacklog puts a batch into the log only, so that it reaches the stores
// after the older ones of its sender. It declines if catching up has just ended.
func (r *Replicator) writeBehindBacklog(k kind, o binnacle.Origin, body encoder) (deferred bool, err error) {
	if r.stalled.Load() {
		err = errors.New("this manager is catching up with its group and cannot store telemetry yet")
	} else {
		r.handover.RLock()
		defer r.handover.RUnlock()
		if !r.catchingUp.Load() {
			return false, nil
		}
		err = r.own.add(k, o, body, true)
	}
	if err != nil {
		return true, otlp.Retry(err, senderPause)
	}
	return true, nil
}
