//go:build e2e

// Package krakend compares the gateway with KrakenD Community Edition 2.13.8: it
// plays recorded requests on the program, with an HTTP backend and a message
// broker behind it, and wants the answers that KrakenD gave. testdata has an
// archive for each group: a configuration, its cases and the answers. Limits and
// caches, whose answers depend on timing, have tests in gateway/engine. Endpoints
// with invalid blocks are left out of the groups, because the gateway would refuse
// the whole file; verdicts.txtar covers such blocks.
package krakend

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/txtar"

	_ "github.com/binnacle-project/binnacle/gateway"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// program is the gateway.
var program string

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "krakend-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	program = filepath.Join(dir, "binnacle-gateway")
	if out, err := exec.Command("go", "build", "-ldflags=-s", "-o", program, "../../cmd/binnacle-gateway").CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build the gateway: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// accepted are the differences that are meant, each with its reason.
type accepted struct {
	Same        []Same `json:"same"`
	Differences []struct {
		Group      string   `json:"group"`      // a pattern such as 12-*
		Cases      []string `json:"cases"`      // patterns, too
		Difference string   `json:"difference"` // a regular expression for the difference; without it any
		Reason     string   `json:"reason"`
	} `json:"differences"`

	mu   sync.Mutex
	seen map[string]bool // reasons of differences that there are
}

func (a *accepted) takes(group, name, difference string) bool {
	for _, d := range a.Differences {
		if g, _ := filepath.Match(d.Group, group); !g || !regexp.MustCompile(d.Difference).MatchString(difference) {
			continue
		}
		for _, c := range d.Cases {
			if ok, _ := filepath.Match(c, name); ok {
				a.mu.Lock()
				defer a.mu.Unlock()
				a.seen[d.Reason] = true
				return true
			}
		}
	}
	return false
}

func readAccepted(t *testing.T) *accepted {
	t.Helper()
	raw, err := os.ReadFile("testdata/accepted.json")
	if err != nil {
		t.Fatal(err)
	}
	a := &accepted{seen: map[string]bool{}}
	if err := readJSON(raw, a); err != nil {
		t.Fatal(err)
	}
	return a
}

// unpack returns the files of a group, and the one that is asked for decoded.
func unpack(t *testing.T, archive, name string, v any) []txtar.File {
	t.Helper()
	a, err := txtar.ParseFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range a.Files {
		if f.Name == name {
			if err := readJSON(f.Data, v); err != nil {
				t.Fatalf("%s, %s: %v", archive, name, err)
			}
			return a.Files
		}
	}
	t.Fatalf("%s has no %s", archive, name)
	return nil
}

// left returns the differences that are not meant.
func (a *accepted) left(group, name string, differences []string) []string {
	return slices.DeleteFunc(differences, func(d string) bool { return a.takes(group, name, d) })
}

// TestKrakenD wants all answers to be KrakenD's but for accepted.json, which has
// no difference that there is not.
func TestKrakenD(t *testing.T) {
	a := readAccepted(t)
	t.Run("answers", a.answers)
	t.Run("verdicts", a.verdicts)
	if flag.Lookup("test.run").Value.String() != "" { // not all was played
		return
	}
	for _, d := range a.Differences {
		if !a.seen[d.Reason] {
			t.Errorf("accepted.json, %s: no case differs any more: %s", d.Group, d.Reason)
		}
	}
}

// retries bounds how often a group is played again after a timeout. The recorded files have
// timeouts of 100 ms and more, which a busy machine can exceed.
const retries = 2

// A mismatch is a case that differs from its recording.
type mismatch struct {
	name        string
	differences []string
	timedOut    bool // the gateway or the client reported a timeout during the case
}

// replay fails the test for each mismatch that play finds. A mismatch after a timeout is
// logged instead, and the case gets another try.
func replay(t *testing.T, play func() []mismatch) {
	t.Helper()
	timeouts := map[string]int{}
	for try, again := 0, true; again && !t.Failed(); try++ {
		again = false
		for _, m := range play() {
			text := m.name + ": " + strings.Join(m.differences, "; ")
			switch {
			case m.timedOut && timeouts[m.name] < try:
				t.Logf("timed out, but has matched before: %s", text)
			case m.timedOut && try < retries:
				testkit.LogRetry(t, "after a timeout in %s", text)
				timeouts[m.name]++
				again = true
			default:
				t.Error(text)
			}
		}
	}
}

// answers plays the cases of each group on one gateway.
func (a *accepted) answers(t *testing.T) {
	archives, err := filepath.Glob("testdata/[0-9]*.txtar")
	if err != nil || len(archives) < 50 {
		t.Fatalf("found %d groups, %v; want 50", len(archives), err)
	}
	for _, archive := range archives {
		group := strings.TrimSuffix(filepath.Base(archive), ".txtar")
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			var cases []Case
			var want []Recorded
			unpack(t, archive, "cases.json", &cases)
			files := unpack(t, archive, "answers.json", &want)
			s := newStage(t, a.Same)
			replay(t, func() (found []mismatch) {
				g, err := s.start(t, files)
				defer g.stop()
				if err != nil {
					if left := a.left(group, "start", []string{err.Error()}); len(left) > 0 {
						return []mismatch{{name: "start", differences: left}}
					}
					return nil
				}
				for i, c := range cases {
					differences := func(got Outcome) []string { return a.left(group, want[i].Case, Compare(want[i], got)) }
					logged := len(g.log())
					got := s.Play(g, c, func(o Outcome) bool { return len(differences(o)) == 0 })
					if left := differences(got); len(left) > 0 {
						found = append(found, mismatch{want[i].Case, left, timedOut(got, g.log()[logged:])})
					}
				}
				return found
			})
		})
	}
}

// timeoutLine matches what the gateway logs for a request that reached its timeout. Lura
// says "internal server error" if the timeout came just after the backend's response.
var timeoutLine = regexp.MustCompile(`deadline exceeded|i/o timeout|timeout awaiting|internal server error`)

// timedOut reports whether the client or the gateway's log shows a timeout.
func timedOut(o Outcome, log string) bool {
	return timeoutLine.MatchString(log) || slices.ContainsFunc(o.Client, func(a Answer) bool { return strings.HasSuffix(a.Error, clientTimeout) })
}

// verdicts asks what becomes of odd configurations: whether the check takes them,
// whether the gateway starts, and what it then answers to GET /a and GET /b.
func (a *accepted) verdicts(t *testing.T) {
	var want []Recorded
	configs := map[string][]byte{}
	for _, f := range unpack(t, "testdata/verdicts.txtar", "answers.json", &want) {
		configs[strings.TrimSuffix(f.Name, ".json")] = bytes.TrimSuffix(f.Data, []byte("\n"))
	}
	for _, w := range want {
		t.Run(w.Case, func(t *testing.T) {
			t.Parallel()
			s := newStage(t, a.Same)
			replay(t, func() []mismatch {
				m := s.verdict(t, configs[w.Case], w)
				if m.differences = a.left("verdicts", w.Case, m.differences); len(m.differences) > 0 {
					return []mismatch{m}
				}
				return nil
			})
		})
	}
}

// verdict checks and starts a configuration, and returns the differences from want.
func (s *Stage) verdict(t *testing.T, config []byte, want Recorded) mismatch {
	t.Helper()
	got := Outcome{Client: []Answer{{Error: "the gateway does not start"}}}
	g, err := s.start(t, []txtar.File{{Name: "krakend.json", Data: config}})
	if err == nil {
		defer g.stop()
		got.Client = nil
		for _, p := range []string{"/a", "/b"} {
			c := s.Play(g, Case{Path: p}, func(Outcome) bool { return true }).Client[0]
			got.Client = append(got.Client, Answer{Status: c.Status, Error: c.Error, Body: c.Body})
		}
	} else if !errors.Is(err, errNotUp) {
		t.Fatal(err)
	}
	check := "accepted"
	if g.command("check").Run() != nil {
		check = "refused"
	}
	differences := Compare(want, got)
	if check != want.Check {
		differences = append(differences, fmt.Sprintf("check: recorded %s, got %s", want.Check, check))
	}
	return mismatch{want.Case, differences, timedOut(got, g.log())}
}
