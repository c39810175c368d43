package agent

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/nodetiming"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// scout looks for a better manager while a poll is held at the one in use, so that
// a node never gives up a working manager for one that it cannot reach. Only the
// poll loop calls its methods.
type scout struct {
	inUse   string
	ask     func(context.Context, string) reply
	ranking []string   // as of the last search
	due     time.Time  // of the next search, if nothing changes
	result  chan reply // nil unless a search runs or waits to be read
	cancel  context.CancelFunc
}

func newScout(inUse string, ranking []string, ask func(context.Context, string) reply) *scout {
	return &scout{inUse: inUse, ask: ask, ranking: ranking, due: nextReturn()}
}

func nextReturn() time.Time { return time.Now().Add(returnAfter + rand.N(returnAfter)) }

// searchIfDue starts a search if the manager in use is behind, if the group has
// changed, or if it is time to return to a preferred manager. All nodes learn of the
// first two at once, so each waits for its phase.
func (s *scout) searchIfDue(ctx context.Context, ranking []string, behind bool, phase time.Duration) {
	if s.result != nil || !behind && slices.Equal(ranking, s.ranking) && time.Now().Before(s.due) {
		return
	}
	s.ranking, s.due = ranking, nextReturn()
	better := without(ranking, s.inUse)
	if i := slices.Index(ranking, s.inUse); i >= 0 && !behind {
		better = ranking[:i]
	}
	if len(better) == 0 {
		return
	}
	result := make(chan reply, 1)
	s.result = result
	ctx, s.cancel = context.WithCancel(ctx)
	go func() {
		if err := sleep.For(ctx, phase%nodetiming.RetryCap); err != nil {
			result <- reply{err: err}
			return
		}
		result <- bestReply(ctx, better, s.ask)
	}()
}

// found returns the reply of a better manager, if a search has ended with one.
func (s *scout) found() (reply, bool) {
	select {
	case r := <-s.result:
		s.cancel()
		s.result = nil
		return r, r.upToDate()
	default:
		return reply{}, false
	}
}

// stop ends a running search and waits for it.
func (s *scout) stop() {
	if s.result != nil {
		s.cancel()
		<-s.result
	}
}
