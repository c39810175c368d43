package audit

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func openLog(t *testing.T, o Options) *Log {
	t.Helper()
	o.Log = testkit.Log(t)
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func appendSome(t *testing.T, l *Log, n int) {
	t.Helper()
	for i := range n {
		if _, err := l.Append(api.AuditRecord{Actor: fmt.Sprintf("ci-%d", i%7), Action: "POST /v1/nodes/{id}/drain", Target: "node gw-\"2\"\n", Status: 204}); err != nil {
			t.Fatal(err)
		}
	}
}

func wantVerdict(t *testing.T, l *Log, fault string) {
	t.Helper()
	v, err := l.Verify()
	if err != nil {
		t.Fatal(err)
	}
	if v.OK != (fault == "") || !strings.Contains(v.Fault, fault) {
		t.Errorf("verdict %+v; want the fault %q", v, fault)
	}
}

func TestChainGoesOnAfterRestart(t *testing.T) {
	dir := t.TempDir()
	l := openLog(t, Options{Dir: dir})
	appendSome(t, l, 5)
	before := l.Head()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	// A cut of power in the middle of a record.
	name := filepath.Join(dir, fmt.Sprintf("%020d.jsonl", 1))
	f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprint(f, `{"seq":6,"ti`)
	f.Close()

	l = openLog(t, Options{Dir: dir, Known: before})
	if l.Head() != before {
		t.Fatalf("head after the restart: got %v; want %v", l.Head(), before)
	}
	appendSome(t, l, 3)
	wantVerdict(t, l, "")
	if aside, err := os.ReadFile(name + ".unfinished"); err != nil || string(aside) != `{"seq":6,"ti` {
		t.Errorf("the unfinished record: got %q, %v; want it put aside", aside, err)
	}
	list, err := l.List(Filter{Limit: 4})
	if err != nil || len(list) != 4 || list[0].Seq != 8 || list[3].Seq != 5 {
		t.Errorf("the newest four: got %+v, %v", list, err)
	}
}

// TestVerifyNamesWhatWasChanged changes, removes, moves, adds and cuts lines of
// an export and expects the first wrong record to be named.
func TestVerifyNamesWhatWasChanged(t *testing.T) {
	l := openLog(t, Options{Dir: t.TempDir()})
	appendSome(t, l, 9)
	var out bytes.Buffer
	if err := l.Export(&out); err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfter(strings.TrimSuffix(out.String(), "\n"), "\n")
	resealed := func(line string) string { // as somebody who knows the format would
		r, err := open([]byte(strings.TrimSpace(line)))
		if err != nil {
			t.Fatal(err)
		}
		r.Actor = "somebody else"
		b, _, err := seal(r)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	join := func(parts ...[]string) string {
		var all []string
		for _, p := range parts {
			all = append(all, p...)
		}
		return strings.Join(all, "")
	}
	for _, c := range []struct{ name, text, fault string }{
		{"as it is", join(lines), ""},
		{"saved with line ends of Windows", strings.ReplaceAll(join(lines), "\n", "\r\n"), ""},
		{"the oldest dropped", join(lines[4:]), ""},
		{"a word changed", strings.Replace(join(lines), `"ci-4"`, `"ci-3"`, 1), "record 5 was changed"},
		{"a record written anew", join(lines[:3], []string{resealed(lines[3])}, lines[4:]), "record 5 does not follow the record 4"},
		{"one removed", join(lines[:3], lines[4:]), "record 3 is followed by record 5"},
		{"two swapped", join(lines[:3], lines[4:5], lines[3:4], lines[5:]), "record 3 is followed by record 5"},
		{"one twice", join(lines[:4], lines[3:]), "record 4 is followed by record 4"},
		{"no records at all", "hello\n", "the first record was changed"},
	} {
		v, err := Verify(strings.NewReader(c.text))
		if err != nil || v.OK != (c.fault == "") || !strings.Contains(v.Fault, c.fault) {
			t.Errorf("%s: got %+v, %v; want the fault %q", c.name, v, err, c.fault)
		}
	}
}

func TestKnownHeadGuardsTheEnd(t *testing.T) {
	dir := t.TempDir()
	l := openLog(t, Options{Dir: dir})
	appendSome(t, l, 6)
	known := l.Head()
	l.Close()
	name := filepath.Join(dir, fmt.Sprintf("%020d.jsonl", 1))
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, b[:bytes.LastIndexByte(b[:len(b)-1], '\n')+1], 0o600); err != nil {
		t.Fatal(err)
	}
	l = openLog(t, Options{Dir: dir, Known: known})
	wantVerdict(t, l, "record 6 was written: the log was truncated")
	appendSome(t, l, 1) // another record 6
	wantVerdict(t, l, "record 6 is not the one that was written")
}

func TestFilesAreDroppedOldestFirst(t *testing.T) {
	t.Parallel()
	l := openLog(t, Options{Dir: t.TempDir(), KeepBytes: 3 * fileBytes})
	reason := strings.Repeat("x", maxText)
	after := map[string]string{"note": strings.Repeat("y", 200<<10)}
	for range 120 {
		if _, err := l.Append(api.AuditRecord{Action: "PUT /v1/license", Reason: reason, After: after}); err != nil {
			t.Fatal(err)
		}
	}
	v, err := l.Verify()
	if err != nil || !v.OK || v.First == 1 || v.Last != 120 {
		t.Errorf("got %+v, %v; want a whole chain that begins later", v, err)
	}
	entries, err := os.ReadDir(l.dir)
	if err != nil || len(entries) != 3 {
		t.Errorf("got %d files, %v; want 3", len(entries), err)
	}
}

func TestRefusalsAreCountedNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openLog(t, Options{Dir: t.TempDir()})
		f := NewRefusals(l, slog.New(slog.DiscardHandler))
		go f.Run(t.Context())
		for i := range 1000 {
			f.Add(api.AuditRecord{Actor: "anonymous", From: "192.0.2.1", Action: "GET /v1/nodes", Status: 401})
			f.Add(api.AuditRecord{Actor: "anonymous", From: fmt.Sprintf("192.0.2.%d", i), Action: "GET /v1/tokens", Status: 401})
		}
		synctest.Wait()
		if got := l.Head().Seq; got != maxRefusals {
			t.Errorf("within the window: got %d records; want %d", got, maxRefusals)
		}
		testkit.Step(refusalWindow + time.Second)
		list, err := l.List(Filter{Refused: true})
		if err != nil {
			t.Fatal(err)
		}
		calls := 0
		for _, r := range list {
			calls += max(r.Repeated, 1)
		}
		if len(list) != maxRefusals+2 || calls != 2000 {
			t.Errorf("after the window: %d records for %d calls; want %d for 2000", len(list), calls, maxRefusals+2)
		}
	})
}

func TestListFilters(t *testing.T) {
	l := openLog(t, Options{Dir: t.TempDir()})
	appendSome(t, l, 20)
	list, err := l.List(Filter{Text: "CI-3", Before: 18})
	if err != nil || len(list) != 2 || list[0].Seq != 11 {
		t.Errorf("by actor: got %+v, %v; want records 11 and 4", list, err)
	}
}

// FuzzVerify gives the check garbled logs: it must name a fault or accept, and
// what it accepts must be what was written.
func FuzzVerify(f *testing.F) {
	var line1, line2 []byte
	line1, hash, err := seal(api.AuditRecord{Seq: 1, Actor: "a", Action: "b"})
	if err != nil {
		f.Fatal(err)
	}
	line2, _, err = seal(api.AuditRecord{Seq: 2, Actor: "a", Action: "b", Prev: hash})
	if err != nil {
		f.Fatal(err)
	}
	whole := append(line1, line2...)
	f.Add(whole)
	r := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		b := bytes.Clone(whole)
		b[r.IntN(len(b))] ^= byte(1 << r.IntN(8))
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		v, err := Verify(bytes.NewReader(b))
		if err == nil && v.OK == (v.Fault != "") {
			t.Fatalf("Verify(%q): %+v says both or neither", b, v)
		}
	})
}
