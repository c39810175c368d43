//go:build slow

package rowstore_test

import "testing"

func TestFurtherSeedsAgainstAList(t *testing.T) { playAgainstAList(t, *seeds, 2) }
