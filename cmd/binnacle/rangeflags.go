package main

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// rangeFlags are --since and --until.
type rangeFlags struct{ since, until string }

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

// times returns the range as of now, in local time. A flag that is not set gives the zero time.
func (r *rangeFlags) times() (since, until time.Time, err error) {
	if since, until, err = timerange.Parse(r.since, r.until, time.Now()); err != nil {
		err = usageError{err}
	}
	return since, until, err
}
