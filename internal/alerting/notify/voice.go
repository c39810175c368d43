package notify

import (
	"maps"
	"strconv"
	"strings"
	"time"
)

// A Voice says how a manager speaks that was restored from a backup. The zero value is that of any other.
type Voice struct {
	// IsSilent lets only test messages pass.
	IsSilent bool
	// Since is when that silence ended. What was over by then is no news.
	Since time.Time
	// Mark is part of the key of each page that it opens. The original has the same cluster, and gives the same ids to
	// other incidents.
	Mark string
}

// IsSilent reports whether only test messages are sent.
func (n *Notifier) IsSilent() bool { return n.opts.voice().IsSilent }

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
