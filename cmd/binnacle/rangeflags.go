package main

import (
	"cmp"
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// rangeFlags are --since and --until.
type rangeFlags struct {
	since, until string
	zone         *time.Location // nil stands for the local one
}

func (r *rangeFlags) location() *time.Location { return cmp.Or(r.zone, time.Local) }

// register declares both flags. otherwise says what the command covers without --since, such
// as "1h before --until"; it may be empty.
func (r *rangeFlags) register(f *pflag.FlagSet, otherwise string) {
	usage := "start at this `TIME`: " + timerange.Forms
	if otherwise != "" {
		usage += " (default " + otherwise + ")"
	}
	f.StringVar(&r.since, "since", "", usage)
	f.StringVar(&r.until, "until", "", "end at this `TIME`, in the same format as --since (default now)")
}

// given reports whether either flag is set.
func (r *rangeFlags) given() bool { return r.since != "" || r.until != "" }

// times returns the range as of now. A flag that is not set gives the zero time.
func (r *rangeFlags) times() (since, until time.Time, err error) {
	if since, until, err = timerange.Parse(r.since, r.until, time.Now().In(r.location())); err != nil {
		err = usageError{err}
	}
	return since, until, err
}

// exactTimes is times for a range that is known to be valid, without the ends that count back from now.
// "30d" asks for no exact start.
func (r *rangeFlags) exactTimes() (since, until time.Time) {
	exact := func(text string, t time.Time) time.Time {
		if _, relative := timerange.Duration(text); relative || text == "now" || text == "" {
			return time.Time{}
		}
		return t.In(r.location())
	}
	since, until, _ = r.times()
	return exact(r.since, since), exact(r.until, until)
}
