package tally

import (
	"context"

	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// standsFor lists the reasons that a derived reason of a call cannot tell apart.
var standsFor = map[reason.Reason][]reason.Reason{
	reason.NoResponse: {reason.NoResponse, reason.ConnectionRefused, reason.ConnectionLost},
	reason.TLS:        {reason.TLS, reason.CertificateExpired},
}

// backendReasons counts failed calls by backend and reason.
type backendReasons map[Key]float64

// backendReasons reads them for the whole range, and for all endpoints and statuses.
func (s stored) backendReasons(ctx context.Context) (backendReasons, error) {
	all := *s.reading
	all.Filter = filter.Filter{Group: s.Group, Node: s.Node, Revision: s.Revision, Backend: s.Backend}
	all.By, all.Brief = ByBackend, true
	s.reading = &all
	sums, err := s.sums(ctx, ExplainedCalls, true)
	known := backendReasons{}
	for _, sum := range sums {
		known[Key{Backend: sum.Backend, Reason: sum.Reason}] += sum.N
	}
	return known, err
}

// sharpen gives calls with a derived reason the one that their backend's calls have reported. If
// several fit, each gets only the calls that the others cannot account for.
func (known backendReasons) sharpen(calls []Count) (sharp []Count) {
	for _, c := range calls {
		fitting, rest := 0.0, c
		for _, r := range standsFor[c.Reason] {
			fitting += known[Key{Backend: c.Backend, Reason: r}]
		}
		for _, r := range standsFor[c.Reason] {
			own := known[Key{Backend: c.Backend, Reason: r}]
			if sure := min(rest.N, c.N-(fitting-own)); r != c.Reason && own > 0 && sure > 0 {
				part := Count{c.Key, sure}
				part.Reason = r
				sharp = append(sharp, part)
				rest.N -= sure
			}
		}
		if rest.N > 0 {
			sharp = append(sharp, rest)
		}
	}
	return sharp
}
