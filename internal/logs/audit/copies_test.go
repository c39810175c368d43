package audit

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func openLogs(t *testing.T, dir, manager string) *Logs {
	t.Helper()
	g, err := OpenLogs(openLog(t, Options{Dir: dir}), manager)
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func fetch(t *testing.T, to, from *Logs) {
	t.Helper()
	if err := to.Fetch(t.Context(), from.Holdings(), from.Read); err != nil {
		t.Fatal(err)
	}
}

func wantRecords(t *testing.T, g *Logs, want int) (export []byte) {
	t.Helper()
	var b bytes.Buffer
	if err := g.Export(&b); err != nil {
		t.Fatal(err)
	}
	list, errList := g.List(Filter{Limit: 1000})
	here, errHere := g.Verify()
	file, errFile := Verify(bytes.NewReader(b.Bytes()))
	if len(list) != want || !here.OK || here.Records != want || file != here || errList != nil || errHere != nil || errFile != nil {
		t.Fatalf("got %d records, %+v and for the export %+v (%v, %v, %v); want %d", len(list), here, file, errList, errHere, errFile, want)
	}
	return b.Bytes()
}

func TestLogOfALostManagerStays(t *testing.T) {
	t.Parallel()
	dirB := t.TempDir()
	a, b := openLogs(t, t.TempDir(), "a"), openLogs(t, dirB, "b")
	for range 12 { // more than one piece, and more than one file
		if _, err := a.own.Append(api.AuditRecord{Token: "t", After: map[string]string{"text": strings.Repeat("x", 400<<10)}}); err != nil {
			t.Fatal(err)
		}
	}
	fetch(t, b, a)
	appendSome(t, a.own.Log, 2)
	appendSome(t, b.own.Log, 3)
	for range 2 {
		fetch(t, b, a)
		fetch(t, a, b)
	}
	wantRecords(t, a, 17)

	// a is replaced by a manager of the same name, and b restarts.
	a, b = openLogs(t, t.TempDir(), "a"), openLogs(t, dirB, "b")
	appendSome(t, a.own.Log, 1)
	fetch(t, a, b)
	fetch(t, b, a)
	wantRecords(t, a, 18)
	export := wantRecords(t, b, 18)
	if newest, _ := b.List(Filter{Limit: 2}); newest[0].Manager != "a" || newest[1].Manager != "b" {
		t.Errorf("got %+v; want the newest records of a and b", newest)
	}
	if v, _ := Verify(bytes.NewReader(bytes.Replace(export, []byte("xx"), []byte("xy"), 1))); v.OK || !strings.Contains(v.Fault, `manager "a"`) {
		t.Errorf("a changed copy: got %+v; want a fault in the log of a", v)
	}
}

func TestChangingALogLeavesItsCopy(t *testing.T) {
	dir := t.TempDir()
	a, b := openLogs(t, dir, "a"), openLogs(t, t.TempDir(), "b")
	appendSome(t, a.own.Log, 3)
	fetch(t, b, a)
	if err := os.Truncate(a.own.path(1), 0); err != nil {
		t.Fatal(err)
	}
	fetch(t, b, openLogs(t, dir, "a"))
	wantRecords(t, b, 3)
}

func TestRefusedLogHoldsBackNoOther(t *testing.T) {
	a, b := openLogs(t, t.TempDir(), "a"), openLogs(t, t.TempDir(), "b")
	appendSome(t, a.own.Log, 3)
	if err := b.Fetch(t.Context(), append([]Holding{{ID: "../x"}}, a.Holdings()...), a.Read); err == nil {
		t.Error("an id that is a path was accepted")
	}
	wantRecords(t, b, 3)
}

// A manager must start on a full disk.
func TestOpeningCopiesWritesNothing(t *testing.T) {
	a, b := openLogs(t, t.TempDir(), "a"), openLogs(t, t.TempDir(), "b")
	fetch(t, b, a)
	path := filepath.Join(b.own.dir, copiesDir, a.own.id, nameFile)
	before, errBefore := os.Stat(path)
	_, err := OpenLogs(b.own.Log, "b")
	after, errAfter := os.Stat(path)
	if err := errors.Join(errBefore, err, errAfter); err != nil || !os.SameFile(before, after) {
		t.Errorf("the name of a copy was written again (%v)", err)
	}
}
