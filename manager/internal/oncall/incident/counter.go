package incident

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/failures"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A counter reads the traffic that episodes ask for. It is safe for concurrent use.
type counter struct {
	traffic tally.Metrics // may be nil
	secret  []byte
	asked   chan struct{} // wakes the loop that calls answerDue

	mu     sync.Mutex
	latest map[binnacle.Group]answer
}

type answer struct {
	*episodes.Counted
	took time.Duration
}

// answers returns the latest of each group.
func (c *counter) answers() map[binnacle.Group]*episodes.Counted {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := map[binnacle.Group]*episodes.Counted{}
	for g, a := range c.latest {
		all[g] = a.Counted
	}
	return all
}

// answerNews answers the questions that have changed, and reports whether it has any answer. If the last one took long,
// only a new episode is worth the wait. answerDue repeats what fails, and reports its error.
func (c *counter) answerNews(ctx context.Context, questions map[binnacle.Group]*episodes.Question, now time.Time) bool {
	const quick = 100 * time.Millisecond

	n, _ := c.answer(ctx, questions, now, func(q *episodes.Question, old answer) bool {
		return q.HasNews(&old.Question) || (old.took < quick && !q.IsSameAs(&old.Question))
	})
	return n > 0
}

// answerDue answers the questions whose last answer is old, and forgets the groups that have none.
func (c *counter) answerDue(ctx context.Context, questions map[binnacle.Group]*episodes.Question, now time.Time) error {
	const within = 25 * time.Second

	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	_, err := c.answer(ctx, questions, now, func(q *episodes.Question, old answer) bool {
		next := old.At.Add(max(q.Pause, failures.Rest(old.took))).Truncate(tally.Step).Add(tally.Step)
		return !q.IsSameAs(&old.Question) || !now.Before(next)
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.latest, func(g binnacle.Group, old answer) bool { return questions[g] == nil && old.At.Before(now) })
	return err
}

func (c *counter) answer(ctx context.Context, questions map[binnacle.Group]*episodes.Question, now time.Time, isDue func(*episodes.Question, answer) bool) (n int, err error) {
	for g, q := range questions {
		c.mu.Lock()
		old, isKnown := c.latest[g]
		c.mu.Unlock()
		if c.traffic == nil || (isKnown && !isDue(q, old)) {
			continue
		}
		began := time.Now()
		counted, readErr := c.read(ctx, q, now)
		err = errors.Join(err, readErr)
		if readErr != nil {
			continue
		}
		n++
		c.mu.Lock()
		if c.latest[g].Counted == old.Counted { // Otherwise the other loop has answered a later question.
			c.latest[g] = answer{counted, time.Since(began)}
		}
		c.mu.Unlock()
	}
	return n, err
}

// read answers one question.
func (c *counter) read(ctx context.Context, q *episodes.Question, now time.Time) (_ *episodes.Counted, err error) {
	r := tally.Reader{Metrics: c.traffic}
	got := &episodes.Counted{Question: *q, At: now, Blur: failures.Blur(r, q.Group), ConfinedSteps: map[string][]failures.Sample{}}
	if got.Steps, err = q.Read(ctx, r, q.Edges); err != nil {
		return nil, err
	}
	for name, scope := range q.Confined {
		if got.ConfinedSteps[name], err = scope.Read(ctx, r, q.Edges); err != nil {
			return nil, err
		}
	}
	if r.Store() != nil {
		got.Gaps = r.Store().Gaps(q.Edges[0], q.Edges[len(q.Edges)-1])
	}
	store, hasConsumers := c.traffic.(tally.Consumers)
	if !hasConsumers {
		return got, nil
	}
	got.Consumers = map[int][]tally.UsageRow{}
	for id, query := range q.Usage {
		used, err := store.Usage(ctx, query)
		if err != nil {
			return nil, err
		}
		for i, row := range used.Rows {
			if row.Consumer != "" {
				used.Rows[i].Consumer = harm.DigestOf(c.secret, row.Consumer)
			}
		}
		got.Consumers[id] = used.Rows
	}
	return got, nil
}
