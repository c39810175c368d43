package krakendfile

import (
	"strings"

	"github.com/binnacle-project/binnacle/api"
)

// Error is a configuration that cannot be used.
type Error struct {
	// Faults has at least one entry.
	Faults []api.Fault
}

// Error joins what everybody may read of the faults: errors end in logs, events
// and reports.
func (e *Error) Error() string {
	faults := Public(e.Faults)
	texts := make([]string, len(faults))
	for i, f := range faults {
		texts[i] = f.String()
	}
	return strings.Join(texts, "; ")
}
