package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
)

// Losses says which history a store of traffic has lost.
type Losses struct {
	// Created is when it began. It has nothing from before.
	Created time.Time `json:"created,omitzero"`
	// Damaged is when it was last repaired, and DamagedSince is the earliest time of which a repair has lost counts.
	Damaged      time.Time `json:"damaged,omitzero"`
	DamagedSince time.Time `json:"damaged_since,omitzero"`
}

// after returns when the store has lost history that a copy has, or zero.
func (l Losses) after(t Traffic) time.Time {
	// Taken is in whole seconds, so it can precede a loss that the copy shares.
	isLater := func(at, known time.Time) bool { return at.After(t.Taken) && !at.Equal(known) }
	switch {
	case isLater(l.Damaged, t.Losses.Damaged) && l.DamagedSince.Before(t.Taken):
		return l.Damaged
	case isLater(l.Created, t.Losses.Created):
		return l.Created
	}
	return time.Time{}
}

// HasMoreThan reports whether the backup has history of traffic that was lost before another was taken.
func (i Info) HasMoreThan(later Info) bool { return !later.Traffic.Losses.after(i.Traffic).IsZero() }

// A Kept backup has the last copy of the traffic from before the store lost history.
type Kept struct {
	Info
	Lost time.Time
}

// beforeLosses returns those of some copies that precede a loss after a time. present is of the store itself.
func beforeLosses(copies []Info, present Losses, since time.Time) (kept []Kept) {
	for i, b := range copies {
		next := present
		if i+1 < len(copies) {
			next = copies[i+1].Traffic.Losses
		}
		if lost := next.after(b.Traffic); lost.After(since) {
			kept = append(kept, Kept{b, lost})
		}
	}
	return kept
}

// prune deletes all but the newest keep backups in dir. Only the newest two keep the usage of consumers and the
// traffic, which are large. Those in kept stay whole. If the oldest backups are of another cluster, so does the last
// of those, because a manager that has lost its data founds a new cluster beside them.
func prune(dir string, keep int, kept []Kept) error {
	const withCounts = 2

	list, err := List(dir)
	if err != nil {
		return err
	}
	last := slices.IndexFunc(list, func(b Info) bool { return b.Cluster != list[0].Cluster }) - 1
	if last >= 0 && list[last].Cluster != list[len(list)-1].Cluster {
		list = slices.Delete(list, last, last+1)
	}
	list = slices.DeleteFunc(list, func(b Info) bool {
		return slices.ContainsFunc(kept, func(k Kept) bool { return k.Path == b.Path })
	})
	var errs []error
	for _, b := range list[:max(0, len(list)-keep)] {
		errs = append(errs, os.RemoveAll(b.Path))
	}
	for _, b := range list[:max(0, len(list)-withCounts)] {
		errs = append(errs, os.RemoveAll(filepath.Join(b.Path, backupfile.UsageFolder)))
	}
	// The last copy of the traffic stays if newer backups could not get one.
	withTraffic := slices.DeleteFunc(list, func(b Info) bool { return !b.Has(backupfile.TrafficFolder) })
	for _, b := range withTraffic[:max(0, len(withTraffic)-withCounts)] {
		errs = append(errs, os.RemoveAll(filepath.Join(b.Path, backupfile.TrafficFolder)))
	}
	return errors.Join(errs...)
}
