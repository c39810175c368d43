//go:build slow && !race

package incident

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

// jobThenScanner sets up a job whose requests end as those of a scanner begin. step is added to the
// revision before that.
func jobThenScanner(step binnacle.Revision) func(*fleet) func(time.Duration) {
	return func(f *fleet) func(time.Duration) {
		f.revision = step
		f.route("/a", 10)
		job, paths := f.route("/export", 0), f.route("", 0)
		paths.fail = f.share(1, noRoute)
		return func(age time.Duration) {
			if age == 2*time.Minute {
				job.rate, f.revision = 2, f.revision+step
			} else if age == 6*time.Minute {
				job.rate, paths.rate = 0, 2
			}
		}
	}
}

func TestHealthyTrafficStaysQuiet(t *testing.T) {
	for _, tt := range []struct {
		name   string
		length time.Duration
		// setUp returns what happens at each second, if anything.
		setUp func(*fleet) func(age time.Duration)
	}{
		{"steady 401s", 15 * time.Minute, func(f *fleet) func(time.Duration) {
			for _, rate := range []float64{0.1, 1, 5} {
				f.route(fmt.Sprint("/at/", rate), rate).fail = f.share(0.2, tokenMissing)
			}
			f.route("/login", 1).fail = f.share(0.9, tokenMissing)
			return nil
		}},
		{"rare errors", 15 * time.Minute, func(f *fleet) func(time.Duration) {
			failAll(f.manyRoutes(10, 0.5), f.share(0.005, noConnection))()
			return nil
		}},
		{"scanners", 15 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 4)
			paths, login := f.route("", 0), f.route("/a", 0)
			paths.fail, login.fail = f.share(1, noRoute), f.share(1, tokenMissing)
			return func(age time.Duration) {
				paths.rate, login.rate = 0, 0
				if age%(5*time.Minute) > 4*time.Minute {
					paths.rate, login.rate = 30, 10
				}
			}
		}},
		{"a stranger who tries a key at every endpoint", 15 * time.Minute, func(f *fleet) func(time.Duration) {
			for i, r := range f.manyRoutes(20, 0) {
				r.rate = 10 / float64(i+1)
			}
			probes := f.manyRoutes(20, 0)
			failAll(probes, f.share(1, unknownKey))()
			return func(age time.Duration) {
				for i := 0; age == 5*time.Minute && i < len(probes); i++ {
					probes[i].rate = 0.1
				}
			}
		}},
		{"a client that is always rejected on the canary", 10 * time.Minute, func(f *fleet) func(time.Duration) {
			f.revision, f.route("/a", 15).fail = 1, onFirstNode(f.share(0.3, unknownKey))
			return func(age time.Duration) {
				if age == 5*time.Minute {
					f.nodes[0].canary = 2
				}
			}
		}},
		{"a flood that meets the rate limit", 5 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 5)
			flood := f.route("/a", 0)
			flood.fail = f.share(0.9, failure{reason: reason.RateLimit, status: 429})
			return func(age time.Duration) {
				if age == 2*time.Minute {
					flood.rate = 20
				}
			}
		}},
		{"a backend that has always been flaky", 30 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 20).fail = f.share(0.03, noConnection)
			return nil
		}},
		{"a consumer's job at a flaky backend", 50 * time.Minute, func(f *fleet) func(time.Duration) {
			flaky := f.share(0.05, noConnection)
			f.route("/a", 5).fail = flaky
			usual, job := f.route("/b", 10), f.route("/a", 0)
			usual.backend, usual.consumer, job.consumer, job.fail = "stock:80", "acme", "acme", flaky
			return func(age time.Duration) {
				if age == 30*time.Minute {
					job.rate = 30
				}
			}
		}},
		{"a job that ends at a thin endpoint", 60 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 20)
			job := f.route("/export", 0.1)
			return func(age time.Duration) {
				job.rate = 0.1
				if age > 30*time.Minute && age < 52*time.Minute {
					job.rate = 5
				}
			}
		}},
		{"a job that was most of the traffic ends", 4 * time.Hour, func(f *fleet) func(time.Duration) {
			job := f.manyRoutes(10, 0.5)[0]
			return func(age time.Duration) {
				job.rate = 0.5
				if age > 3*time.Hour && age < 220*time.Minute {
					job.rate = 9
				}
			}
		}},
		{"a job that never fails at a flaky backend", 80 * time.Minute, func(f *fleet) func(time.Duration) {
			failAll(f.manyRoutes(40, 0.05), f.share(0.08, noConnection))()
			job := f.route("/export", 0)
			return func(age time.Duration) {
				job.rate = 0
				if age > 50*time.Minute && age < 60*time.Minute {
					job.rate = 200
				}
			}
		}},
		{"a consumer's job that ends as a bot begins elsewhere", 12 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 10)
			job, rare, bot := f.route("/export", 4), f.route("/a", 0.1), f.route("/a", 0)
			job.consumer, rare.consumer, bot.fail = "acme", "acme", f.share(1, invalidKey)
			f.route("/export", 1)
			return func(age time.Duration) {
				if age == 8*time.Minute {
					job.rate, bot.rate = 0, 5
				}
			}
		}},
		{"a job that ends as a scanner begins", 8 * time.Minute, jobThenScanner(0)},
		{"the same some minutes after a rollout", 8 * time.Minute, jobThenScanner(1)},
		{"the same during a rollout that keeps its route", 8 * time.Minute, func(f *fleet) func(time.Duration) {
			each := jobThenScanner(1)(f)
			f.declared = []api.Endpoint{{Method: "GET", Path: "/export"}}
			return func(age time.Duration) {
				each(age)
				if age == 6*time.Minute+20*time.Second {
					f.revision++
				}
			}
		}},
		{"a scanner soon after the start", 2 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 2)
			login := f.route("/a", 0)
			login.fail = f.share(1, tokenMissing)
			return func(age time.Duration) {
				if age == 15*time.Second {
					login.rate = 3
				}
			}
		}},
		{"a day in six hours", 4 * time.Hour, func(f *fleet) func(time.Duration) {
			people, bots := f.route("/a", 0), f.route("/a", 0.5)
			bots.fail = f.share(1, tokenMissing)
			return func(age time.Duration) { people.rate = 5.2 + 5*math.Cos(2*math.Pi*age.Hours()/6) }
		}},
		{"one request a minute", 2 * time.Hour, func(f *fleet) func(time.Duration) {
			f.route("/a", 1.0/60).fail = f.share(0.02, noConnection)
			return nil
		}},
		{"a lull at one of the endpoints that a stranger tries", 15 * time.Minute, func(f *fleet) func(time.Duration) {
			clients, stranger := f.manyRoutes(10, 0.4), f.manyRoutes(10, 0)
			failAll(stranger, f.share(1, tokenMissing))()
			return func(age time.Duration) {
				if age == 10*time.Minute {
					clients[0].rate = 0.05
					for _, r := range stranger {
						r.rate = 0.6
					}
				}
			}
		}},
		{"a job every five minutes", 20 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 6)
			job := f.route("/job", 0)
			return func(age time.Duration) {
				job.rate = 0
				if age%(5*time.Minute) > 4*time.Minute {
					job.rate = 0.4
				}
			}
		}},
		{"a stall and a burst of errors", 5 * time.Minute, func(f *fleet) func(time.Duration) {
			r := f.route("/a", 10)
			return func(age time.Duration) {
				r.latency, r.fail = 20*time.Millisecond, nil
				if age > time.Minute && age <= time.Minute+3*time.Second {
					r.latency = 2 * time.Second
				} else if age == 3*time.Minute && len(f.nodes) == 1 {
					r.fail = f.share(1, noConnection)
				}
			}
		}},
		{"hits and misses of a cache", 30 * time.Minute, func(f *fleet) func(time.Duration) {
			for _, rate := range []float64{0.03, 0.2, 1} {
				path := fmt.Sprint("/at/", rate)
				f.route(path, 0.6*rate)
				f.route(path, 0.4*rate).latency = 400 * time.Millisecond
			}
			return nil
		}},
		{"telemetry is missing", 5 * time.Minute, func(f *fleet) func(time.Duration) {
			f.route("/a", 10)
			return func(age time.Duration) {
				for _, n := range f.nodes {
					n.silent = age > time.Minute && age < 3*time.Minute
				}
			}
		}},
	} {
		simulate(t, tt.name, func(f *fleet) {
			each := tt.setUp(f)
			for range tt.length / time.Second {
				if each != nil {
					each(f.now.Sub(f.start))
				}
				f.hold(0, time.Second)
			}
		})
	}
}

// An office works for an hour a day, after hours in which only a probe calls.
func TestMorningIsJudgedByEarlierDays(t *testing.T) {
	for name, change := range map[string]func(*fleet, *route){
		"a stop":       func(f *fleet, r *route) { f.hold(0, 10*time.Minute); r.rate = 0 },
		"rotated keys": func(f *fleet, r *route) { r.fail = f.share(1, unknownKey) },
		"403":          func(f *fleet, r *route) { r.fail = f.share(1, status(403)) },
	} {
		f := newFleet(t, 1, 1)
		r := f.route("/a", 0)
		f.route("/probe", 0.02)
		f.run(2 * time.Hour)
		for range 2 {
			r.rate = 10
			f.run(time.Hour)
			r.rate = 0
			f.run(time.Hour)
			f.skip(19 * time.Hour)
			f.run(3 * time.Hour)
		}
		f.hold(0, time.Second)
		r.rate = 10
		change(f, r)
		if f.worst(time.Minute) != api.Critical {
			t.Errorf("%s: got %q; want a page", name, f.lines())
		}
	}
}
