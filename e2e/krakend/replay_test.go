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
	flag.Set("test.parallel", "8") // the cases wait most of the time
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

// tries is how often a case is played before a difference counts. The recorded files
// have timeouts of two seconds and less, which a busy machine can exceed.
const tries = 3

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
			differences := make([][]string, len(cases))
			for try := range tries {
				left := false
				played, err := s.group(t, files, cases)
				if errors.Is(err, errNotUp) {
					for _, d := range a.left(group, "start", []string{err.Error()}) {
						t.Error(d)
					}
					return
				}
				if err != nil {
					t.Fatal(err)
				}
				for i, got := range played {
					if try == 0 || len(differences[i]) > 0 {
						differences[i] = a.left(group, want[i].Case, Compare(want[i], got))
						left = left || len(differences[i]) > 0
					}
				}
				if !left {
					return
				}
			}
			for i, w := range want {
				for _, d := range differences[i] {
					t.Errorf("%s: %s", w.Case, d)
				}
			}
		})
	}
}

// group plays cases on a new gateway, one after the other.
func (s *Stage) group(t *testing.T, files []txtar.File, cases []Case) ([]Outcome, error) {
	t.Helper()
	g, err := s.start(t, files)
	if err != nil {
		return nil, err
	}
	defer g.stop()
	out := make([]Outcome, len(cases))
	for i, c := range cases {
		out[i] = s.Play(g, c)
	}
	return out, nil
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
			var left []string
			for range tries {
				if left = a.left("verdicts", w.Case, s.verdict(t, configs[w.Case], w)); len(left) == 0 {
					return
				}
			}
			t.Error(strings.Join(left, "\n"))
		})
	}
}

// verdict checks and starts a configuration, and returns the differences from want.
func (s *Stage) verdict(t *testing.T, config []byte, want Recorded) []string {
	t.Helper()
	got := Outcome{Client: []Answer{{Error: "the gateway does not start"}}}
	g, err := s.start(t, []txtar.File{{Name: "krakend.json", Data: config}})
	if err == nil {
		defer g.stop()
		got.Client = nil
		for _, p := range []string{"/a", "/b"} {
			c := s.Play(g, Case{Path: p}).Client[0]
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
	return differences
}
