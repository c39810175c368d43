package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// reportAfter is the length of the window after a rollout that had no bake.
	reportAfter = 2 * time.Minute
	// reportSettle is how long to wait for the last telemetry of a window.
	reportSettle = 10 * time.Second
	// reportGiveUp is how long a failing report is retried.
	reportGiveUp = time.Hour
)

// reporter adds a comparison of the traffic before and after to rollouts that have ended.
type reporter struct {
	db        *store
	telemetry Telemetry
	log       *slog.Logger
}

// writeDue writes the reports of rollouts that have ended.
func (rp *reporter) writeDue(ctx context.Context) {
	at := now()
	rp.db.mu.Lock()
	var due []*rollout
	for _, r := range rp.db.rollouts {
		if _, to, ok := reportWindow(r.rec.Rollout); ok && r.rec.Report == nil && at.Sub(to) >= reportSettle && at.Sub(to) < reportGiveUp {
			due = append(due, r)
		}
	}
	rp.db.mu.Unlock()
	for _, r := range due {
		if err := rp.writeReport(ctx, r); err != nil && ctx.Err() == nil {
			rp.log.Warn("could not write the rollout report yet", "rollout", rolloutID(r.number), "err", err)
			return // again with the next tick
		}
	}
}

// reportWindow returns the window in which a report measures the new revision. ok is
// false if the rollout gets no report. For a failed rollout, the window is the time in
// which nodes had the revision.
func reportWindow(r api.Rollout) (from, to time.Time, ok bool) {
	if r.Strategy == StrategyRestart || r.From == r.To || r.Ended.IsZero() {
		return from, to, false
	}
	switch {
	case r.State == api.RolloutFailed && r.Strategy == StrategySteps, r.State == api.RolloutAborted && r.Strategy == StrategySteps:
		return r.Started, r.Ended, true
	case r.State != api.RolloutCompleted:
		return from, to, false
	case r.Strategy == StrategySteps:
		from = r.Steps[len(r.Steps)-1].BakeStarted
		for i := len(r.Steps) - 1; from.IsZero() && i > 0; i-- { // skip steps without a bake
			from = r.Steps[i-1].BakeStarted
		}
		if from.IsZero() || r.Ended.Sub(from) < reportSettle {
			return r.Ended, r.Ended.Add(reportAfter), true
		}
		return from, r.Ended, true
	}
	return r.Ended, r.Ended.Add(reportAfter), true
}

// writeReport makes a report and stores it with its rollout.
func (rp *reporter) writeReport(ctx context.Context, r *rollout) error {
	ctx, cancel := context.WithTimeout(ctx, evaluationTimeout)
	defer cancel()
	rp.db.mu.Lock()
	ro := r.rec.clone().Rollout
	rp.db.mu.Unlock()
	from, to, _ := reportWindow(ro)
	rep, err := measure.Report(ctx, rp.telemetry, ro, from, to)
	if err != nil {
		return err
	}
	rp.db.writeMu.Lock()
	defer rp.db.writeMu.Unlock()
	return rp.db.commit(ctx, r.name(), func(c *change) error {
		out := c.editRollout(r, func(rec *rolloutRecord) { rec.Report = &rep })
		c.record(events.RolloutReport, out, "manager", reportLine(rep.All.Before, rep.All.After))
		return nil
	})
}

// reportLine is the message of a report's event. It compares only if there were requests before.
func reportLine(before, after api.ReportSide) string {
	if before.Requests == 0 {
		return "the new revision had " + summaryLine(after)
	}
	return "the new revision had " + summaryLine(after) + "; the previous one had " + summaryLine(before)
}

func summaryLine(r api.ReportSide) string {
	if r.Requests == 0 {
		return "no requests"
	}
	line := words.Plural(int(math.Round(r.Requests)), "request")
	if r.ErrorRatio != nil {
		line += fmt.Sprintf(", %s %% errors or incomplete", words.Number(100**r.ErrorRatio, 3))
	}
	if r.P50 != nil && r.P99 != nil {
		line += fmt.Sprintf(", p50 %s ms, p99 %s ms", words.Number(1e3**r.P50, 3), words.Number(1e3**r.P99, 3))
	}
	return line
}
