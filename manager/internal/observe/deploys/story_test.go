package deploys

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// A story is a few deploys of one service, each with a job that waits for its verdict.
type story struct {
	seed      uint64
	perSecond float64
	// holdsPerSecond is the rate of that endpoint, which can be a tiny part of all requests.
	holdsPerSecond float64
	replicas       int
	hasVersions    bool
	sharesAddress  bool
	// isFlaky makes one in 20 requests for products fail under every release. Other failures then stand out less.
	isFlaky  bool
	releases []release
	// outage has the endpoints that fail from the second outageAt on, whatever runs.
	outage   []string
	outageAt int
	// Those endpoints are quiet from outageAt to the second quietUntil, as when their clients back off.
	quietUntil int
	// The original starts at the second startAt. Until the first deploy, it gets the requests of delay seconds earlier.
	startAt, delay int
}

// A release is one deploy of a story.
type release struct {
	// at is the second at which it begins.
	at      int
	version string
	// harm has what is wrong with each endpoint by mistake, and meant what was changed on purpose.
	// Both have those of earlier releases that still last.
	harm, meant map[string]string
	// service and environment are its names.
	service, environment string
	// rollSeconds is how long each old replica runs beside its successor. With 0, all are replaced at once.
	rollSeconds int
	isRollback  bool
	// hasHolds says that it has the endpoint holds, which the original lacks.
	hasHolds bool
	// If the job before it has failed by then, that job's rollback serves for unseenSeconds before it begins.
	// That is less than an export interval, so the manager never sees those processes.
	unseenSeconds int
}

// holds is the endpoint that a release can add. Clients call it while the latest release has it.
const holds = "GET /holds"

// market has the endpoints of all stories, with their backends and their parts of the requests.
var market = []struct {
	endpoint, backend string
	part              float64
}{
	{"GET /products", "catalog", 0.42},
	{"GET /promo", "catalog", 0.2},
	{"GET /legacy", "catalog", 0.06},
	{"GET /cart", "carts", 0.15},
	{checkout, "carts", 0.07},
	{"GET /account", "users", 0.07},
	{"POST /login", "users", 0.03},
	{holds, "carts", 0}, // See holdsPerSecond.,
}

// firstDeployAt leaves the first version a few minutes of traffic.
const firstDeployAt = 240

func pick[T any](dice *rand.Rand, list ...T) T { return list[dice.IntN(len(list))] }

// spreadOver draws a number whose logarithm is uniform.
func spreadOver(dice *rand.Rand, low, high float64) float64 {
	return low * math.Pow(high/low, dice.Float64())
}

func drawStory(seed uint64) story {
	dice := rand.New(rand.NewPCG(seed, 2))
	s := story{
		seed:           seed,
		perSecond:      spreadOver(dice, 0.5, 20),
		holdsPerSecond: spreadOver(dice, 0.05, 0.3),
		replicas:       1 + dice.IntN(3),
		hasVersions:    dice.IntN(3) > 0,
		sharesAddress:  dice.IntN(2) == 0,
		isFlaky:        dice.IntN(2) == 0,
	}
	// An outage may hide harm at its backend, so the two never meet.
	harmable := []string{"GET /cart", checkout, holds, "GET /account", "POST /login"}
	if dice.IntN(3) == 0 {
		carts, users := harmable[:3], harmable[3:]
		s.outage = pick(dice, carts, users, carts[1:2], users[:1])
		harmable = carts
		if slices.Contains(carts, s.outage[0]) {
			harmable = users
		}
	}
	all := []release{original}
	at := firstDeployAt + dice.IntN(10)
	for range 1 + dice.IntN(3) {
		r := drawRelease(dice, all, harmable)
		r.at = at
		if !s.hasVersions {
			r.version = original.version
		}
		all = append(all, r)
		at += s.replicas*r.rollSeconds + int(spreadOver(dice, 15, 400))
	}
	s.releases = all[1:]
	during := pick(dice, s.releases...)
	s.outageAt = during.at - int(spreadOver(dice, 10, 200))
	if dice.IntN(2) == 0 {
		s.outageAt = during.at - 60 - dice.IntN(120)
		s.quietUntil = during.at
	}
	return s
}

// original runs before the first deploy.
var original = release{version: "v0", service: "shop", harm: map[string]string{}, meant: map[string]string{}}

func drawRelease(dice *rand.Rand, earlier []release, harmable []string) release {
	previous := earlier[len(earlier)-1]
	if len(earlier) > 1 && dice.IntN(4) == 0 {
		r := pick(dice, earlier[:len(earlier)-1]...)
		r.isRollback = true
		r.unseenSeconds = 0
		return r
	}
	r := release{
		version:     fmt.Sprint("v", len(earlier)),
		harm:        maps.Clone(previous.harm),
		meant:       maps.Clone(previous.meant),
		service:     previous.service,
		environment: previous.environment,
		rollSeconds: pick(dice, 0, 0, 5, 12),
		hasHolds:    previous.hasHolds || dice.IntN(3) == 0,
	}
	if dice.IntN(2) == 0 {
		r.unseenSeconds = 3 + dice.IntN(6)
	}
	if dice.IntN(6) == 0 {
		clear(r.harm)
	}
	if dice.IntN(5) < 2 {
		usual := slices.DeleteFunc(slices.Clone(harmable), func(endpoint string) bool { return endpoint == holds })
		r.harm[pick(dice, usual...)] = pick(dice, whatFailing, whatFailing, whatFailing, whatRejecting, whatVanished)
	}
	addsHolds := r.hasHolds && !previous.hasHolds
	if addsHolds && slices.Contains(harmable, holds) && dice.IntN(2) == 0 {
		r.harm[holds] = whatFailing
	}
	for _, endpoint := range []string{"GET /promo", "GET /legacy"} {
		if r.meant[endpoint] == "" && dice.IntN(5) == 0 {
			r.meant[endpoint] = whatVanished
		}
	}
	switch dice.IntN(20) {
	case 0:
		r.service = "shop-" + r.version
	case 1:
		r.environment = "production"
	}
	return r
}

func (r release) build() build {
	return build{r.version, func(req *request) {
		if req.endpoint == holds && !r.hasHolds {
			req.endpoint = ""
		}
		switch r.harm[req.endpoint] + r.meant[req.endpoint] {
		case whatFailing:
			req.status = statusOfWrongPath
		case whatRejecting:
			req.status = http.StatusUnauthorized
		case whatVanished:
			req.endpoint = ""
		}
	}}
}

// before returns the release that the i-th one replaces.
func (s story) before(i int) release {
	if i == 0 {
		return original
	}
	return s.releases[i-1]
}

// added returns the entries of a map that an earlier one lacks.
func added(now, before map[string]string) map[string]string {
	all := maps.Clone(now)
	maps.DeleteFunc(all, func(endpoint, what string) bool { return before[endpoint] == what })
	return all
}

// An account is the log of one release.
type account struct {
	*job
	// outageFailures counts the failures of the outage that its processes have exported, by endpoint.
	outageFailures map[string]int
	// earlyFailures counts the requests that its processes have failed in their first judgedEarly, by endpoint.
	earlyFailures map[string]int
}

// judgedEarly leaves a trial the time to see that failures last.
const judgedEarly = 3 * time.Minute

// play returns an account of the original, which has no job, and one of each release.
func (s story) play(w *world) []account {
	w.sharesAddress = s.sharesAddress
	w.backends = map[string]string{}
	for _, e := range market {
		w.backends[e.endpoint] = e.backend
	}
	var second int
	latest := original
	w.clients = func() []request {
		second++
		at := second
		if second <= s.releases[0].at {
			at -= s.delay
		}
		return slices.DeleteFunc(s.requestsAt(at), func(r request) bool { return r.endpoint == holds && !latest.hasHolds })
	}
	w.outside = func(req *request) {
		if second > s.outageAt && slices.Contains(s.outage, req.endpoint) {
			req.status = http.StatusInternalServerError
		}
	}

	accounts := []account{{nil, map[string]int{}, map[string]int{}}}
	unexported := map[*replica][]string{}
	var starts []time.Time
	w.served = func(r *replica, req request) {
		i, _ := slices.BinarySearchFunc(starts, r.started, time.Time.Compare)
		if req.status == statusOfWrongPath && i > 0 && time.Since(starts[i-1]) < judgedEarly {
			accounts[i].earlyFailures[req.endpoint]++
		}
		if req.status != http.StatusOK && slices.Contains(s.outage, req.endpoint) {
			unexported[r] = append(unexported[r], req.endpoint)
		}
	}
	w.exported = func(r *replica) {
		i, _ := slices.BinarySearchFunc(starts, r.started, time.Time.Compare)
		for _, endpoint := range unexported[r] {
			accounts[i].outageFailures[endpoint]++
		}
		delete(unexported, r)
	}

	w.startManager()
	defer w.stopManager()
	w.play(s.startAt)
	w.add(s.replicas, original.build())
	var jobs []*job
	for i, r := range s.releases {
		w.play(r.at - r.unseenSeconds - second)
		if r.unseenSeconds > 0 && i > 0 && jobs[i-1].hasEnded() && jobs[i-1].code == exitHarm {
			w.recreate(s.before(i - 1).build())
			r.rollSeconds = 0
		}
		w.play(r.at - second)
		latest = r
		starts = append(starts, time.Now())
		jobs = append(jobs, s.startJob(w, i))
		accounts = append(accounts, account{jobs[i], map[string]int{}, map[string]int{}})
		w.service = r.service
		w.environment = r.environment
		if r.rollSeconds == 0 {
			w.recreate(r.build())
		} else {
			w.roll(r.build(), r.rollSeconds)
		}
	}
	w.finish(jobs...)
	return accounts
}

// startJob starts the job of the i-th release. It accepts only what that release changes on purpose.
func (s story) startJob(w *world, i int) *job {
	r := s.releases[i]
	var accepted []string
	for endpoint := range added(r.meant, s.before(i).meant) {
		accepted = append(accepted, api.ImpactEndpointRemoved+":"+endpoint)
	}
	if !s.hasVersions {
		return w.startJob("", accepted...)
	}
	return w.startJob(r.version, accepted...)
}

// requestsAt depends only on the seed and the second, so a variant of a story has the same clients.
func (s story) requestsAt(second int) (all []request) {
	// quietRate is the requests a second of a quiet endpoint.
	const quietRate = 0.04

	dice := rand.New(rand.NewPCG(s.seed, uint64(1000+second)))
	for _, e := range market {
		isQuiet := s.outageAt < second && second <= s.quietUntil && slices.Contains(s.outage, e.endpoint)
		rate := e.part * s.perSecond
		if e.endpoint == holds {
			rate = s.holdsPerSecond
		}
		for at := dice.ExpFloat64(); at < rate; at += dice.ExpFloat64() {
			r := request{e.endpoint, http.StatusOK, 0.03 * math.Exp(dice.NormFloat64()/2)}
			if s.isFlaky && e.endpoint == products && dice.IntN(20) == 0 {
				r.status = http.StatusBadGateway
			}
			if !isQuiet || at < quietRate {
				all = append(all, r)
			}
		}
	}
	return all
}

func (s story) describe(accounts []account) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%.1f requests a second, %d replicas, one address: %v", s.perSecond, s.replicas, s.sharesAddress)
	if s.outage != nil {
		fmt.Fprintf(&b, ", outage of %q from %d s, exported %v", s.outage, s.outageAt, accounts[0].outageFailures)
	}
	for i, r := range s.releases {
		a := accounts[i+1]
		fmt.Fprintf(&b, "\n%+v, exported %v\n  exit %d after %v: %s", r, a.outageFailures, a.code, a.took.Round(time.Second), a.deploy.Reason)
	}
	return b.String()
}
