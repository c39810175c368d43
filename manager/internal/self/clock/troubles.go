package clock

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/intake"
)

const (
	// notableDoubt is the doubt that needs attention. A shorter stop is common, and only delays expiry by as much.
	notableDoubt = 20 * time.Hour
	// sameOffset is how far the offsets of gateways may differ if they all show the manager's own.
	sameOffset = 30 * time.Second
	// maxNamed bounds the gateways that get a line of their own.
	maxNamed = 3
)

func (a API) attention(nodes []api.Node) []api.Trouble {
	return troubles(a.Date.Doubt(), a.Gateways(), nodes)
}

// troubles returns a line for each wrong clock.
func troubles(doubt time.Duration, clocks []intake.Clock, nodes []api.Node) (all []api.Trouble) {
	own := api.Trouble{Key: "clock/manager", Severity: api.Warning, Subject: "The manager's clock", Link: "/nodes"}
	offset, witnesses := commonOffset(clocks)
	// Two gateways outvote the manager, and so does one if the manager has seen its own clock jump.
	isOutvoted := offset != 0 && 2*witnesses > len(clocks) && (witnesses > 1 || doubt != 0)
	switch {
	case isOutvoted:
		own.Text = fmt.Sprintf("is %s that of %s, so their traffic is shown at wrong times; synchronize it", describe(-offset), words.Plural(witnesses, "gateway"))
		clocks = slices.DeleteFunc(clocks, func(c intake.Clock) bool { return c.Behind == 0 || (c.Behind-offset).Abs() <= sameOffset })
	case doubt >= notableDoubt:
		own.Text = fmt.Sprintf("has moved on by %s while the manager was not running, so the expiry of old data waits; if the date is right, run `binnacle clock confirm`", length(doubt))
	case doubt < 0:
		own.Text = fmt.Sprintf("was set back by %s; if the date is right now, run `binnacle clock confirm`", length(doubt))
	}
	if own.Text != "" {
		all = append(all, own)
	}

	clocks = slices.DeleteFunc(clocks, func(c intake.Clock) bool { return c.Behind == 0 })
	slices.SortFunc(clocks, func(a, b intake.Clock) int {
		return cmp.Or(cmp.Compare(b.Behind.Abs(), a.Behind.Abs()), cmp.Compare(a.Node, b.Node))
	})
	for _, c := range clocks[:min(len(clocks), maxNamed)] {
		all = append(all, troubleOf(c, nodes))
	}
	if more := len(clocks) - maxNamed; more > 0 {
		all = append(all, api.Trouble{
			Key: "clock/others", Severity: api.Warning, Subject: words.Plural(more, "other gateway"), Link: "/nodes",
			Text: words.Agree(more, "has a wrong clock", "have wrong clocks") + " too",
		})
	}
	return all
}

func troubleOf(c intake.Clock, nodes []api.Node) api.Trouble {
	t := api.Trouble{Key: "clock/gateway/" + string(c.Node), Severity: api.Warning, Subject: string(c.Node), Link: "/nodes/" + url.PathEscape(string(c.Node))}
	if i := slices.IndexFunc(nodes, func(n api.Node) bool { return n.ID == c.Node }); i >= 0 {
		t.Subject = cmp.Or(nodes[i].Name, t.Subject)
	}
	t.Text = fmt.Sprintf("has a clock that is %s the manager's", describe(c.Behind))
	if c.Behind > 0 && !c.Managed {
		t.Text += ", or its exports take that long"
	}
	t.Text += "; the manager corrects the times of its metrics, but not of its spans: synchronize the clock"
	return t
}

// commonOffset returns the median offset of the gateways, and how many have about that offset.
func commonOffset(clocks []intake.Clock) (offset time.Duration, witnesses int) {
	if len(clocks) == 0 {
		return 0, 0
	}
	slices.SortFunc(clocks, func(a, b intake.Clock) int { return cmp.Compare(a.Behind, b.Behind) })
	offset = clocks[len(clocks)/2].Behind
	for _, c := range clocks {
		if c.Behind != 0 && (c.Behind-offset).Abs() <= sameOffset {
			witnesses++
		}
	}
	return offset, witnesses
}

// describe says how a clock differs from another, as in "2 minutes behind".
func describe(behind time.Duration) string {
	if behind > 0 {
		return length(behind) + " behind"
	}
	return length(behind) + " ahead of"
}

// length returns the size of d in the largest unit of which it has two.
func length(d time.Duration) string {
	for _, u := range []struct {
		name string
		size time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}} {
		if d.Abs() >= 2*u.size {
			return words.Plural(int(d.Abs().Round(u.size)/u.size), u.name)
		}
	}
	return words.Plural(int(d.Abs()/time.Second), "second")
}
