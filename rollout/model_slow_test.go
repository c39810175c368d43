//go:build slow

package rollout_test

import "testing"

func TestFurtherHistoriesOfAGroup(t *testing.T) {
	checkHistories(t, 3, 1+quickHistories, allHistories-quickHistories)
}

func TestFurtherHistoriesOfAKiller(t *testing.T) {
	checkKillers(t, 1+quickHistories, allHistories-quickHistories)
}
