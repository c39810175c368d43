//go:build slow

package deploys

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestOtherScenes(t *testing.T) {
	playScenes(t, func(index int) bool { return !isQuickScene(index) })
}

// TestFurtherStories goes on after the seeds of TestStories.
func TestFurtherStories(t *testing.T) {
	playStories(t, *firstSeed+*stories, testkit.Bulk[uint64](98, 6))
}
