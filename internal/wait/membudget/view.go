package membudget

import (
	"context"
	"errors"
	"time"
)

// viewWait is how long a viewer may wait for memory, unless its context has a deadline.
const viewWait = 30 * time.Second

// A view is the share of a request that reads. The queries of one request follow each other, so they use the same bytes.
type view struct {
	*Share
	holds int // guarded by Budget.mu
}

type viewKey struct{}

// View returns a context in which Hold takes memory for a viewer. If the view must give way, the context ends with
// a cause that matches ErrBusy, and ended is called as Share.Yield describes. The caller must call release.
func (b *Budget) View(ctx context.Context, viewer string, ended func()) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	v := &view{Share: b.Open(Views, Owner{Name: viewer})}
	v.end = func(cause error) {
		cancel(cause)
		ended()
	}
	return context.WithValue(ctx, viewKey{}, v), func() {
		v.Release()
		cancel(nil)
	}
}

// Hold waits until the view of ctx has n bytes. It keeps the most that it has had until all its holds are done.
// The caller must call done once, also after an error.
//
// Without a view, Hold does nothing. That is how the manager's own queries, such as those of alerts, come first.
func Hold(ctx context.Context, n int64) (done func(), err error) {
	v, ok := ctx.Value(viewKey{}).(*view)
	if !ok {
		return func() {}, nil
	}
	v.count(1)
	wait := viewWait
	if deadline, hasOne := ctx.Deadline(); hasOne {
		wait = time.Until(deadline)
	}
	_, err = v.Grow(ctx, n, wait)
	if errors.Is(err, errReleased) { // The work has outlived its request, so it is the manager's own.
		err = nil
	}
	return func() { v.count(-1) }, err
}

// Exchange is Hold for a query that has finished its work, and needs n bytes for its answer. The view keeps its
// place in the queue, but holds nothing while it waits. Two that wait for each other's memory would end one.
func Exchange(ctx context.Context, n int64) (done func(), err error) {
	if v, ok := ctx.Value(viewKey{}).(*view); ok {
		v.b.mu.Lock()
		if n > v.held {
			v.accountLocked(0)
			delete(v.b.holders, v.Share)
		}
		v.b.mu.Unlock()
	}
	return Hold(ctx, n)
}

// Keep makes the view of ctx keep what its queries take until done is called, so that it covers their answers.
func Keep(ctx context.Context) (done func()) {
	done, _ = Hold(ctx, 0) // An error reaches the queries too.
	return done
}

func (v *view) count(holds int) {
	v.b.mu.Lock()
	defer v.b.mu.Unlock()
	v.holds += holds
	if v.holds == 0 {
		v.emptyLocked()
	}
}

// Cause returns the refusal that has ended ctx in place of err. It returns err if there is none, or if err is nil.
func Cause(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); err != nil && IsBusy(cause) {
		return cause
	}
	return err
}
