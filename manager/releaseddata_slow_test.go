//go:build slow

package manager

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/released"
)

func TestReleasedDataOfOlderReleases(t *testing.T) {
	commits := released.WithData()
	openReleasedData(t, commits[:len(commits)-1])
}
