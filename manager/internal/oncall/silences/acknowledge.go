package silences

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// maxAcknowledgements is many times the incidents that can be open. Timelines keep the older ones.
const maxAcknowledgements = 2000

// Acknowledgement returns that of an incident. It returns nil if there is none, or if the incident has since become
// worse, had news, had its all-clear or returned after one.
func (s *Set) Acknowledgement(in api.Incident) *api.Acknowledgement {
	ack, ok := s.acks[in.ID]
	isOutdated := slices.ContainsFunc([]time.Time{in.News().Announced, in.AllClear, in.Relapsed}, ack.At.Before)
	if !ok || isOutdated || alerting.Worse(in.Severity, ack.Severity) {
		return nil
	}
	return new(withVersion(ack))
}

func withVersion(ack api.Acknowledgement) api.Acknowledgement {
	ack.Version = etag.Of(ack.By, ack.At)
	return ack
}

// IsOpen reports whether an incident lasts, or has ended so recently that its cause would reopen it.
func IsOpen(in *api.Incident, now time.Time) bool {
	return in.Until.IsZero() || in.Kind != api.IncidentAlert && in.Kind != api.IncidentOther && now.Sub(in.Until) <= alerting.ReopenWithin
}

// Acknowledge sets or replaces the acknowledgement of an incident that lasts or may return.
func (s *Store) Acknowledge(ctx context.Context, in api.Incident, by, note string) (api.Acknowledgement, error) {
	ack := api.Acknowledgement{By: by, At: time.Now().UTC(), Note: strings.TrimSpace(note), Severity: in.Severity}
	switch {
	case len(ack.Note) > maxText:
		return ack, httpkit.Fail(http.StatusBadRequest, "note: want at most %d bytes", maxText)
	case !IsOpen(&in, ack.At):
		return ack, httpkit.Fail(http.StatusConflict, "incident %s has ended, so there is nothing to acknowledge", in.ID)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[string]*api.Acknowledgement{}
	if all := s.acks.All(); len(all) >= maxAcknowledgements {
		changes[slices.MinFunc(slices.Collect(maps.Keys(all)), func(a, b string) int { return all[a].At.Compare(all[b].At) })] = nil
	}
	changes[in.ID] = &ack
	err := s.acks.Write(ctx, changes)
	if err == nil {
		s.note(ctx, in.ID, "acknowledged", by, strings.TrimSpace("Acknowledged. "+ack.Note))
	}
	return withVersion(ack), err
}

// Unacknowledge withdraws the acknowledgement of an incident, if it has one.
func (s *Store) Unacknowledge(ctx context.Context, in api.Incident, by string) error {
	if s.Set().Acknowledgement(in) == nil {
		return nil
	}
	err := s.acks.Write(ctx, map[string]*api.Acknowledgement{in.ID: nil})
	if err == nil {
		s.note(ctx, in.ID, "unacknowledged", by, "Withdrew the acknowledgement.")
	}
	return err
}
