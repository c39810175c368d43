package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// retry calls try with a short deadline until it gives an answer, the caller's
// context ends, the quorum is lost, or giveUpAfter has passed.
func (e *engine) retry(ctx context.Context, try func(context.Context) error) error {
	switch {
	case e.stopped():
		return state.ErrClosed
	case !e.HasQuorum():
		return state.ErrNoQuorum
	}
	ctx, cancel := context.WithTimeout(ctx, giveUpAfter)
	defer cancel()
	backoff := retry.Backoff{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}
	for failures := 0; ; failures++ {
		one, cancelOne := context.WithTimeout(ctx, tryFor)
		err := try(one)
		cancelOne()
		switch {
		case err == nil:
			return nil
		case errors.Is(err, rpctypes.ErrStopped):
			return fmt.Errorf("%w: %w", state.ErrClosed, err)
		case !retryable(err):
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w: %w", state.ErrUnavailable, ctx.Err())
		}
		if !e.HasQuorum() { // not ErrNoQuorum: the try may still succeed
			return fmt.Errorf("%w: %w", state.ErrUnavailable, err)
		}
		e.retries.Inc()
		if sleep.For(ctx, backoff.Delay(failures)) != nil {
			return fmt.Errorf("%w: %w", state.ErrUnavailable, err)
		}
	}
}

// retryable reports whether the same request may do better in a moment. Timeouts
// and the lack of a leader heal; a full disk, a failed condition and a stopped
// server do not.
func retryable(err error) bool {
	switch {
	case errors.Is(err, rpctypes.ErrStopped), errors.Is(err, rpctypes.ErrNoSpace):
		return false
	case strings.HasSuffix(err.Error(), "raft proposal dropped"): // during an election; etcd gives it no code
		return true
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, rpctypes.ErrNotLeader), errors.Is(err, rpctypes.ErrTooManyRequests):
		return true
	}
	code := status.Code(err)
	var etcdErr rpctypes.EtcdError
	if errors.As(err, &etcdErr) {
		code = etcdErr.Code()
	}
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}
