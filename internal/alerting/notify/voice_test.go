package notify

import (
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestARestoredManagerMarksThePagesThatItOpens(t *testing.T) {
	e := entry{Alert: api.Alert{Labels: map[string]string{"alertname": "A", "cluster": "c"}}, Incident: api.Incident{ID: "7"}, hasPages: true}
	send := func(mark string, s step, want string) {
		t.Helper()
		e.mark = mark
		n := notice{e, s}
		if got := n.pageKey(); got != want {
			t.Errorf("%s by %q: got the key %s; want %s", s, mark, got, want)
		}
		e.told = n.taken(time.Now())
	}
	send("", stepStart, "c/7")
	send("", stepPage, "c/7/2")
	send("x", stepPage, "c/7/3@x")
	send("y", stepPage, "c/7/4@y")
	for _, key := range []string{"c/7/4@y", "c/7/3@x", "c/7/2", "c/7"} {
		send("y", stepEnd, key)
	}
	send("y", stepStart, "c/7@y")
	send("y", stepPage, "c/7@y/2")
}

func TestARestoredManagerEndsNoPageWhoseKeyIsUsedAgain(t *testing.T) {
	f := func(id, opener, mark string, want bool) {
		t.Helper()
		e := entry{Alert: api.Alert{Labels: map[string]string{"alertname": "A", "cluster": "a/b"}}, Incident: api.Incident{ID: id}, mark: opener}
		e.told = notice{e, stepStart}.taken(time.Now())
		e.mark = mark
		if got := e.hasReusedKey(); got != want {
			t.Errorf("the key %s at the manager %q: got %t; want %t", e.DedupKey, mark, got, want)
		}
	}
	f("", "", "x", true)
	f("", "x", "y", true)
	f("", "x", "x", false)
	f("", "", "", false)
	f("7", "", "x", false)
}
