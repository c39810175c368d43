package usage

import (
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

var orders = &Endpoint{Method: "GET", Route: "/orders", Revision: 3}

func TestAddDoesNotAllocate(t *testing.T) {
	c, r := NewCounter(), Request{Consumer: "acme", Endpoint: orders, Status: 200, End: time.Now()}
	names := make([]string, 1000)
	for i := range names {
		names[i] = strconv.Itoa(i)
	}
	add := func() {
		for _, r.Consumer = range names {
			c.Add(r)
		}
	}
	for range 2 { // Each table grows once.
		add()
		c.Take()
	}
	if n := testing.AllocsPerRun(1, func() { add(); clear(c.cells) }); n > 0 {
		t.Errorf("%v allocations for %d requests; want none", n, len(names))
	}
}

// TestACounterThatIsNotEmptiedIsBounded also shows that a request counts in its own step.
func TestACounterThatIsNotEmptiedIsBounded(t *testing.T) {
	c, start := NewCounter(), time.Now().Add(-time.Hour).Truncate(Step)
	const subjects = 1_000_000
	c.Add(Request{Consumer: strings.Repeat("x", MaxName+1), Endpoint: orders, End: start.Add(-1)})
	for i := range subjects {
		c.Add(Request{Consumer: strconv.Itoa(i), Endpoint: orders, End: start})
	}
	if len(c.cells) > maxCells+1 || len(c.Full()) == 0 {
		t.Errorf("%d cells, full: %v; want at most %d, and full", len(c.cells), len(c.Full()) > 0, maxCells+1)
	}
	bySteps := map[time.Duration]uint64{}
	for i, b := range c.Take() {
		var r Report
		if err := r.Decode(b); err != nil || r.Sequence != uint64(i+1) {
			t.Fatalf("report %d has sequence %d, %v", i+1, r.Sequence, err)
		}
		for _, row := range r.Rows {
			bySteps[r.Time.Truncate(Step).Sub(start)] += row.Requests()
		}
	}
	if want := map[time.Duration]uint64{-Step: 1, 0: subjects}; !reflect.DeepEqual(bySteps, want) {
		t.Errorf("requests by step: got %v; want %v", bySteps, want)
	}
}

func FuzzDecode(f *testing.F) {
	c := NewCounter()
	c.Add(Request{Consumer: "acme", Endpoint: orders, Status: 500, Reason: reason.BackendStatus, End: time.Now(), Took: time.Second})
	f.Add(c.Take()[0])
	c = NewObjectiveCounter()
	c.Declare([]*Endpoint{{Objective: Objective{99.9, time.Second, MaxWindow}}})
	f.Add(c.Take()[0])
	c.Open()
	for _, report := range c.Close() {
		f.Add(report)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var r, again Report
		if r.Decode(b) != nil {
			return
		}
		if err := again.Decode(r.Append(nil)); err != nil || !reflect.DeepEqual(r, again) {
			t.Fatalf("round trip of %+v: got %+v, %v", r, again, err)
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	c, r := NewCounter(), Request{Endpoint: orders, Status: 200, End: time.Now(), Took: time.Millisecond}
	names := make([]string, 10_000)
	for i := range names {
		names[i] = "customer-" + strconv.Itoa(i)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		r.Consumer = names[i%len(names)]
		c.Add(r)
	}
}
