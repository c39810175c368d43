package agent

import (
	"crypto/rand"
	"time"

	"github.com/binnacle-project/binnacle/licensing"
)

// processClocks returns clocks whose uptime starts now. Only the wall clock then
// measures the time between two runs of the agent.
func processClocks() func() licensing.Clocks {
	start, boot := time.Now(), "process-"+rand.Text()
	return func() licensing.Clocks {
		now := time.Now()
		return licensing.Clocks{Wall: now.Round(0), Boot: boot, Up: now.Sub(start)}
	}
}
