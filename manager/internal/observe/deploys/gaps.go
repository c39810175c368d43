package deploys

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// hidingGaps has the gaps that can hide harm or a crash, with what a verdict says of each.
var hidingGaps = map[api.GapCause]string{
	api.GapMissing:  "the manager was absent, and lacks requests from around the deploy",
	api.GapUnstored: "the manager's disk was full, so it could not follow the deploy",
	api.GapRestored: "the manager was restored from a backup that lacks this time",
	api.GapDamaged:  "the store of traffic was damaged",
}

// describeGap says why the store cannot rule out harm up to the last look, or returns "".
func (t *trial) describeGap(r tally.Reader) string {
	// The gap of a process that was replaced in an absence ends where the new one begins.
	since := t.since.Add(-time.Second)

	var texts []string
	for _, g := range r.Gaps(since, t.read) {
		concerns := slices.Contains(t.groups, g.Group) || (g.Group == "" && g.Node == "")
		if text := hidingGaps[api.GapCause(g.Cause)]; concerns && text != "" {
			texts = append(texts, text)
		}
	}
	if len(texts) == 0 {
		return ""
	}
	return slices.Min(texts)
}
