package history

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A UsualPart declares the level of one episode usual. Managers can number the episodes differently, so it has the
// scopes of that.
type UsualPart struct {
	api.IncidentDeclaration
	Scopes []Scope `json:"scopes"`
}

// DeclarationOf returns the latest declaration that is about an episode of an incident, or nil.
func (r *Record) DeclarationOf(episode *Record) *api.IncidentDeclaration {
	isOwn := func(declared Scope) bool {
		return slices.ContainsFunc(episode.Scopes, func(s Scope) bool { return s.Place == declared.Place && s.Symptom == declared.Symptom })
	}
	for _, d := range slices.Backward(r.UsualParts) {
		if episode.Since.Before(d.At) && slices.ContainsFunc(d.Scopes, isOwn) {
			return &d.IncidentDeclaration
		}
	}
	if r.Declared != nil && episode.Since.Before(r.Declared.At) {
		return r.Declared
	}
	return nil
}

// DeclareUsual stores that the level of an episode is usual, counted from 1. Each manager then ends it. Episode 0 stands
// for all of an incident with one cause. Missing traffic can also be declared after its end, which takes it out of the
// time in outage.
func (h *History) DeclareUsual(ctx context.Context, id string, episode int, e api.TimelineEntry) error {
	h.writing.Lock()
	defer h.writing.Unlock()
	s := h.Get(id)
	if s == nil || !s.IsWritten() {
		return fmt.Errorf("incident %s: %w", id, state.ErrNotFound)
	}
	parts, err := s.toDeclare(episode)
	if err != nil {
		return err
	}
	timeline, err := h.Timeline(ctx, id, e)
	if err != nil {
		return err
	}
	declared, d := *s, api.IncidentDeclaration{By: e.Actor, At: e.Time}
	switch {
	case len(parts) < len(s.Parts):
		part := UsualPart{IncidentDeclaration: d}
		for _, p := range parts {
			part.Scopes = append(part.Scopes, p.Scopes...)
		}
		declared.UsualParts = append(slices.Clip(s.UsualParts), part)
	case s.Until.IsZero():
		declared.Declared, declared.UsualSince = &d, e.Time
	default:
		declared.Declared = &d
	}
	return h.put(ctx, declared, timelinesPrefix, timeline)
}

// toDeclare returns the episodes that a declaration is about, or says why there can be none.
func (r *Record) toDeclare(episode int) ([]Record, error) {
	refuse := func(format string, args ...any) ([]Record, error) {
		return nil, httpkit.Fail(http.StatusConflict, format, args...)
	}
	isOutage := func(p Record) bool {
		return slices.ContainsFunc(p.Causes, func(c harm.Cause) bool { return c.Symptom.Class == harm.Failed && c.Share > harm.Majority })
	}
	hasLevel := func(p Record) bool {
		return p.Until.IsZero() || (p.Kind == api.IncidentNoTraffic && !r.IsUnreported())
	}
	parts, what := r.AllParts(), "incident "+r.ID
	switch {
	case episode > len(parts):
		return nil, httpkit.Fail(http.StatusBadRequest, "episode %d: %s has %s", episode, what, words.Count(len(parts), "episode"))
	case episode > 0:
		parts, what = parts[episode-1:episode], fmt.Sprintf("episode %d of %s", episode, what)
	case r.Strands() != nil:
		isLeftOut := func(p Record) bool { return !hasLevel(p) || p.Until.IsZero() != r.Until.IsZero() }
		parts = slices.DeleteFunc(slices.Clone(parts), isLeftOut)
		if len((&Record{Parts: parts}).Strands()) > 1 {
			return refuse("%s has several causes, so choose one with --episode: %s", what, r.numbered(hasLevel))
		}
	}
	switch {
	case !slices.ContainsFunc(parts, hasLevel):
		return refuse("%s has ended, so it has no level to declare usual", what)
	case !r.OfTraffic() || r.Kind == api.IncidentBurn:
		return refuse("%s does not compare traffic with what is usual; silence it instead", what)
	case slices.ContainsFunc(parts, isOutage):
		return refuse("most requests of %s fail, which is never usual; silence it instead", what)
	}
	return parts, nil
}

// numbered lists some episodes by their numbers and titles.
func (r *Record) numbered(isListed func(Record) bool) string {
	var texts []string
	for i, p := range r.Parts {
		if isListed(p) {
			texts = append(texts, fmt.Sprintf("%d for %q", i+1, p.MakeTitle()))
		}
	}
	return strings.Join(texts, ", ")
}
