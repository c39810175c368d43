package incident

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/detector"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// habitAfter is long enough for traffic to be missed.
const habitAfter = 62 * time.Minute

func TestOnlyHabitualTrafficIsMissedCritically(t *testing.T) {
	for name, tt := range map[string]struct {
		before func(*fleet)
		want   api.Severity
	}{
		"a trial":      {func(f *fleet) { f.run(50 * time.Minute) }, api.Warning},
		"for an hour":  {func(f *fleet) { f.run(habitAfter) }, api.Critical},
		"with restart": {func(f *fleet) { f.run(habitAfter / 2); f.restart(); f.run(habitAfter / 2) }, api.Critical},
		"at this hour yesterday": {func(f *fleet) {
			f.run(2 * time.Hour)
			f.stop()
			f.skip(harm.Day - 75*time.Minute)
			f.restart()
			f.run(12 * time.Minute)
		}, api.Critical},
	} {
		scene(t, name, func(f *fleet) {
			r := f.route("/a", 10)
			tt.before(f)
			r.rate = 0
			if got := f.worst(3 * time.Minute); got != tt.want {
				f.t.Errorf("got %s, %q; want %s", got, f.lines(), tt.want)
			}
		})
	}
}

func TestLostTrafficStaysOpenForADay(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		r := f.route("/a", 3)
		f.hold(0, habitAfter)
		r.rate = 0
		f.await(1, time.Minute)
		f.hold(1, 70*time.Minute)
		f.now = f.now.Add(detector.AcceptAfter - 80*time.Minute)
		f.hold(1, 5*time.Minute)
		f.await(0, 10*time.Minute)
		f.hold(0, 5*time.Minute)
		if in := f.only(1); in.Ending != harm.EndingDay || in.Severity != api.Critical {
			f.t.Errorf("got %s, %q; want a critical incident that has not recovered", in.Severity, in.Ending)
		}
	})
}

func TestLossOfNineTenths(t *testing.T) {
	for name, tt := range map[string]struct {
		before, after float64
		want          api.Severity
		sentence      string
	}{
		"busy":           {10, 1, api.Critical, `^(shop: about|About) (85|90|95) % of requests`},
		"thin":           {2, 0.2, api.Warning, `^(shop: about|About) (85|90|95) % of requests`},
		"three quarters": {10, 2.5, api.Warning, `^(shop: about|About) (70|75|80) % of requests`},
	} {
		scene(t, name, func(f *fleet) {
			r := f.route("/a", tt.before)
			f.hold(0, habitAfter)
			r.rate = tt.after
			f.await(1, 2*time.Minute)
			if got := f.worst(3 * time.Minute); got != tt.want {
				f.t.Errorf("got %s; want %s", got, tt.want)
			}
			f.hold(1, 20*time.Minute)
			f.want(f.lines()[0], tt.sentence)
			r.rate = tt.before
			f.await(0, 2*time.Minute)
			if in := f.only(1); in.Ending != "" {
				f.t.Errorf("got %q; want a recovery", in.Ending)
			}
		})
	}
}

func TestOpenLossHidesNoOutage(t *testing.T) {
	scene(t, "seed", func(f *fleet) {
		retired, rest := f.route("/a", 10), f.route("/b", 6)
		f.hold(0, habitAfter)
		retired.rate = 0
		f.await(1, time.Minute)
		if got := f.worst(30 * time.Minute); got != api.Warning {
			f.t.Fatalf("got %q; want a warning", f.lines())
		}
		rest.rate = 0
		if f.worst(2*time.Minute) != api.Critical {
			f.t.Errorf("got %q; want a critical incident", f.lines())
		}
	})
}

// workingDays plays two days with traffic from 11:00 to 13:00, and returns at 10:00 of the third.
func workingDays(t *testing.T) (*fleet, *route) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 0)
	f.route("/probe", 0.02)
	for range 2 {
		f.run(time.Hour)
		r.rate = 1
		f.run(2 * time.Hour)
		r.rate = 0
		f.run(70 * time.Minute)
		f.skip(harm.Day - 250*time.Minute)
	}
	return f, r
}

func TestTrafficThatNeverBegins(t *testing.T) {
	f, r := workingDays(t)
	f.hold(0, 85*time.Minute)
	f.want(f.await(1, 15*time.Minute)[0], `requests .*since 11:0\d.* about (0\.9\d*|1|1\.1) per second at this time on earlier days`)
	f.restart()
	if got := f.worst(30 * time.Minute); got != api.Warning || len(f.lines()) != 1 {
		t.Errorf("got %s, %q; want one warning", got, f.lines())
	}
	r.rate = 1
	f.await(0, 2*time.Minute)
	if got := f.history()[0].Ending; got != "" {
		t.Errorf("got %q; want a recovery", got)
	}
}

func TestLossEndsWhenEarlierDaysHadNoTrafficEither(t *testing.T) {
	f, r := workingDays(t)
	f.hold(0, 80*time.Minute) // it begins late, which is no incident
	r.rate = 1
	f.hold(0, 20*time.Minute)
	r.rate = 0
	f.await(1, 2*time.Minute)
	f.hold(1, 75*time.Minute)
	f.await(0, 10*time.Minute)
	if got := f.history()[0].Ending; got != harm.EndingUsual {
		t.Errorf("got %q; want %q", got, harm.EndingUsual)
	}
}

func TestDailyPeakMayMove(t *testing.T) {
	f := newFleet(t, 1, 1)
	r := f.route("/a", 1)
	for i, later := range []time.Duration{time.Hour, time.Hour, 6 * time.Hour, 0} {
		r.latency = 20 * time.Millisecond
		f.run(15 * time.Minute)
		r.latency = time.Second
		isUsual := i == 2
		if got := f.worst(15 * time.Minute); (got == "") != isUsual {
			t.Errorf("day %d: got %q, %s", i+1, got, strings.Join(f.lines(), "\n"))
		}
		r.latency = 20 * time.Millisecond
		f.run(2 * time.Minute)
		f.skip(harm.Day + later - 32*time.Minute)
	}
}
