package incident

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/history"
)

// The figures of an incident that lasts are up to some minutes old. A reader who shows them beside the
// traffic of a range has them counted again, up to the end of that range.

// maxRecounted bounds the incidents that one list counts again.
const maxRecounted = 10

// A countable is an incident that lasts, with all that counting it again needs. It shares nothing that changes.
type countable struct {
	history.Record
	episodes []countableEpisode
}

type countableEpisode struct {
	seen, harm harm.Sum
	// question is nil if the store cannot count the episode.
	question *question
}

// countable returns a snapshot of an incident with its questions.
func (in *incident) countable(questions []question) countable {
	c := countable{Record: in.Record}
	for _, e := range in.episodes {
		part := countableEpisode{seen: e.seen, harm: e.harm}
		if i := slices.IndexFunc(questions, func(q question) bool { return q.of == e }); i >= 0 {
			part.question = &questions[i]
		}
		c.episodes = append(c.episodes, part)
	}
	return c
}

// Recount changes those incidents of a list that last and began within a range: it counts their requests up to
// the end of the range, which must not lie in the future. Critical ones come first, and estimates stay as they are.
func (w *Watcher) Recount(ctx context.Context, list []api.Incident, since, until time.Time) error {
	if w.o.Traffic == nil {
		return nil
	}
	countables := *w.countables.Load()
	left := maxRecounted
	for _, severity := range []api.Severity{api.Critical, api.Warning} {
		for i := range list {
			in := &list[i]
			c, known := countables[in.Key]
			isDue := known && in.Severity == severity && in.Until.IsZero() && !in.Since.Before(since)
			if !isDue || left == 0 {
				continue
			}
			left--
			r, err := w.countUntil(ctx, c, until.Truncate(tally.Step))
			if err != nil {
				return fmt.Errorf("count the requests of incident %s: %w", in.ID, err)
			}
			counted := w.show(r)
			in.Requests = counted.Requests
			in.Consumers = counted.Consumers
			in.ConsumerCount = max(in.ConsumerCount, counted.ConsumerCount)
			in.Episodes = counted.Episodes
		}
	}
	return nil
}

// countUntil returns the record of an incident with its harm before the end of a step.
func (w *Watcher) countUntil(ctx context.Context, c countable, until time.Time) (history.Record, error) {
	r := c.Record
	r.Parts = slices.Clone(r.Parts)
	var all harm.Sum
	for i, e := range c.episodes {
		h, err := w.harmUntil(ctx, e, until)
		if err != nil {
			return r, err
		}
		if i < len(r.Parts) {
			r.Parts[i].SetHarm(h)
		}
		all = all.And(h, 1)
	}
	r.SetHarm(all)
	return r, nil
}

func (w *Watcher) harmUntil(ctx context.Context, e countableEpisode, until time.Time) (harm.Sum, error) {
	if e.question == nil {
		return e.harm, nil
	}
	q := *e.question
	if endedBefore := !q.until.IsZero() && q.until.Before(until); endedBefore {
		return e.harm, nil
	}
	if !q.since.Before(until) {
		return harm.Sum{}, nil
	}
	q.until = until
	q.ceiling = until
	got, err := w.answer(ctx, q, time.Now())
	h, _ := bestHarm(got.sum, e.seen)
	return h, err
}
