package agent

import (
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// scale picks between a full and a reduced size.
func scale(full, reduced int) int {
	if testkit.FullLoad() {
		return full
	}
	return reduced
}

// thinkTime is a client's pause between requests. Only a measurement may take the whole machine.
func thinkTime() time.Duration { return time.Duration(scale(0, 20)) * time.Millisecond }
