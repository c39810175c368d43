// Package changes remembers how far back in time the writes to a store have reached. The store of
// traffic and the TSDB each have a Log, from which the cache of PromQL answers learns which steps to
// compute again.
package changes

import (
	"math"
	"slices"
	"sort"
	"sync"
)

// None is the time that Log.Since returns if nothing has changed, and All the time that stands for all history.
const None, All int64 = math.MaxInt64, math.MinInt64

// maxEntries bounds a Log. It is more than an hour of entries that are a second apart.
const maxEntries = 4096

// A Version counts the changes of a Log.
type Version uint64

// A Log lists changes by the oldest time that each has touched. Its zero value is empty. It is safe
// for concurrent use.
type Log struct {
	mu      sync.Mutex
	version Version
	// Both fields rise along entries, because a change hides the earlier ones that reached less far back.
	entries []entry
}

type entry struct {
	version Version
	oldest  int64
}

// Add records a change to the data from oldest on, in Unix ms. Call it once readers can see the change.
func (l *Log) Add(oldest int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.version++
	kept := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].oldest >= oldest })
	l.entries = append(l.entries[:kept], entry{l.version, oldest})
	if len(l.entries) > maxEntries {
		// The older half becomes one entry, which overstates how far its later changes have reached.
		const last = maxEntries / 2
		l.entries[0].version = l.entries[last].version
		l.entries = slices.Delete(l.entries, 1, last+1)
	}
}

// Version returns the present version.
func (l *Log) Version() Version {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.version
}

// Since returns a time before which no data has changed after version v, or None.
func (l *Log) Since(v Version) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := sort.Search(len(l.entries), func(i int) bool { return l.entries[i].version > v })
	if i == len(l.entries) {
		return None
	}
	return l.entries[i].oldest
}
