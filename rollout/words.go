package rollout

import (
	"fmt"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// andMore returns a suffix such as " (and 2 more nodes)", or "" for 0.
func andMore(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (and %s)", words.Count(n, "more node"))
}

// listOf joins the first five names, and counts the rest.
func listOf[T ~string](ids []T) string {
	const most = 5
	parts := make([]string, 0, most+1)
	for i, id := range ids {
		if i == most {
			parts = append(parts, fmt.Sprintf("%d more", len(ids)-most))
			break
		}
		parts = append(parts, string(id))
	}
	return strings.Join(parts, ", ")
}

// describeCrash describes a worker crash caused by a revision, whether the node counted a
// crash or gave the revision up.
func describeCrash(rev binnacle.Revision) string {
	return fmt.Sprintf("its worker crashed with revision %d", rev)
}

// describeCrashes describes the worker crashes of any number of nodes.
func describeCrashes(ids []binnacle.NodeID, rev binnacle.Revision) string {
	switch len(ids) {
	case 0:
		return fmt.Sprintf("no node is left with revision %d: their workers crashed", rev)
	case 1:
		return fmt.Sprintf("node %s: %s", ids[0], describeCrash(rev))
	}
	return fmt.Sprintf("nodes %s: their workers crashed with revision %d", listOf(ids), rev)
}

// describeRollback describes the rollback target after a failure.
func describeRollback(to binnacle.Revision) string {
	if to == 0 {
		return "the nodes roll back to their own files"
	}
	return fmt.Sprintf("the group rolls back to revision %d", to)
}

// describeUnreadable words an error of the telemetry. It has one line for each failed query, and
// the first is enough.
func describeUnreadable(err error) string {
	line, _, _ := strings.Cut("the telemetry cannot be read: "+err.Error(), "\n")
	return line
}
