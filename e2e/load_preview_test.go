//go:build drill

package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestLoadPreview measures the CPU time per request of a saturated node, with and without a preview.
// It counts the agent, the worker and the candidate's whole life.
func TestLoadPreview(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make bench-preview")
	}
	const rounds, period = 5, 15 * time.Second
	l := startPreviewLab(t)
	l.join()
	agent, worker := l.nodes[0].cmd.Process.Pid, l.children()[0]
	// ticks returns a process's own CPU time if at is 11, and that of its ended children if it is 13.
	ticks := func(pid, at int) float64 {
		f := procStat(fmt.Sprintf("/proc/%d/stat", pid))
		return must(strconv.ParseFloat(f[at], 64)) + must(strconv.ParseFloat(f[at+1], 64))
	}
	measure := func(during func()) (perRequest, candidateShare, rate float64) {
		own, candidate, served, began := ticks(agent, 11)+ticks(worker, 11), ticks(agent, 13), l.served.Load(), time.Now()
		during()
		own, candidate, served = ticks(agent, 11)+ticks(worker, 11)-own, ticks(agent, 13)-candidate, l.served.Load()-served
		return (own + candidate) * 1e4 / float64(served), candidate / own, float64(served) / time.Since(began).Seconds()
	}
	l.load(32, 0)
	time.Sleep(3 * time.Second) // to warm up
	var ratios []float64
	for range rounds {
		off, _, rate := measure(func() { time.Sleep(period) })
		var p api.Preview
		on, share, _ := measure(func() {
			p = l.begin(`"30s"`, `"40s"`, period)
			time.Sleep(time.Until(p.Deadline))
			l.awaitNoCandidate()
		})
		compared := 0
		for _, e := range must(l.client.StopPreview(t.Context(), p.Group, p.ID)).Endpoints {
			compared += e.Compared
		}
		ratios = append(ratios, on/off)
		t.Logf("%.0f requests/s: %.1f µs each without a preview, %.1f µs with one (%.3f); the candidate took %.1f %% of the node's CPU for %d requests", rate, off, on, on/off, 100*share, compared)
	}
	slices.Sort(ratios)
	t.Logf("CPU per request with a preview, against without: %.3f (%.3f to %.3f)", ratios[rounds/2], ratios[0], ratios[rounds-1])
}
