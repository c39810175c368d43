package main

import (
	"fmt"
	"io"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// printEvidence shows what the gates of a rollout measured, and its report.
func printEvidence(w io.Writer, ro api.Rollout) {
	for i, s := range ro.Steps {
		if s.Verdict != nil {
			printf(w, "step %d, %s\n", i+1, stepSize(s.NewStep))
			printVerdict(w, s.Verdict)
		}
	}
	if r := ro.Report; r != nil {
		printf(w, "before (%s) and after (%s):\n", exact(r.BeforeTo.Sub(r.BeforeFrom)), exact(r.AfterTo.Sub(r.AfterFrom)))
		if r.Note != "" {
			printf(w, "  %s\n", r.Note)
		}
		reportLine(w, "all", r.All)
		for _, l := range r.Endpoints {
			reportLine(w, l.Endpoint, l)
		}
	}
}

func reportLine(w io.Writer, name string, l api.ReportLine) {
	summarize := func(s api.ReportSide) string {
		out := fmt.Sprintf("%.0f requests", s.Requests)
		if s.ErrorRatio != nil {
			out += ", " + share(*s.ErrorRatio) + " errors"
		}
		if s.Incomplete > 0 {
			out += fmt.Sprintf(" (%.0f incomplete)", s.Incomplete)
		}
		if s.ClientErrors > 0 {
			out += ", " + share(s.ClientErrors/max(s.Requests, 1)) + " client errors"
		}
		if s.P50 != nil && s.P99 != nil {
			out += fmt.Sprintf(", p50 %s, p99 %s", duration(*s.P50), duration(*s.P99))
		}
		return out
	}
	printf(w, "  %s: %s; then %s\n", name, summarize(l.Before), summarize(l.After))
}

// printVerdict shows a verdict with the comparisons that decided it.
func printVerdict(w io.Writer, v *api.Verdict) {
	if v == nil {
		return
	}
	printf(w, "  gate: %s after %d checks: %s\n", v.Result, v.Looks, v.Reason)
	if h := v.History; h != nil {
		printf(w, "    %s\n", historyWords(h))
	}
	for _, c := range v.Comparisons {
		if v.Result == api.VerdictFail && c.Result != api.VerdictFail {
			continue
		}
		what := c.What
		if c.Endpoint != "" {
			what += " on " + c.Endpoint
		}
		if c.Threshold > 0 {
			what += fmt.Sprintf(" (%s)", duration(c.Threshold))
		}
		printf(w, "    %s: canary %.0f of %.0f, control %.0f of %.0f, evidence %s of %s: %s\n", what,
			c.Canary.Bad, c.Canary.Requests, c.Control.Bad, c.Control.Requests, words.Number(c.Evidence, 3), words.Number(c.Needed, 3), c.Result)
		if x := c.Exact; x != nil {
			printf(w, "      at %.0f and %.0f requests: an equally good revision fails %s of gates, and at most %s in the worst case", x.Canary.Requests, x.Control.Requests, share(x.Alpha), share(x.Ceiling))
			if x.Power > 0 {
				printf(w, "; one with an error rate 2 points above the usual %s fails %s", share(x.Usual), share(x.Power))
			}
			fmt.Fprintln(w)
		}
		if c.Result == api.VerdictFail {
			printf(w, "      %s\n", c.CanaryQuery)
		}
	}
	for _, c := range v.Saturation {
		if v.Result == api.VerdictFail && c.Result != api.VerdictFail {
			continue
		}
		unit, scale := "cores", 1.0
		if c.What == "memory" {
			unit, scale = "MiB", 1<<20
		}
		printf(w, "    %s of a node: canary at least %s %s, control at most %s, limit %s: %s\n", c.What,
			words.Number(c.Canary/scale, 4), unit, words.Number(c.Control/scale, 4), words.Number(c.Limit/scale, 4), c.Result)
		if c.Result == api.VerdictFail {
			printf(w, "      %s\n", c.CanaryQuery)
		}
	}
}

// historyWords describes the traffic of the hours before a rollout.
func historyWords(h *api.History) string {
	if !h.Used {
		return "baseline: " + h.Note
	}
	return fmt.Sprintf("the previous %.0f hours: %s of %.0f requests failed, %s in the worst of %d windows of %s",
		h.To.Sub(h.From).Hours(), share(h.Sum.Bad/max(1, h.Sum.Requests)), h.Sum.Requests, share(h.Worst), h.Spells, duration(h.SpellSeconds))
}

func share(v float64) string { return words.Number(100*v, 3) + " %" }
