package incident

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
)

// The figures of an incident that lasts are up to some minutes old. A reader who shows them beside the
// traffic of a range has them counted again, up to the end of that range.

// Recount changes those incidents of a list that last and began within a range: it counts their requests up to
// the end of the range, which must not lie in the future. Estimates stay as they are.
func (w *Watcher) Recount(ctx context.Context, list []api.Incident, since, until time.Time) (err error) {
	if w.o.Traffic == nil {
		return nil
	}
	state := w.state.Load()
	questions := state.Questions(until.Truncate(tally.Step), time.Unix(0, w.lastLate.Load()))
	counted := map[binnacle.Group]*episodes.Counted{}
	for i := range list {
		in := &list[i]
		g := cmp.Or(in.Groups...)
		if !in.Until.IsZero() || in.Since.Before(since) || questions[g] == nil {
			continue
		}
		if counted[g] == nil {
			if counted[g], err = w.counter.read(ctx, questions[g], until); err != nil {
				return fmt.Errorf("count the requests of incident %s: %w", in.ID, err)
			}
		}
		if r, isCounted := state.Recount(in.Key, counted[g]); isCounted {
			r.ID = in.ID
			r.ConsumerCount = max(r.ConsumerCount, in.ConsumerCount)
			shown := w.show(r)
			in.Requests, in.Counts, in.AtLeast = shown.Requests, shown.Counts, shown.AtLeast
			in.Episodes, in.Card.Harm, in.Brief = shown.Episodes, shown.Card.Harm, shown.Brief
			in.Consumers, in.ConsumerCount = shown.Consumers, shown.ConsumerCount
		}
	}
	return nil
}
