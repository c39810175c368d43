package notify

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	namefilter "github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// A Voice says how a manager speaks that was restored from a backup. The zero value is that of any other.
type Voice struct {
	// IsSilent lets only test messages pass, and the alerts of the groups in Heard.
	IsSilent bool
	// Since is when that silence ended, and Heard has the groups for which it ended earlier. What was over by then is
	// no news.
	Since time.Time
	Heard map[binnacle.Group]time.Time
	// Mark is part of the key of each page that it opens. The original has the same cluster, and gives the same ids to
	// other incidents.
	Mark string
}

// since returns from when on the messages of a conversation are sent. It reports false if they are not yet.
func (v Voice) since(e *entry) (since time.Time, isHeard bool) {
	groups := e.groups()
	isAwaited := func(g binnacle.Group) bool { return v.Heard[g].IsZero() }
	if groups == nil || slices.ContainsFunc(groups, isAwaited) {
		return v.Since, !v.IsSilent
	}
	for _, g := range groups {
		since = timerange.Later(since, v.Heard[g])
	}
	return since, true
}

// groupSet returns the groups that a receiver hears of in an incident which several share. A silent manager tells it
// only of those that it has heard.
func (r *receiver) groupSet() namefilter.Groups {
	set := r.filter().groupSet()
	v := r.opts.voice()
	heard := slices.DeleteFunc(slices.Collect(maps.Keys(v.Heard)), func(g binnacle.Group) bool { return !set.Has(g) })
	if v.IsSilent && len(heard) > 0 {
		return namefilter.Groups{Only: heard}
	}
	return set
}

// WithState adds to some alerts that of the receivers, and whether the manager is silent.
func (n *Notifier) WithState(all api.Alerts) api.Alerts {
	all.Receivers = n.Receivers()
	if v := n.opts.voice(); v.IsSilent {
		all.Silent, all.Heard = true, slices.Sorted(maps.Keys(v.Heard))
	}
	return all
}

func (o *Options) voice() Voice {
	if o.Voice == nil {
		return Voice{}
	}
	return o.Voice()
}

// markSeparator precedes a mark in a key.
const markSeparator = "@"

func withMark(key, mark string) string {
	if mark == "" || strings.HasSuffix(key, markSeparator+mark) {
		return key
	}
	return key + markSeparator + mark
}

// isInherited reports whether a conversation was open in the backup from which the manager was restored.
func (e entry) isInherited() bool {
	return e.open() && e.DedupKey != "" && e.DedupKey != withMark(e.DedupKey, e.mark)
}

// hasReusedKey reports whether the original may have opened the page of an inherited conversation anew. A key without
// the id of an incident is the same each time that its alert fires.
func (e entry) hasReusedKey() bool {
	key, _, _ := strings.Cut(e.DedupKey[strings.LastIndex(e.DedupKey, "/")+1:], markSeparator)
	return e.isInherited() && key == keyOf(e.Alert, formatPagerDuty)
}

// abandon leaves the page of a conversation to people, once the rules have found or missed its alert. One that still
// fires then gets a new page.
func (e *entry) abandon() {
	if e.resolved() || !e.isHeld() {
		e.told = told{Sent: e.Sent.Add(1), Closed: true}
	}
}

// pageMarks returns told.PageMarks after a notice.
func (n notice) pageMarks() map[int]string {
	if n.step == stepStart {
		return nil
	}
	if n.page() <= n.Pages || !n.isInherited() {
		return n.PageMarks
	}
	marks := map[int]string{}
	maps.Copy(marks, n.PageMarks)
	marks[n.page()] = n.mark
	return marks
}

// pageKey returns the name under which PagerDuty knows the page of a notice.
func (n notice) pageKey() string {
	if n.page() == 0 {
		return n.dedupKey()
	}
	return withMark(n.dedupKey()+"/"+strconv.Itoa(n.page()+1), n.pageMarks()[n.page()])
}
