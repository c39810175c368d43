package oncall

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/observe/deploys"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/notifications"
)

// This file gathers the facts for notifications.Decide, and hands out its list.

// A bell tells the loop that facts have changed.
type bell struct{ facts, news chan struct{} }

func newBell() bell { return bell{make(chan struct{}, 1), make(chan struct{}, 1)} }

// ring does not block. News cannot wait for the receivers' next look.
func (b bell) ring(isNews bool) {
	c := b.facts
	if isNews {
		c = b.news
	}
	select {
	case c <- struct{}{}:
	default:
	}
}

// A board has the last list.
type board struct {
	mu   sync.Mutex // held while the next one is decided
	last notifications.List
}

// List returns what is to be told now.
func (s *Service) List() notifications.List {
	list, _ := s.decide()
	return list
}

func (s *Service) decide() (_ notifications.List, unsure map[string]time.Time) {
	s.board.mu.Lock()
	defer s.board.mu.Unlock()
	facts := s.gather()
	s.board.last = notifications.Decide(s.board.last, facts)
	return s.board.last, facts.Rules.Unsure
}

// tell hands each new list to the parts that follow it, until ctx ends.
func (s *Service) tell(ctx context.Context) error {
	for give := s.Notifier.Update; ; {
		list, unsure := s.decide()
		s.Incidents.Inquire(list.Inquiries)
		s.Silences.Follow(list.Open)
		for rule, until := range unsure {
			s.Notifier.Hold(rule, until)
		}
		give(list.Notifications)

		var outdated <-chan time.Time
		if !list.Next.IsZero() {
			outdated = time.After(time.Until(list.Next))
		}
		give = s.Notifier.Refresh
		select {
		case <-ctx.Done():
			return nil
		case <-outdated:
		case <-s.bell.facts:
		case <-s.bell.news:
			give = s.Notifier.Update
		}
	}
}

func (s *Service) gather() notifications.Facts {
	f := notifications.Facts{Now: time.Now(), Rules: s.Rules.Results(), Recipients: s.Notifier.Recipients()}
	f.Silences, f.Names = *s.Silences.Set(), s.names.get()
	alerts := slices.Clone(f.Rules.Firing)
	var ids []string
	for _, c := range f.Recipients.Conversations {
		alerts = append(alerts, c.Alert)
		ids = append(ids, c.IncidentID)
	}
	f.Thresholds = s.thresholds.Raised()
	f.Watched = s.thresholds.Subjects(slices.Concat(f.Thresholds, alerts))
	f.Incidents = s.Incidents.View(f.Now, ids)
	if len(alerts)+len(f.Incidents.Steady.ByRule) == 0 {
		return f
	}
	f.Marks = s.marks.Table()
	f.SilentGroups = s.Incidents.Silences()
	f.CrashLoops = s.crashLoopsOf(alerts)
	if slices.ContainsFunc(alerts, func(a api.Alert) bool { return a.Name() == alerting.RolloutFailedRule }) {
		f.Rollouts = s.failedRollouts()
	}
	return f
}

func (s *Service) crashLoopsOf(alerts []api.Alert) map[binnacle.Group]api.Incident {
	alerted := map[binnacle.Group]time.Time{}
	for _, a := range alerts {
		if deploys.IsOfCrashLoop(a) {
			g := binnacle.Group(a.Labels[binnacle.LabelGroup])
			alerted[g] = timerange.Earlier(cmp.Or(alerted[g], a.Since), a.Since)
		}
	}
	loops := map[binnacle.Group]api.Incident{}
	for g, since := range alerted {
		if loop, isKnown := s.deploys.CrashLoop(g, since); isKnown {
			loops[g] = loop
		}
	}
	return loops
}

func (s *Service) failedRollouts() map[binnacle.Group]notifications.FailedRollout {
	rollouts, _ := s.o.Incidents.Rollouts(context.Background()) // It fails only when its context ends.
	last := map[binnacle.Group]notifications.FailedRollout{}
	for _, r := range rollouts {
		hasFailed := r.State == api.RolloutFailed || r.State == api.RolloutRollingBack
		if hasFailed && !r.Started.Before(last[r.Group].Started) {
			last[r.Group] = notifications.FailedRollout{Rollout: r}
		}
	}
	for g, r := range last {
		r.IsBlamed = s.Incidents.IsBlamed(&r.Rollout)
		last[g] = r
	}
	return last
}
