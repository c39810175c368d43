package replication

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

const (
	// exportSpan is about how far the requests of an export reach back.
	exportSpan = 15 * time.Second
	// tolerated is the longest loss of a peer's log that makes no hole: the last moment
	// of a manager that died. Cumulative points make up for it.
	tolerated = 2 * time.Second
	// tooOldAfter is the age from which the metrics store may refuse a point.
	tooOldAfter = 6 * time.Hour
)

// unlimited is for requests that the receiver of a manager has checked already.
var unlimited = wire.Limits{Elements: math.MaxInt, Attributes: math.MaxInt, Events: math.MaxInt, Depth: 1000}

// reader brings one log, a peer's or this manager's own, into the stores. It is not
// safe for concurrent use.
type reader struct {
	r    *Replicator
	peer peering.Peer
	at   diskqueue.Position // of the next frame to apply
	page page               // the frames that were fetched and not applied

	sink  otlp.Sink
	pause time.Duration // between attempts at it

	unpacker *zstd.Decoder
	buf      []byte
	metrics  wire.Metrics
	traces   wire.Traces
}

func (r *Replicator) newReader(of peering.Peer, at diskqueue.Position) *reader {
	rd := &reader{r: r, peer: of, at: at, sink: r.stores.Local, pause: retryPause, unpacker: newUnpacker()}
	if of.ID == r.self {
		rd.sink, rd.pause = r.stores.Own, senderPause // each attempt may be forwarded
	}
	return rd
}

// fetch reads the next page. With wait, a peer holds an empty one back for a moment.
func (rd *reader) fetch(ctx context.Context, wait bool) (err error) {
	var b []byte
	received := time.Now()
	if rd.peer.ID == rd.r.self {
		b, _, err = rd.r.own.read(rd.at)
	} else {
		position := readerPosition{From: rd.at, Keep: rd.r.cursor(rd.peer.ID).Synced, DropsSpans: rd.r.o.DropsSpans}
		b, received, err = rd.r.fetchPage(ctx, rd.peer, logRequest{rd.r.self, position, wait})
	}
	if err != nil {
		return err
	}
	if rd.page, err = decodePage(b, received); err != nil {
		return err
	}
	rd.noteEnd()
	return nil
}

// noteEnd moves the cursor's time on if the whole log is applied.
func (rd *reader) noteEnd() {
	if p := rd.page; p.last && len(p.frames) == 0 {
		rd.noteGap(p.newest, p.now, p.received)
		rd.r.updateCursor(rd.peer.ID, func(c *cursor) { c.reach, c.current = reach{max(c.Frame, p.newest), p.now}, p.received })
	}
}

// noteGap makes a hole if a frame was never read that the log had by a certain moment.
// That moment is given by both clocks.
func (rd *reader) noteGap(frame uint64, theirs, ours time.Time) {
	if c := rd.r.cursor(rd.peer.ID); frame > c.Frame {
		rd.r.addHole(ours.Add(c.Through.Sub(theirs)), ours, rd.peer, errors.New("its log does not cover that time"), Metrics, Traces)
	}
}

// applyPage applies all fetched frames, unless ctx ends.
func (rd *reader) applyPage(ctx context.Context) {
	for len(rd.page.frames) > 0 && ctx.Err() == nil {
		rd.applyFrame(ctx)
	}
}

// applyFrame applies the first fetched frame and moves the cursor, unless ctx ends.
func (rd *reader) applyFrame(ctx context.Context) {
	r, f := rd.r, rd.page.frames[0]
	before, written := r.cursor(rd.peer.ID), rd.page.localTime(f)
	if isNew := f.next.Compare(before.Stored) > 0; isNew {
		entries, err := rd.unpack(f.frame)
		for _, e := range entries {
			err = errors.Join(err, rd.storePatiently(ctx, e, written))
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			r.addHole(written.Add(-frameInterval), written, rd.peer, err, Metrics, Traces)
		}
		rd.noteGap(f.previous, f.time, written)
		r.updateCursor(rd.peer.ID, func(c *cursor) { c.Stored, c.reach, c.current = f.next, reach{f.id, f.time}, written })
	}
	rd.at, rd.page.frames = f.next, rd.page.frames[1:]
	rd.noteEnd()
}

func (rd *reader) unpack(f frame) (_ []entry, err error) {
	if rd.buf, err = rd.unpacker.DecodeAll(f.packed, reuse(rd.buf)); err != nil {
		return nil, err
	}
	return decodeEntries(rd.buf)
}

// storePatiently waits for a store that cannot take an entry now, as with a full disk.
// The log keeps what follows meanwhile.
func (rd *reader) storePatiently(ctx context.Context, e entry, written time.Time) error {
	for {
		err := rd.store(ctx, e, written)
		rd.r.stalled.Store(retryable(err))
		if !retryable(err) || sleep.For(ctx, rd.pause) != nil {
			return err
		}
	}
}

func retryable(err error) bool {
	_, ok := errors.AsType[interface {
		error
		RetryAfter() time.Duration
	}](err)
	return ok
}

// recoverStore keeps a batch that breaks a store from ending every manager in turn.
func recoverStore(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("a store panicked: %v\n%s", p, debug.Stack())
	}
}

// store writes one entry. Items that a store rejects are no error, since the stores of
// all managers reject the same.
func (rd *reader) store(ctx context.Context, e entry, written time.Time) (err error) {
	defer recoverStore(&err)
	if traffic := rd.r.stores.Metrics.Traffic(); traffic != nil {
		defer traffic.NoteStoredByPeer(written) // Only the write ends the absence of a full disk.
	}
	switch e.kind {
	case kindMetrics:
		if err := rd.metrics.Read(e.body, unlimited); err != nil {
			return err
		}
		result, err := rd.sink.WriteMetrics(otlp.WithArrival(ctx, written), e.origin, &rd.metrics)
		if result.Rejected > 0 && time.Since(written) > tooOldAfter {
			rd.r.addHole(written.Add(-exportSpan), written, rd.peer, errors.New(result.Message), Metrics)
		}
		return err
	case kindTraces:
		if err := rd.traces.Read(e.body, unlimited); err != nil {
			return err
		}
		_, err := rd.sink.WriteTraces(ctx, e.origin, &rd.traces)
		if errors.Is(err, traces.ErrReadOnly) && !rd.r.stores.Metrics.ReadOnly() { // Counts would wait behind these spans.
			rd.r.addHole(written.Add(-exportSpan), written, rd.peer, err, Traces)
			return nil
		}
		return err
	case kindUsage, kindVerdicts:
		return rd.r.stores.Usage.Write(e.origin, e.body)
	case kindScrape:
		var s scrape
		if err := json.Unmarshal(e.body, &s); err != nil {
			return err
		}
		if err := rd.r.stores.Metrics.Scrape(ctx, s.writeText, s.Labels, s.Time); retryable(err) {
			return err
		}
	}
	return nil
}
