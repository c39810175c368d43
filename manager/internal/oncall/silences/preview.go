package silences

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// previewRange is how far back a silence is tried.
	previewRange = 30 * day
	// maxPreviewed bounds the incidents that a preview lists.
	maxPreviewed = 20
)

// Preview says what a silence would have held back, and what is wrong with its matchers. It stores nothing, and
// needs neither an end nor a reason. The caller of ctx decides which names are known.
func (s *Store) Preview(ctx context.Context, matchers []api.Matcher, repeat *api.SilenceRepeat) (api.SilencePreview, error) {
	one := silence{Silence: api.Silence{Matchers: s.confined(slices.Clone(matchers)), Repeat: repeat}, KnowsNames: true}
	if err := one.compileNew(); err != nil {
		return api.SilencePreview{}, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	return s.preview(ctx, &one)
}

// preview also notes in the silence what its concrete paths stand for.
func (s *Store) preview(ctx context.Context, one *silence) (api.SilencePreview, error) {
	known := s.o.Known(ctx)
	notes := one.interpretPaths(known)
	p, err := s.tryOnPast(ctx, one)
	p.Notes = notes
	p.Warnings = s.warnings(one, namesOf(known))
	return p, err
}

// tryOnPast finds the incidents that fit a silence. One that repeats holds back only those that lie within a window.
func (s *Store) tryOnPast(ctx context.Context, one *silence) (api.SilencePreview, error) {
	now := time.Now().UTC()
	p := api.SilencePreview{Since: now.Add(-previewRange), Incidents: []api.SilencedIncident{}}
	past, err := s.o.History.List(ctx, p.Since, time.Time{})
	if err != nil {
		return p, fmt.Errorf("read the incidents: %w", err)
	}
	set := s.Set()
	for i := range past {
		in := &past[i]
		if in.Severity == api.Info {
			continue
		}
		p.Total++
		if !set.fits(one, s.subjectOf(in)) {
			continue
		}
		if one.schedule != nil && !one.schedule.contains(in.Since, in.Until, now) {
			p.OutsideWindows++
			continue
		}
		p.Held++
		if len(p.Incidents) < maxPreviewed {
			p.Incidents = append(p.Incidents, api.SilencedIncident{ID: in.ID, Title: in.Title, Severity: in.Severity, Since: in.Since, Until: in.Until})
		}
	}
	return p, nil
}

// contains reports whether windows cover all the time from since to until. A zero until stands for now.
func (s *Schedule) contains(since, until, now time.Time) bool {
	if until.IsZero() {
		until = now
	}
	for at := since; ; {
		w := s.next(at)
		if at.Before(w.From) {
			return false
		}
		if until.Before(w.Until) {
			return true
		}
		at = w.Until
	}
}
