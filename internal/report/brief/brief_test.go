package brief

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestSentence(t *testing.T) {
	f := func(b api.Brief, want string) {
		t.Helper()
		if got := Text(Sentence(b), func(t time.Time) string { return t.Format("15:04") }); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	began := time.Date(2030, 1, 1, 10, 0, 10, 0, time.UTC)
	outage := Note(api.Brief{Headline: "all requests fail"}, "", "It is vital.")
	outage = With(outage, api.BriefChange, Words(" Revision 2 was rolled out."))
	outage = With(outage, api.BriefCause, Words("timeout"))
	outage = During(With(outage, api.BriefImpact, Words("9 failed requests")), began, time.Time{})
	f(outage, "All requests fail (since 10:00): timeout. Impact: 9 failed requests. It is vital. Revision 2 was rolled out.")

	slow := With(api.Brief{Service: "shop", Headline: "requests were slow"}, api.BriefCause, Words("timeout"))
	f(During(slow, began, began.Add(40*time.Second)), "shop: requests were slow (10:00): timeout.")
	slow = Note(During(slow, began, began.Add(time.Minute)), "It is vital")
	f(Mention(slow, "Also", outage, api.Brief{Headline: "b"}, api.Brief{Headline: "c"}),
		"shop: requests were slow (10:00 to 10:01): timeout. It is vital. Also: all requests fail (since 10:00). Also: b. Its page lists 1 further problem.")

	f(OfText("Disk full: host a."), "Disk full: host a.")
	long := strings.Repeat("x", 90)
	f(OfText("Disk full: "+long), "Disk full. "+long+".")
}

func TestLinesKeepTheirOrderAndTheirOriginal(t *testing.T) {
	original := Note(api.Brief{}, "first")
	changed := With(Note(original, "second"), api.BriefImpact, Words("9 failed requests"))
	if changed.Lines[0].Label != api.BriefImpact || plain(changed, api.BriefNote) != "first. second" {
		t.Errorf("got %+v; want the impact before both notes", changed)
	}
	if len(original.Lines) != 1 || plain(original, api.BriefNote) != "first" {
		t.Errorf("the original has become %+v", original)
	}
}
