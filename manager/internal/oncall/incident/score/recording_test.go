//go:build slow

package score

import (
	"cmp"
	"compress/gzip"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/testing/fleet"
	"github.com/binnacle-project/binnacle/internal/testing/tallytest"
)

// A recording is real traffic, with the anomalies that are known in it. bench/README.md has the format.
type recording struct {
	name    string
	entries []entry
	labels  []label
	length  time.Duration
}

// An entry stands for requests that begin at random within its span.
type entry struct {
	span
	endpoint            *fleet.Endpoint
	caller              *fleet.Caller
	node, status, count int
	ms, spread          float64
}

type label struct {
	span
	route, what string
}

// A line is one of a CSV file with a header.
type line struct {
	t              *testing.T
	path           string
	reader         *csv.Reader
	header, fields []string
}

func (l *line) fail(format string, a ...any) {
	number, _ := l.reader.FieldPos(0)
	l.t.Fatalf("%s:%d: %s", l.path, number, fmt.Sprintf(format, a...))
}

func (l *line) text(column string) string {
	i := slices.Index(l.header, column)
	if i < 0 {
		l.fail("the column %s is missing", column)
	}
	return l.fields[i]
}

func (l *line) number(column string) float64 {
	v, err := strconv.ParseFloat(l.text(column), 64)
	if err != nil || !(v >= 0 && v < 1e9) {
		l.fail("%s is %q; want a number from 0 to a billion", column, l.text(column))
	}
	return v
}

func (l *line) seconds(column string) time.Duration { return time.Duration(l.number(column) * 1e9) }

// readLines calls do for each line of a file, if that exists.
func readLines(t *testing.T, path string, do func(*line)) {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return
	} else if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var from io.Reader = file
	if strings.HasSuffix(path, ".gz") {
		if from, err = gzip.NewReader(file); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	l := &line{t: t, path: path, reader: csv.NewReader(from)}
	for l.header, err = l.reader.Read(); err == nil; {
		if l.fields, err = l.reader.Read(); err == nil {
			do(l)
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatalf("%s: %v", path, err)
	}
}

func readRecording(t *testing.T, path string) *recording {
	base := strings.TrimSuffix(path, ".csv.gz")
	r := &recording{name: filepath.Base(base)}
	endpoints, backends, callers := map[[2]string]*fleet.Endpoint{}, map[string]*fleet.Backend{}, map[string]*fleet.Caller{}
	nodes := map[string]int{}
	readLines(t, path, func(l *line) {
		host, consumer, node := l.text("backend"), l.text("consumer"), l.text("node")
		if backends[host] == nil {
			backends[host] = &fleet.Backend{Host: host + ":80"}
		}
		key := [2]string{l.text("endpoint"), host}
		if method, route, ok := strings.Cut(key[0], " "); ok && endpoints[key] == nil {
			endpoints[key] = &fleet.Endpoint{Method: method, Route: route, Backends: []*fleet.Backend{backends[host]}, Proxies: true, Protected: true}
		}
		if callers[consumer] == nil {
			callers[consumer] = &fleet.Caller{Name: consumer}
		}
		if node != "" && nodes[node] == 0 {
			nodes[node] = len(nodes) + 1
		}
		e := entry{
			span: span{l.seconds("time"), l.seconds("time") + l.seconds("span")}, endpoint: endpoints[key], caller: callers[consumer],
			node: nodes[node], status: int(l.number("status")), count: int(l.number("count")), ms: l.number("ms"), spread: l.number("spread"),
		}
		if n := len(r.entries); n > 0 && e.from < r.entries[n-1].from {
			l.fail("the lines are not in order of time")
		}
		r.entries, r.length = append(r.entries, e), max(r.length, e.to)
	})
	readLines(t, base+".labels.csv", func(l *line) {
		r.labels = append(r.labels, label{span{l.seconds("from"), l.seconds("to")}, l.text("route"), l.text("what")})
	})
	return r
}

// world returns one that plays the recording on its nodes, or on two. change may alter each request.
func (r *recording) world(change func(*fleet.Request)) *world {
	w := &world{Fleet: new(fleet.Fleet), length: r.length, history: new(tallytest.Store), staggered: *staggerFlag}
	nodes := 2
	for _, e := range r.entries {
		nodes = max(nodes, e.node)
	}
	for i := range nodes {
		w.Nodes = append(w.Nodes, binnacle.NodeID(fmt.Sprint("gw-", i+1)))
	}
	w.Script = func(yield func(*fleet.Request) bool) {
		d := newDice(1, 1)
		var waiting []*fleet.Request
		for i, e := range r.entries {
			for range e.count {
				waiting = append(waiting, e.draw(d, nodes))
			}
			next := never
			if i+1 < len(r.entries) {
				next = r.entries[i+1].from
			}
			if next > e.from {
				slices.SortFunc(waiting, func(a, b *fleet.Request) int { return cmp.Compare(a.At, b.At) })
			}
			for ; len(waiting) > 0 && waiting[0].At < next; waiting = waiting[1:] {
				change(waiting[0])
				if waiting[0].Node != lost && !yield(waiting[0]) {
					return
				}
			}
		}
	}
	return w
}

func (e *entry) draw(d dice, nodes int) *fleet.Request {
	r := &fleet.Request{At: e.from + time.Duration(d.Float64()*float64(e.to-e.from)), Node: e.node - 1, Endpoint: e.endpoint, Caller: e.caller}
	if e.node == 0 {
		r.Node = d.IntN(nodes)
	}
	r.Calls = []fleet.Call{{Status: e.status, Bytes: 100, Latency: time.Duration(max(e.ms, 0.05) * 1e6 * math.Exp(e.spread*d.NormFloat64()))}}
	if e.endpoint == nil {
		r.Refusal = noRoute
	} else if e.status == 499 {
		r.Refusal = fleet.Outcome{Status: e.status, Reason: reason.ClientGaveUp}
	}
	return r
}
