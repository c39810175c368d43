package requests

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/jaegerapi"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/grouptraces"
)

const (
	// scanSpans is the number of spans after which a scan asks for no more.
	scanSpans = 5000
	// Stores limit traces, not spans. So a scan begins with a small page, which shows how large they are.
	firstPage, largestPage = 5, 100
)

// A Scanner reads requests together with their traces.
type Scanner struct {
	Store        jaegerapi.Store
	Declarations func() []api.Declaration
}

// Scan gives take a sample of the newest requests that match q, one of each trace, until it returns false.
// q needs an Until. Its Limit bounds the traces that each search reads, whether they match or not.
func (s Scanner) Scan(ctx context.Context, q api.RequestQuery, take func(api.KeptRequest, ptrace.Traces) bool) error {
	f, err := newFinder(s.Store, q, s.Declarations())
	if err != nil {
		return err
	}
	sc := scan{*f, take, map[string]bool{}, scanSpans}
	return sc.eachSearch(func(t tags) error {
		if err := sc.read(ctx, sc.query(t)); err != nil && !errors.Is(err, jaegerapi.ErrTooMuch) {
			return fmt.Errorf("read traces: %w", err)
		}
		return nil
	})
}

type scan struct {
	finder
	yield     func(api.KeptRequest, ptrace.Traces) bool
	taken     map[string]bool // by trace id
	spansLeft int
}

func (s *scan) read(ctx context.Context, q jaegerapi.Query) error {
	q.Start, q.Limit = s.Since, firstPage
	for left := s.Limit; left > 0 && s.spansLeft > 0 && q.End.After(q.Start); {
		a, err := s.store.Find(ctx, q)
		if err != nil {
			return err
		}
		largest, oldest := 1, q.End
		for _, td := range a.Traces {
			largest, s.spansLeft = max(largest, td.SpanCount()), s.spansLeft-td.SpanCount()
			requests := s.requestsOf(td)
			if len(requests) == 1 && requests[0].Time.Before(oldest) {
				oldest = requests[0].Time
			}
			for _, r := range requests {
				if !s.matches(r) || s.taken[r.TraceID] {
					continue
				}
				s.taken[r.TraceID] = true
				s.matched++
				if !s.yield(r.KeptRequest, td) {
					s.spansLeft = 0
					return nil
				}
			}
		}
		left -= q.Limit
		if len(a.Traces) < q.Limit {
			break
		}
		if oldest.Equal(q.End) {
			oldest = readDownTo(a.Traces, q.End)
		}
		q.End, q.Limit = oldest.Add(-time.Microsecond), max(1, min(4*q.Limit, largestPage, left, s.spansLeft/largest))
	}
	return nil
}

// Visible returns what the caller of ctx may see of a request's trace. That may be nothing.
func (s Scanner) Visible(ctx context.Context, r api.KeptRequest) (ptrace.Traces, error) {
	id, err := hex.DecodeString(r.TraceID)
	if err != nil || len(id) != len(pcommon.TraceID{}) { // a saved example has none
		return ptrace.NewTraces(), err
	}
	if p := feature.Caller(ctx); !p.May(access.Operator, access.RightTracesRead) {
		ctx, s.Store = grouptraces.WithGroups(ctx, p.Groups()), grouptraces.Store{All: s.Store}
	}
	a, err := s.Store.ByID(ctx, []pcommon.TraceID{pcommon.TraceID(id)}, time.Time{}, time.Time{})
	if err != nil || len(a.Traces) == 0 {
		return ptrace.NewTraces(), err
	}
	return a.Traces[0], nil
}
