package incident

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/episodes"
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

// A userSet has the hashes of an incident's users.
type userSet struct {
	names map[uint64]bool
	// read has the time up to which each search has found all. Its keys have no Until.
	read map[api.RequestQuery]time.Time
}

var userSeed = maphash.MakeSeed()

// countUsers reads the harmed requests that have arrived since its last call, and returns the users of each incident.
func (t *tracer) countUsers(ctx context.Context, find findRequests, incidents []*episodes.Incident, now time.Time) (counts map[int]int, err error) {
	ctx, cancel := context.WithTimeout(ctx, usersWithin)
	defer cancel()
	found := map[int]*userSet{}
	counts = map[int]int{}
	for _, in := range incidents {
		set := cmp.Or(t.userSets[in.Serial], &userSet{map[uint64]bool{}, map[api.RequestQuery]time.Time{}})
		earlier := maps.Clone(set.read)
		clear(set.read)
		for _, q := range in.Searches() {
			err = errors.Join(err, set.search(ctx, find, q, earlier, now))
		}
		found[in.Serial] = set
		counts[in.Serial] = len(set.names)
	}
	t.userSets, t.nextUsers = found, now.Add(usersEvery)
	return counts, err
}

// search adds the users of the requests that match q, from where the earlier searches have left off.
func (set *userSet) search(ctx context.Context, find findRequests, q api.RequestQuery, earlier map[api.RequestQuery]time.Time, now time.Time) error {
	key := q
	key.Until = time.Time{}
	set.read[key] = earlier[key]
	q.Since = timerange.Later(q.Since, earlier[key])
	q.Until = cmp.Or(q.Until, now)
	q.Limit = usersPage
	end := q.Until
	for page := 0; page < maxUserPages && q.Until.After(q.Since); page++ {
		list, err := find(ctx, q)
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
