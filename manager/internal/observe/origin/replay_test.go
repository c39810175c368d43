package origin

import (
	"compress/gzip"
	"encoding/csv"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
)

// TestReplay scores the analysis on recorded faults. docs/contributing/drills.md describes the folder.
func TestReplay(t *testing.T) {
	dir := os.Getenv("TRACES")
	if dir == "" {
		t.Skip("TRACES names no folder of recorded traces")
	}
	const draws, size = 20, 20
	random := rand.New(rand.NewPCG(1, 1))
	draw := func(from []*Request, n int) []*Request {
		random.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
		return from[:min(len(from), n)]
	}
	analyze := func(requests []*Request, healthy endpoints) []api.IncidentOrigin {
		s := Sample{Harmed: draw(requests, size)}
		for _, name := range slices.Sorted(maps.Keys(healthy)) {
			s.Healthy = append(s.Healthy, draw(healthy[name], 25)...) // as many as a manager reads
		}
		return slices.DeleteFunc(OfDelay(s), func(o api.IncidentOrigin) bool { return o.Doubt != "" })
	}
	systems := map[string]endpoints{}
	var all, right, wrong, second int
	for _, label := range readCSV(t, filepath.Join(dir, "labels.csv")) {
		name, service, kind := label[0], label[1], label[2]
		system := name[:strings.LastIndex(name, "-")]
		if systems[system] == nil {
			systems[system] = readRecorded(t, dir, system+"-healthy")
		}
		slowed := readRecorded(t, dir, name).slowed(systems[system])
		if len(slowed) == 0 || !strings.Contains(kind, "cpu") && !strings.Contains(kind, "delay") {
			continue
		}
		answers := map[string]int{}
		for range draws {
			var names []string
			for _, o := range analyze(slowed, systems[system]) {
				names = append(names, o.Service)
			}
			answers[strings.Join(names, "+")]++
			all++
			if len(names) > 0 && names[0] == service {
				right, second = right+1, second+min(1, len(names)-1)
			} else if len(names) > 0 {
				wrong++
			}
		}
		if answers[service] < draws {
			t.Logf("%s, %s of %s, %d traces: %v", name, kind, service, len(slowed), answers)
		}
	}
	t.Logf("%d visible faults, %d draws: %d right (%d of them name a second service), %d wrong, %d without an origin", all/draws, all, right, second, wrong, all-right-wrong)
	if all == 0 || 10*right < 9*all {
		t.Error("want 90 % right")
	}
	var calm int
	for _, system := range slices.Sorted(maps.Keys(systems)) {
		for _, name := range []string{system + "-healthy", system + "-before"} {
			recorded := readRecorded(t, dir, name)
			for _, endpoint := range slices.Sorted(maps.Keys(recorded)) {
				for range draws {
					calm++
					if got := analyze(recorded[endpoint], systems[system]); len(got) > 0 {
						t.Errorf("%s, %.60s: %s", name, endpoint, api.OriginSentence(got))
					}
				}
			}
		}
	}
	t.Logf("%d draws from healthy minutes", calm)
}

type endpoints map[string][]*Request

// slowed returns the requests to the endpoints whose median has doubled and grown by 100 ms.
func (e endpoints) slowed(healthy endpoints) (requests []*Request) {
	took := func(r *Request) time.Duration { return r.root.duration() }
	for _, name := range slices.Sorted(maps.Keys(e)) {
		if usual := spreadOf(healthy[name], took).median; usual > 0 && len(e[name]) >= 5 && spreadOf(e[name], took).median >= max(2*usual, usual+100*time.Millisecond) {
			requests = append(requests, e[name]...)
		}
	}
	return requests
}

func readCSV(t *testing.T, path string) [][]string {
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var r io.Reader = f
	if strings.HasSuffix(path, ".gz") {
		if r, err = gzip.NewReader(f); err != nil {
			t.Fatal(err)
		}
	}
	rows, err := csv.NewReader(r).ReadAll()
	if err != nil || len(rows) == 0 {
		t.Fatalf("%s has %d rows: %v", path, len(rows), err)
	}
	return rows[1:]
}

// readRecorded puts a gateway before each trace of a file. The files have no routes, so the operations
// that the first service calls stand for the endpoint.
func readRecorded(t *testing.T, dir, name string) endpoints {
	number := func(text string) int {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	traces, all := map[string][][]string{}, endpoints{}
	for _, row := range readCSV(t, filepath.Join(dir, name+".csv.gz")) {
		traces[row[0]] = append(traces[row[0]], row)
	}
	for _, id := range slices.Sorted(maps.Keys(traces)) {
		td := ptrace.NewTraces()
		for _, row := range traces[id] {
			start := time.Hour + time.Duration(number(row[5]))*time.Microsecond
			at := interval{start, start + time.Duration(number(row[6]))*time.Microsecond}
			if row[2] == "0" {
				addSpan(td, api.ServicePart{Service: "binnacle-gateway"}, 1, 0, at)
			}
			addSpan(td, api.ServicePart{Service: row[3]}, number(row[1])+1, number(row[2])+1, at).SetName(row[4])
		}
		r, called := Read(td, api.KeptRequest{SpanID: spanID(1).String()}, plainName), map[string]bool{}
		if r == nil {
			continue
		}
		for _, c := range r.root.calls[0].callee.calls {
			called[c.callee.operation] = true
		}
		r.endpoint = strings.Join(slices.Sorted(maps.Keys(called)), " ")
		all[r.endpoint] = append(all[r.endpoint], r)
	}
	return all
}

func spanID(n int) pcommon.SpanID { return pcommon.SpanID{byte(n >> 16), byte(n >> 8), byte(n)} }

func addSpan(td ptrace.Traces, from api.ServicePart, id, parent int, at interval) ptrace.Span {
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", from.Service)
	rs.Resource().Attributes().PutStr("service.version", from.Version)
	rs.Resource().Attributes().PutStr("service.instance.id", from.Instance)
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetSpanID(spanID(id))
	s.SetParentSpanID(spanID(parent))
	s.SetStartTimestamp(pcommon.Timestamp(at.start))
	s.SetEndTimestamp(pcommon.Timestamp(at.end))
	return s
}
