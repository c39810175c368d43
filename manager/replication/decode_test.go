package replication

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/storage/diskqueue"
)

var testEntry = entry{kindTraces, binnacle.Origin{Managed: true, Cluster: "c", Node: "n", Group: "g", Revision: 7, Peer: netip.MustParseAddr("2001:db8::1")}, []byte("body")}

func encodeEntries(entries ...entry) (b []byte) {
	for _, e := range entries {
		b, _ = appendEntry(b, e.kind, e.origin, func(b []byte) ([]byte, error) { return append(b, e.body...), nil })
	}
	return b
}

// testPage has one frame, three seconds old.
func testPage() []byte {
	frame := encodeFrame(newPacker(), 2, 1, time.Unix(97, 0), encodeEntries(testEntry))
	return appendToPage(beginPage(time.Unix(100, 0), 2), frame, diskqueue.Position{Segment: 1, Offset: 50})
}

func TestPageFromAnotherClock(t *testing.T) {
	p, err := decodePage(testPage(), time.Unix(160, 0))
	if err != nil {
		t.Fatal(err)
	}
	if got := p.localTime(p.frames[0]).Unix(); got != 157 {
		t.Errorf("got the time %d; want 157", got)
	}
	rd := reader{unpacker: newUnpacker()}
	if got, err := rd.unpack(p.frames[0].frame); err != nil || !reflect.DeepEqual(got, []entry{testEntry}) {
		t.Errorf("got %v, %v; want %v", got, err, testEntry)
	}
}

func FuzzPageAndEntries(f *testing.F) {
	for _, whole := range [][]byte{testPage(), encodeEntries(testEntry)} {
		for cut := len(whole); cut >= 0; cut -= 11 {
			f.Add(whole[:cut])
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = decodePage(b, time.Time{})
		entries, err := decodeEntries(b)
		if err != nil {
			return
		}
		if again, err := decodeEntries(encodeEntries(entries...)); err != nil || !reflect.DeepEqual(again, entries) {
			t.Fatalf("round trip of %x: got %v, %v; want %v", b, again, err, entries)
		}
	})
}

func TestTimeOfQuery(t *testing.T) {
	f := func(s Signal, target, expr string, wantFrom, wantTo int64) {
		t.Helper()
		from, to := timeOfQuery(s, httptest.NewRequest(http.MethodPost, target, nil), []byte("query="+url.QueryEscape(expr)), time.Unix(9000, 0))
		if gotTo := to.Add(-deliveryTime).Unix(); from.Unix() != wantFrom || gotTo != wantTo {
			t.Errorf("%s %s: got %d to %d; want %d to %d", target, expr, from.Unix(), gotTo, wantFrom, wantTo)
		}
	}
	f(Metrics, "/query", "up", 8700, 9000)
	f(Metrics, "/query?time=1970-01-01T01:00:00Z", "rate(a[10s] offset 100s)", 3490, 3500)
	f(Metrics, "/query", "a[10s] @ 500", 490, 500)
	f(Metrics, "/query_range?start=2000&end=3000.5", "max_over_time(rate(a[10s])[100s:])", 1890, 3000)
	f(Metrics, "/label/job/values?end=NaN", "", 0, 9000)
	f(Traces, "/api/traces?start=5000000&end=7000000", "", 5, 7)
	f(Traces, "/api/v3/traces?query.start_time_min=1970-01-01T01:00:00Z", "", 3600, 9000)
	f(Traces, "/api/traces/0af7?start=5000000&end=7000000", "", 0, 9000)
	if _, to := timeOfQuery(Metrics, httptest.NewRequest(http.MethodGet, "/alerts", nil), nil, time.Now()); !to.IsZero() {
		t.Errorf("alerts: got a time up to %v; want none", to)
	}
}

func TestRangesStayBounded(t *testing.T) {
	var rs timerange.Spans
	for i := range int64(3 * maxHoles) {
		rs = withHole(rs, time.Unix(10*i+1, 0), time.Unix(10*i+3, 0))
		rs = withHole(rs, time.Unix(10*i, 0), time.Unix(10*i+2, 0))
	}
	if len(rs) != maxHoles || rs[0].Since.Unix() != 0 || rs[1:].Length() != (maxHoles-1)*3*time.Second {
		t.Errorf("got %v; want %d ranges from 0 on, all but the first of 3 s", rs, maxHoles)
	}
}
