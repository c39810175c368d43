package incident

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"strconv"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A stock KrakenD counts no consumers, but its spans can name a user. A client can forge that name, so an incident
// takes only the number of them, and nothing depends on that.

const (
	// usersEvery is the time between two searches for the users of an incident, and usersWithin bounds one round of them.
	usersEvery, usersWithin = 10 * time.Second, 5 * time.Second
	// usersPage is the number of requests that a search reads at once, and maxUserPages bounds its pages.
	usersPage, maxUserPages = 500, 4
	// maxUsers bounds the users that are told apart in one incident.
	maxUsers = 100_000
	// spanDelay is how long after its start the span of a request has surely arrived.
	spanDelay = time.Minute
)

// reportedUsers counts the users of the harmed requests. It is safe for concurrent use.
type reportedUsers struct {
	find func(context.Context, api.RequestQuery) (api.RequestList, error)

	mu     sync.Mutex // guards the next two
	asked  map[*incident][]api.RequestQuery
	counts map[*incident]int

	// Only update uses this.
	found map[*incident]*userSet
}

// A userSet has the hashes of an incident's users.
type userSet struct {
	names map[uint64]bool
	// read has the time up to which each search has found all. Its keys have no Until.
	read map[api.RequestQuery]time.Time
}

var userSeed = maphash.MakeSeed()

// harmedRequests returns the searches for the requests of an incident.
func (in *incident) harmedRequests() (searches []api.RequestQuery) {
	for _, e := range in.episodes {
		for _, harmed := range e.searches {
			for _, at := range e.Endpoints {
				q := harmed.InGroup(at.Group)
				q.Method = at.Method
				q.Route = at.Route
				q.Since = e.Since
				q.Until = e.Until
				searches = append(searches, q)
			}
		}
	}
	return searches
}

// searchOf returns what selects the requests of a finding at an endpoint. It reports false if spans cannot show them.
func searchOf(f *harm.Finding) (q api.RequestQuery, _ bool) {
	switch {
	case f.Symptom.Class == harm.Slow:
		q.MinDuration = f.SlowFrom().Truncate(slowPrecision)
	case f.Symptom.Class == harm.Incomplete:
		q.Reason = string(f.Symptom.Reason)
	case f.Rate == 0 && !f.Symptom.IsServed() && f.Status != 0:
		q.Status = strconv.Itoa(f.Status)
	}
	return q, q != api.RequestQuery{}
}

// slowPrecision keeps the searches of a slow episode few.
const slowPrecision = 50 * time.Millisecond

// noteSearch remembers how to find the requests of a finding.
func (e *episode) noteSearch(f *harm.Finding) {
	const maxSearches = 4

	q, ok := searchOf(f)
	for _, known := range e.searches {
		ok = ok && known != q && (known.MinDuration == 0 || q.MinDuration == 0)
	}
	if ok && len(e.searches) < maxSearches {
		e.searches = append(e.searches, q)
	}
}

// ask replaces the incidents whose users are counted.
func (u *reportedUsers) ask(incidents []*incident) {
	if u.find == nil {
		return
	}
	asked := map[*incident][]api.RequestQuery{}
	for _, in := range incidents {
		asked[in] = in.harmedRequests()
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.asked = asked
}

// of returns the number of users that have been found for an incident.
func (u *reportedUsers) of(in *incident) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.counts[in]
}

// update reads the requests that have arrived since its last call.
func (u *reportedUsers) update(ctx context.Context, now time.Time) (err error) {
	ctx, cancel := context.WithTimeout(ctx, usersWithin)
	defer cancel()
	u.mu.Lock()
	asked := u.asked
	u.mu.Unlock()

	found := map[*incident]*userSet{}
	counts := map[*incident]int{}
	for in, searches := range asked {
		set := u.found[in]
		if set == nil {
			set = &userSet{map[uint64]bool{}, map[api.RequestQuery]time.Time{}}
		}
		earlier := maps.Clone(set.read)
		clear(set.read)
		for _, q := range searches {
			err = errors.Join(err, u.search(ctx, set, q, earlier, now))
		}
		found[in] = set
		counts[in] = len(set.names)
	}
	u.found = found
	u.mu.Lock()
	defer u.mu.Unlock()
	u.counts = counts
	return err
}

// search adds the users of the requests that match q, from where the earlier searches have left off.
func (u *reportedUsers) search(ctx context.Context, set *userSet, q api.RequestQuery, earlier map[api.RequestQuery]time.Time, now time.Time) error {
	key := q
	key.Until = time.Time{}
	set.read[key] = earlier[key]
	q.Since = timerange.Later(q.Since, earlier[key])
	q.Until = cmp.Or(q.Until, now)
	q.Limit = usersPage
	end := q.Until
	for page := 0; page < maxUserPages && q.Until.After(q.Since); page++ {
		list, err := u.find(ctx, q)
		if err != nil {
			return err
		}
		for _, r := range list.Items {
			if r.ConsumerIsReported && len(set.names) < maxUsers {
				set.names[maphash.String(userSeed, r.Consumer)] = true
			}
			q.Until = r.Time.Add(-time.Nanosecond)
		}
		if len(list.Items) < usersPage {
			break
		}
	}
	set.read[key] = timerange.Earlier(end, now.Add(-spanDelay))
	return nil
}
