// Package silences keeps silences and acknowledgements in the control state, and says which of them
// apply to an alert or an incident. Package notifications decides what that means for their messages.
package silences

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/wording"
)

const (
	// maxSilences bounds those that are pending or active, and maxExpired the others.
	maxSilences, maxExpired = 500, 100
	// maxAhead bounds the end of a silence, so that a mistyped year does not last for ever.
	maxAhead = 366 * 24 * time.Hour
	// maxText bounds a reason, a note and a matcher, in bytes.
	maxText = 1000
)

// Options configure a Store. All are required.
type Options struct {
	State   *state.Store
	History History
	Firing  func() []api.Alert
	Rules   func() []*rules.Group
	// Services returns the present services, and Known the other names that the caller of ctx may see.
	Services func() services.Directory
	Known    func(ctx context.Context) filters.Known
	// Names returns those that matchers compare. It must be cheap, and may be a moment old.
	Names func() wording.Names
	// Interval returns the time between two exports of a group, or 0 if that is not known.
	Interval func(binnacle.Group) time.Duration
	// Cluster is the label "cluster" that alerts get when they are sent.
	Cluster string
	// Changed is called when there is a new Set. It must not block.
	Changed func()
	Log     *slog.Logger
}

// A Store holds the silences and acknowledgements. It is safe for concurrent use. Only the leader
// can change them. Errors about a request are of type *api.Problem.
type Store struct {
	o  Options
	mu sync.Mutex // orders changes
	// plain and extended have the silences by their ids; see stored.go.
	plain, extended *mirror.Map[silence]
	pastPlans       *mirror.Map[silence]
	acks            *mirror.Map[api.Acknowledgement] // by the id of the incident
	open            atomic.Pointer[map[string]*Subject]
	// checked has the warnings of the silences by their ids, as of the last check.
	checked  atomic.Pointer[map[string][]string]
	checking sync.Mutex // orders the checks
}

// Open reads the control state. Run follows it.
func Open(ctx context.Context, o Options) (s *Store, err error) {
	s = &Store{o: o}
	s.Follow(nil)
	s.checked.Store(&map[string][]string{})
	if s.plain, err = mirror.Open[silence](ctx, o.State, plainPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the silences: %w", err)
	}
	if s.extended, err = mirror.Open[silence](ctx, o.State, extendedPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the silences: %w", err)
	}
	if s.pastPlans, err = mirror.Open[silence](ctx, o.State, pastPlansPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the past silences: %w", err)
	}
	if s.acks, err = mirror.Open[api.Acknowledgement](ctx, o.State, "acknowledgements/", o.Log); err != nil {
		return nil, fmt.Errorf("read the acknowledgements: %w", err)
	}
	return s, nil
}

// Run follows the control state and the incidents until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { s.acks.Run(ctx) })
	wg.Go(func() { s.plain.Run(ctx) })
	wg.Go(func() { s.extended.Run(ctx) })
	wg.Go(func() { s.pastPlans.Run(ctx) })
	wg.Go(func() {
		for pause := reviewEvery; sleep.For(ctx, pause) == nil; pause = checkEvery {
			s.checkStored(ctx)
		}
	})
	for review := time.After(reviewEvery); ; {
		select {
		case <-ctx.Done():
			wg.Wait()
			return nil
		case <-s.acks.Changed():
		case <-s.plain.Changed():
		case <-s.extended.Changed():
		case <-review:
			s.mu.Lock()
			s.reviewLocked(ctx)
			s.mu.Unlock()
			review = sleep.NextTick(reviewEvery)
			continue
		}
		s.o.Changed()
	}
}

// List returns all silences, the latest end first.
func (s *Store) List() (list []api.Silence) {
	now := time.Now()
	for one := range s.Set().all {
		shown := one.at(now)
		if shown.State != api.SilenceExpired {
			shown.Warnings = (*s.checked.Load())[one.ID]
		}
		list = append(list, shown)
	}
	slices.SortFunc(list, func(a, b api.Silence) int { return cmp.Or(b.EndsAt.Compare(a.EndsAt), cmp.Compare(a.ID, b.ID)) })
	return list
}

// Get returns one silence.
func (s *Store) Get(id string) (api.Silence, error) {
	one, ok := s.stored(id)
	if !ok {
		return api.Silence{}, httpkit.Fail(http.StatusNotFound, "there is no silence %.40q: run `binnacle silence` to list them", id)
	}
	return one.at(time.Now()), nil
}

// Create adds a silence, and forgets the oldest of those that have expired. The result has its warnings and its
// preview, unless the caller of ctx may not see incidents.
func (s *Store) Create(ctx context.Context, r api.SilenceRequest, author string) (api.Silence, error) {
	now := time.Now().UTC()
	r.Matchers = s.confined(r.Matchers)
	created, preview, err := s.prepare(ctx, r, now)
	if err != nil {
		return api.Silence{}, err
	}
	created.ID, created.Author = strings.ToLower(rand.Text()[:10]), author
	if err := s.add(ctx, &created); err != nil {
		return api.Silence{}, err
	}
	return s.shownAfterSave(ctx, &created, &preview), nil
}

// prepare checks a request, and returns it as a silence that is saved now.
func (s *Store) prepare(ctx context.Context, r api.SilenceRequest, now time.Time) (one silence, preview api.SilencePreview, err error) {
	if one, err = newSilence(r, now); err != nil {
		return one, preview, httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	for _, m := range one.Matchers {
		if _, ok := s.o.History.Get(m.Value); !ok && m.Name == LabelIncidentID && m.Op == "=" { // it would silence a later incident
			return one, preview, httpkit.Fail(http.StatusBadRequest, "there is no incident %.40q; `binnacle incidents` lists their ids", m.Value)
		}
	}
	if err := one.checkDeclaration(); err != nil && r.Planned {
		return one, preview, err
	}
	preview, err = s.preview(ctx, &one)
	s.noteSaved(&one, now, r.Planned)
	return one, preview, err
}

func (s *Store) shownAfterSave(ctx context.Context, one *silence, preview *api.SilencePreview) api.Silence {
	s.checkSaved(ctx, one.ID)
	shown := one.at(time.Now())
	if feature.Caller(ctx).Role >= access.Viewer {
		shown.Warnings = preview.Warnings
		shown.Preview = preview
	}
	return shown
}

func (s *Store) add(ctx context.Context, created *silence) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.List()
	var expired []string
	for _, old := range all {
		if old.State == api.SilenceExpired {
			expired = append(expired, old.ID)
		}
	}
	if len(all)-len(expired) >= maxSilences {
		return httpkit.Fail(http.StatusConflict, "%d silences are active or pending, which is the limit: end some first", maxSilences)
	}
	if err := s.forget(ctx, expired[min(len(expired), maxExpired):]); err != nil {
		return err
	}
	if err := s.write(ctx, created); err != nil {
		return err
	}
	s.reviewLocked(ctx)
	return nil
}

func newSilence(r api.SilenceRequest, now time.Time) (s silence, err error) {
	s.Silence = api.Silence{Matchers: slices.Clone(r.Matchers), StartsAt: now, EndsAt: r.EndsAt.UTC(), Reason: strings.TrimSpace(r.Reason)}
	s.Repeat = r.Repeat
	s.KnowsNames = true
	if r.Repeat != nil && r.EndsAt.IsZero() && r.Duration == "" {
		r.EndsAt = now.AddDate(1, 0, 0)
		s.EndsAt = r.EndsAt
	}
	if r.StartsAt.After(now) {
		s.StartsAt = r.StartsAt.UTC()
	}
	if r.Duration != "" {
		d, ok := timerange.Duration(r.Duration)
		if !ok {
			return s, fmt.Errorf("duration %.40q: want one such as 30m, 2h or 1d", r.Duration)
		}
		s.EndsAt = cmp.Or(r.StartsAt.UTC(), now).Add(d)
	}
	switch end := s.EndsAt.Format(time.RFC3339); {
	case r.EndsAt.IsZero() == (r.Duration == ""):
		return s, errors.New("a silence needs one end: give either ends_at or duration")
	case !s.EndsAt.After(now):
		return s, fmt.Errorf("the end %s has passed, and a silence covers nothing before it is saved", end)
	case !s.EndsAt.After(s.StartsAt):
		return s, fmt.Errorf("the end %s is not after the start %s", end, s.StartsAt.Format(time.RFC3339))
	case s.EndsAt.Sub(now) > maxAhead:
		return s, fmt.Errorf("the end %s is over a year away: choose an earlier one", end)
	case s.Reason == "" || len(s.Reason) > maxText:
		return s, fmt.Errorf("reason: want a text of 1 to %d bytes", maxText)
	}
	if err := s.compileNew(); err != nil {
		return s, err
	}
	if _, isLeft := s.window(now); !isLeft {
		return s, fmt.Errorf("no window begins before the end %s: choose a later one", s.EndsAt.Format(time.RFC3339))
	}
	return s, nil
}

// End makes a silence expire now, unless it already has.
func (s *Store) End(ctx context.Context, id, actor string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, err := s.Get(id)
	if err != nil || old.State == api.SilenceExpired {
		return err
	}
	ended, _ := s.stored(id)
	ended.Saved = new(ended.asSaved())
	ended.EndsAt = time.Now().UTC()
	if ended.StartsAt.After(ended.EndsAt) {
		ended.StartsAt = ended.EndsAt
	}
	noted := ended.Noted
	ended.Noted = nil
	if err := s.write(ctx, &ended); err != nil {
		return err
	}
	for _, incident := range noted {
		if in, ok := s.o.History.Get(incident); ok && in.Until.IsZero() {
			s.note(ctx, incident, "unsilenced", actor, "Ended silence "+id+".")
		}
	}
	return nil
}
