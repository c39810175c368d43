//go:build slow && !race

package metrics

import "testing"

func TestCacheChangesNoAnswerOfAFurtherSeed(t *testing.T) {
	playRefreshes(t, firstCacheSeed+*cacheSeeds, 1)
}
