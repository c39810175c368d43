package fleet

import (
	"testing"
	"time"
)

func TestAgedHasEveryOutcomeOfItsPast(t *testing.T) {
	type stream struct {
		node     int
		endpoint *Endpoint
		Outcome
	}
	f := New(1, Small)
	want, requests := map[stream]bool{}, 0
	for r := range f.Requests() {
		if r.At >= time.Hour {
			break
		}
		want[stream{r.Node, r.Endpoint, r.Outcome()}], requests = true, requests+1
	}
	played, last := 0, time.Duration(0)
	for r := range f.Aged(time.Hour) {
		if r.At < last {
			t.Fatalf("a request at %v follows one at %v", r.At, last)
		}
		last, played = r.At, played+1
		if played > requests/10 {
			break
		}
		delete(want, stream{r.Node, r.Endpoint, r.Outcome()})
	}
	for s := range want {
		t.Errorf("a tenth of the requests lacks %+v", s)
	}
}
