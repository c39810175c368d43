//go:build slow

package engine

import (
	"testing"
)

func TestPreviewWithoutFastPath(t *testing.T) {
	previewChanges(t, "false", func(int) bool { return true })
}

func TestPreviewOfOtherChanges(t *testing.T) {
	previewChanges(t, "true", func(index int) bool { return !isQuickChange(index) })
}

// TestFeaturesInTriples runs the combinations that TestFeaturesInPairs leaves out.
func TestFeaturesInTriples(t *testing.T) {
	playCombinations(t, func(login, kind, feature int) bool { return !coversPairs(login, kind, feature) })
}

func TestManySwapsLeakNothing(t *testing.T) { swapAndCountGoroutines(t, 100) }
