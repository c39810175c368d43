// Package limits finds the limits on series, streams and disk that a manager is near to, and words
// them for the summary: who uses the limit, what happens at it, and what to do. The stores enforce them.
package limits

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

const (
	// warnPercent is the share of a limit from which it needs attention.
	warnPercent = 80
	// validFor is how long a look is used again, because it reads folders and a sender's series.
	validFor = 5 * time.Second
)

// Watch looks at one manager's stores. It is safe for concurrent use, and must not be copied.
type Watch struct {
	Metrics  *metrics.Store
	Activity *activity.Aggregator
	// MaxSeries is the limit of Metrics.
	MaxSeries int
	// Heap returns the bytes in use, and those from which Metrics refuses new series, or 0.
	Heap func() (live, most int64)
	// Dir is the data directory. MetricsBytes and TracesBytes limit two of its folders, unless they are 0.
	Dir                       string
	MetricsBytes, TracesBytes int64
	// Stat describes the disk of a folder.
	Stat func(dir string) (diskspace.Disk, error)
	// Name returns the name of an enrolled node, or "".
	Name func(binnacle.NodeID) string

	mu     sync.Mutex // guards what follows
	looked time.Time
	found  []api.Trouble
	// folders has the bytes in each folder of Dir, as of measured.
	folders  map[string]int64
	measured time.Time
}

// Troubles returns a line for each limit that is near or reached.
func (w *Watch) Troubles() []api.Trouble {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.looked) >= validFor {
		w.found, w.looked = nil, time.Now()
		senders := w.Metrics.Senders()
		for _, l := range slices.Concat(w.seriesLimits(senders), w.streamLimits(senders), w.nameLimits(), w.diskLimits(senders)) {
			if near(l.used, l.max) {
				w.found = append(w.found, l.trouble())
			}
		}
	}
	return slices.Clone(w.found)
}

func near[N int | int64](used, limit N) bool {
	return limit > 0 && 100*float64(used) >= warnPercent*float64(limit)
}

// limit is the use of one limit, with the words for it.
type limit struct {
	key, subject, link string
	used, max          int64
	// name follows "its limit of" and the number.
	name string
	// severity is that of the reached limit.
	severity api.Severity
	// effect is a clause that says what happens at the limit, and remedy is an imperative.
	effect, remedy string
	// user returns a clause that says who uses the limit, or "". It may be slow.
	user func() string
}

func (l limit) trouble() api.Trouble {
	t := api.Trouble{Key: "limit/" + l.key, Severity: api.Warning, Subject: l.subject, Link: cmp.Or(l.link, "/nodes")}
	t.Text = fmt.Sprintf("is at %d %% of its limit of %s, at which %s", 100*l.used/l.max, l.name, l.effect)
	if l.used >= l.max {
		t.Severity, t.Text = l.severity, fmt.Sprintf("has reached its limit of %s, so %s", l.name, l.effect)
	}
	if user := l.user(); user != "" {
		t.Text += ": " + user
	}
	t.Text += "; " + l.remedy
	return t
}

func (w *Watch) nameOf(instance string) string {
	return cmp.Or(w.Name(binnacle.NodeID(instance)), instance)
}

// largest returns a function that names the sender with the most of something, and explains its series.
func (w *Watch) largest(s metrics.Sender, n int, of string) func() string {
	return func() string {
		if n == 0 {
			return ""
		}
		text := fmt.Sprintf("%s has the most %s (%s)", w.nameOf(s.Instance), of, words.Exact(n))
		if why := w.Metrics.Explain(s); why != "" {
			text += ", " + why
		}
		return text
	}
}

// ofSender turns a limit of the manager into that of the sender that is nearest to it. others are near to theirs.
func (w *Watch) ofSender(l limit, s metrics.Sender, others int) limit {
	l.key, l.subject, l.link, l.severity = l.key+"_per_node", w.nameOf(s.Instance), "/nodes/"+url.PathEscape(s.Instance), api.Warning
	l.user = func() string { return w.Metrics.Explain(s) }
	if others > 0 {
		l.remedy = fmt.Sprintf("%s %s over %d %% too; %s", words.Plural(others, "other sender"), words.Agree(others, "is", "are"), warnPercent, l.remedy)
	}
	return l
}

func (w *Watch) seriesLimits(senders []metrics.Sender) []limit {
	all := limit{
		key: "series", subject: "The metrics store", used: int64(w.Metrics.SeriesInMemory()), max: int64(w.MaxSeries),
		name: words.Exact(w.MaxSeries) + " series", severity: api.Critical, effect: "new series are rejected",
		remedy: "give the manager more memory, or raise --metrics-max-series", user: w.mostSeries(senders),
	}
	shared := []limit{all}
	if live, most := w.Heap(); !near(all.used, all.max) || live >= most { // A second warning would add nothing.
		heap := all
		heap.key, heap.subject, heap.remedy = "series_memory", "The manager's heap", "give the manager more memory"
		heap.used, heap.max, heap.name = live, most, gigabytes(most)
		shared = append(shared, heap)
	}
	crowded := slices.DeleteFunc(slices.Clone(senders), func(s metrics.Sender) bool { return !near(s.Series, s.Limit) })
	if len(crowded) == 0 {
		return shared
	}
	s := slices.MaxFunc(crowded, func(a, b metrics.Sender) int { return cmp.Compare(a.Series*b.Limit, b.Series*a.Limit) })
	one := all
	one.used, one.max, one.name = int64(s.Series), int64(s.Limit), words.Exact(s.Limit)+" series"
	one.remedy = "send fewer attributes, or raise --metrics-max-series-per-node"
	if !s.Managed {
		one.remedy += " and --metrics-max-series"
	}
	return append(shared, w.ofSender(one, s, len(crowded)-1))
}

func (w *Watch) mostSeries(senders []metrics.Sender) func() string {
	if len(senders) == 0 {
		return func() string { return "" }
	}
	return w.largest(senders[0], senders[0].Series, "series")
}

func (w *Watch) streamLimits(senders []metrics.Sender) []limit {
	u := w.Activity.StreamUsage()
	var s metrics.Sender
	most, crowded := 0, 0
	for id, n := range u.BySender {
		if n > most || n == most && string(id) < s.Instance {
			s.Instance, most = string(id), n
		}
		if near(n, u.MaxPerSender) {
			crowded++
		}
	}
	if i := slices.IndexFunc(senders, func(other metrics.Sender) bool { return other.Instance == s.Instance }); i >= 0 {
		s = senders[i]
	}
	all := limit{
		key: "streams", subject: "Live activity", used: int64(u.Streams), max: int64(u.Max), name: words.Exact(u.Max) + " streams",
		severity: api.Critical, effect: "the page and rollout gates miss requests", remedy: "split the cluster", user: w.largest(s, most, "streams"),
	}
	one := all
	one.used, one.max, one.name = int64(most), int64(u.MaxPerSender), words.Exact(u.MaxPerSender)+" streams"
	one.remedy = "send fewer attributes, or split its endpoints between groups"
	return []limit{all, w.ofSender(one, s, crowded-1)}
}

// nameLimits returns the limits of the store of traffic on the names that are in use. Older names make room by themselves.
func (w *Watch) nameLimits() []limit {
	attrSets, processes, most := w.Metrics.TrafficNames()
	sets := limit{
		key: "traffic_attributes", subject: "The store of traffic", used: int64(attrSets), max: int64(most), name: words.Exact(most) + " sets of attributes",
		severity: api.Warning, effect: "new backends and endpoints are counted together as " + tally.Others,
		remedy: "send fewer attributes, or raise --metrics-max-series", user: func() string { return "" },
	}
	running := sets
	running.key = "traffic_processes"
	running.used = int64(processes)
	running.name = words.Exact(most) + " running processes"
	running.severity = api.Critical
	running.effect = "the requests of new ones are not counted"
	running.remedy = "split the cluster, or raise --metrics-max-series"
	return []limit{sets, running}
}
