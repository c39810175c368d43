package configdiff

import (
	"sync"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// A Change is a pair of configurations. It reads each at most once in each form, however many questions it is asked.
// It is safe for concurrent use.
type Change struct {
	// Before and After must not be changed.
	Before, After []byte
	old, now      side
}

// A side has the forms of one configuration.
type side struct {
	split    func() (parts, error)
	inEffect func() *effective.File // as binnacle-gateway runs it, or nil
}

// parts are the endpoints of a configuration by name, and the rest of it. Their secrets are masked.
type parts struct{ top, endpoints map[string]any }

// Of returns the change from one configuration to another.
func Of(before, after []byte) Change { return Change{before, after, sideOf(before), sideOf(after)} }

func sideOf(raw []byte) side {
	return side{
		split:    sync.OnceValues(func() (parts, error) { return splitConfig(raw) }),
		inEffect: sync.OnceValue(func() *effective.File { return read(raw) }),
	}
}
