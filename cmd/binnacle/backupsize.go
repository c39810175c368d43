package main

import (
	"cmp"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// maxSecretBytes is the size of the largest Kubernetes Secret, from which the Helm chart restores.
const maxSecretBytes = 1 << 20

// stateContent has the bytes of the control state by what they hold, before compression.
type stateContent map[string]int

func (c stateContent) add(kv state.KV) error {
	folder, _, _ := strings.Cut(kv.Key, "/")
	var event struct{ Kind string }
	isEvent := folder == "events" && json.Unmarshal(kv.Value, &event) == nil
	switch {
	case isEvent && strings.HasPrefix(event.Kind, "deploy."):
		folder = "deploys"
	case folder == "rollout":
		folder = "revisions and rollouts"
	}
	c[folder] += len(kv.Key) + len(kv.Value)
	return nil
}

// largest returns what takes most, and its share in percent.
func (c stateContent) largest() (name string, percent int) {
	var total int
	for _, n := range c {
		total += n
	}
	name = slices.MaxFunc(slices.Sorted(maps.Keys(c)), func(a, b string) int { return cmp.Compare(c[a], c[b]) })
	return name, 100 * c[name] / total
}

// warnOfSize says why a backup is larger than maxSecretBytes, if it is. usageBytes is the part that usage and budgets take.
func warnOfSize(stderr io.Writer, size, usageBytes int64, content stateContent) {
	rest := size - usageBytes
	switch {
	case size <= maxSecretBytes:
	case rest <= maxSecretBytes || len(content) == 0:
		printf(stderr, "warning: with usage and budgets, the backup exceeds the 1 MiB of a Kubernetes Secret; to restore from a Secret, take one with --without-usage\n")
	default:
		name, percent := content.largest()
		printf(stderr, "warning: the backup exceeds the 1 MiB of a Kubernetes Secret: the control state alone has %d KiB, and %s are %d %% of its content; "+
			"to restore on Kubernetes, name a claim in manager.restore.volume\n", rest>>10, name, percent)
	}
}
