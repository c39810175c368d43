// Package thresholds has the alerts that a team sets on its traffic, such as "under 10 checkouts in five minutes".
//
// Each is judged at every full minute that its gateways have reported. Its state is not stored: it follows from the
// stored counts, so a restart and the other managers of a group arrive at the same. A trial runs the same code on
// the past.
package thresholds

import (
	"context"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/internal/objects"
	"github.com/binnacle-project/binnacle/manager/internal/observe/traffic"
)

const day = 24 * time.Hour

// Options configure a Service. All but Flags are required.
type Options struct {
	State *state.Store
	// Flags has the values of --alert-threshold.
	Flags    []string
	Services func() services.Directory
	Traffic  traffic.API
	// Resolve returns what some filters stand for in a group, and notices about their values.
	Resolve func(ctx context.Context, typed api.Filters, g binnacle.Group, since time.Time) (api.Filters, []api.QueryNotice)
	// Changed is called after new verdicts. isNews says that an alert has begun or ended.
	Changed func(isNews bool)
	Log     *slog.Logger
}

// A Service keeps the thresholds, and judges them. It is safe for concurrent use.
type Service struct {
	o       Options
	flags   []flagThreshold
	stored  *objects.Store[record]
	started time.Time
	// judged has a copy of each watch as of the last round, without its series. It is never changed.
	judged atomic.Pointer[map[string]watch]
}

// Open reads the thresholds. The loop of Feature judges them.
func Open(ctx context.Context, o Options) (*Service, error) {
	flags, err := parseFlags(o.Flags)
	if err != nil {
		return nil, err
	}
	s := &Service{o: o, flags: flags, started: time.Now()}
	s.judged.Store(new(map[string]watch))
	s.stored, err = objects.Open(ctx, o.State, kindOf(o.Services), o.Log)
	return s, err
}

// present returns the thresholds by their IDs.
func (s *Service) present() map[string]record {
	all := s.stored.Present()
	maps.DeleteFunc(all, func(_ string, r record) bool { return r.check() != nil })
	for _, f := range s.flags {
		for _, r := range f.records(s.o.Services()) {
			all[r.ID] = r
		}
	}
	return all
}
