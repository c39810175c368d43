package otlp

import (
	"context"
	"time"
)

// backlogWait is how long a request may wait for room in the Backlog.
const backlogWait = time.Second

// A Backlog is the part of a Sink that is written later, and can thus fall behind. Its methods get the name of a
// signal, which is metrics, traces or logs.
type Backlog interface {
	// IsFull reports whether a request should wait before it is written.
	IsFull(signal string) bool
	// AwaitRoom returns nil once the backlog is not full. If ctx ends first, it returns the refusal for the sender.
	AwaitRoom(ctx context.Context, signal string) error
}

func (r *Receiver) isBacklogFull(sig signal) bool {
	return r.o.Backlog != nil && r.o.Backlog.IsFull(string(sig))
}

// awaitBacklog waits for room in the backlog. The caller must first give up what other requests could wait for,
// apart from the bytes that it holds of the budget.
//
// Waiting requests are bounded, and may hold half of the budget. One that does not fit is refused at once.
func (r *Receiver) awaitBacklog(ctx context.Context, sig signal, bytes int64) error {
	requests := r.parkedRequests.Add(1)
	defer r.parkedRequests.Add(-1)
	held := r.parkedBytes.Add(bytes)
	defer r.parkedBytes.Add(-bytes)

	wait := backlogWait
	_, room := r.o.Budget.Exports()
	if requests > waitersPerTurn*int64(r.o.MaxInFlight) || held > room/2 {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	err := r.o.Backlog.AwaitRoom(ctx, string(sig))
	if err != nil {
		r.meters.busy.backlog.Inc()
	}
	return err
}
