//go:build e2e

package agent

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestASafeFallbackOnlyStandsIn(t *testing.T) {
	testkit.Parallel(t)
	s := newSiege(t)
	locked := [3]lock{password, token}
	s.push(layout{locks: locked})
	s.prove()
	first := s.ran
	s.push(layout{locks: locked, needs: []nodeValue{namedFile}})
	s.prove()
	s.toggleManager()
	s.take(namedFile)
	for _, mishap := range []func(){s.kill, s.restart} {
		mishap()
		if !s.runs(first) || s.ask("/__health") != http.StatusOK {
			t.Fatal("the node does not serve with revision 1")
		}
		refusals := s.agent.Status().Status.Refused
		if len(refusals) != 1 || refusals[0].Number != 2 || refusals[0].Missing != s.path(namedFile) {
			t.Errorf("got the refusals %+v; want revision 2 with its file", refusals)
		}
	}
	time.Sleep(3 * probeInterval) // Real time: the file stays away for longer than a revision needs to become last good.
	s.recover()
	testkit.WaitFor(t, "a status without failures", func() bool {
		status := s.agent.Status().Status
		return status.Attempted.Error == "" && len(status.Refused) == 0 && status.LastGood.Number == 2
	})
}

func TestAnUnavailableNodeSaysWhy(t *testing.T) {
	testkit.Parallel(t)
	s := newSiege(t)
	s.push(layout{needs: []nodeValue{referencedFile}})
	s.prove()
	s.push(layout{locks: [3]lock{password}, needs: []nodeValue{variable, referencedFile}})
	s.prove()
	s.take(variable)
	s.take(referencedFile)
	s.kill()
	file := "${file:" + s.path(referencedFile) + "}"
	want := fmt.Sprintf("it lacks ${env:%s} and %s, which revision 2 needs; revision 1 is no fallback, because it exposes at GET /e0", s.variable, file)
	testkit.WaitFor(t, "the report", func() bool { return s.m.last().Unavailable != "" })
	got := s.m.last()
	if !strings.HasPrefix(got.Unavailable, want) || !got.NotReady || got.LastGood.Number != 2 {
		t.Errorf("got %+v; want revision 2 as the last good one, and the cause %q", got, want)
	}
	// A rollback would not help.
	if len(got.Refused) != 2 || got.Refused[0].Number != 1 || got.Refused[0].Missing != file {
		t.Errorf("got the refusals %+v; want both revisions", got.Refused)
	}
	s.wantUnavailable()

	// An order is no fallback.
	s.push(layout{})
	s.awaitHealthy("3")
}

func TestCrashesOfALastGoodRevisionOpenNothing(t *testing.T) {
	testkit.Parallel(t)
	s := newSiege(t)
	s.push(layout{})
	s.prove()
	s.push(layout{locks: [3]lock{token}})
	s.crash()
	testkit.WaitFor(t, "the manager to hear of the crashes", func() bool {
		status := s.m.last()
		return status.Attempted.GivenUp() && status.Applied == nil
	})
	s.toggleManager()
	s.restart()
	s.awaitHealthy("2")
}

func TestACrashingNewRevisionTakesItsProtectionsAlong(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m).run()
	m.proven(m.push(1, n.config("open")))
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	n.servedAfter = testkit.Timeout
	n.run()
	m.applied(m.push(2, n.protected(n.config("new"))))
	for range crashesAfterApply {
		n.endWorker(syscall.SIGABRT)
	}
	n.awaitHealthy("open")
	testkit.WaitFor(t, "the manager to hear of the crashes", func() bool { return m.last().Attempted.GivenUp() })
}

func TestAMissingFileHidesNoCrash(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	m.proven(m.push(1, n.needing("one")))
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	n.servedAfter = testkit.Timeout
	n.run()
	bad := m.push(2, n.config("two"))
	m.applied(bad)
	if err := os.Remove(n.secret); err != nil {
		t.Fatal(err)
	}
	for range crashesAfterApply {
		n.endWorker(syscall.SIGABRT)
	}
	isGivenUp := func(s api.Status) bool { return s.Attempted.RevisionRef == bad && s.Attempted.GivenUp() }
	testkit.WaitFor(t, "the report", func() bool { s := m.last(); return isGivenUp(s) && s.Unavailable != "" })
	n.mount()
	testkit.WaitFor(t, "the report of the fallback", func() bool { s := m.last(); return isGivenUp(s) && !s.Draining })
	n.which("one-secret")
}

// protected adds a validator to the endpoint of a configuration.
func (n *node) protected(config []byte) []byte {
	validator := fmt.Sprintf(`"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": %q, "disable_jwk_security": true}}, `, n.backend.URL)
	return bytes.Replace(config, []byte(`"output_encoding"`), []byte(validator+`"output_encoding"`), 1)
}

func TestFallbacksOfAProgram(t *testing.T) {
	testkit.Parallel(t)
	for name, c := range map[string]struct {
		edit   func(*node, []byte) []byte
		isSafe bool
	}{
		"the same callers": {func(_ *node, config []byte) []byte { return config }, true},
		"a validator":      {(*node).protected, false},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Parallel(t)
			m := newManager(t)
			n := withSecret(newKrakenD(t, m))
			n.run()
			m.proven(m.push(1, n.config("one")))
			second := m.push(2, c.edit(n.node, n.needing("two")))
			m.proven(second)
			n.loseSecretAndWorker()
			if c.isSafe {
				testkit.WaitFor(t, "revision 1", func() bool { got, _ := n.get("/which"); return got == "/one" })
			} else {
				testkit.WaitFor(t, "the report", func() bool { return m.last().Unavailable != "" })
				if code, _ := n.status("/which"); code != 0 {
					t.Errorf("GET /which: got %d; want a closed port", code)
				}
			}
			testkit.WaitFor(t, "the refusal", func() bool { return reportsMissing(m.last(), second) })
			n.mount()
			testkit.WaitFor(t, "revision 2", func() bool {
				s := m.last()
				return s.Attempted.Error == "" && s.Applied != nil && s.Applied.RevisionRef == second
			})
		})
	}
}

// The comparison cannot read the files of nginx, which opens the missing file itself.
func TestNginxHasNoFallback(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNginx(t, m))
	n.write(n.secret, []byte("server_tokens off;"))
	n.run()
	m.proven(m.push(1, n.nginx("one", "")))
	second := m.push(2, n.nginx("two", "include "+n.secret+";"))
	m.proven(second)
	n.loseSecretAndWorker()
	testkit.WaitFor(t, "the report", func() bool {
		s := m.last()
		return reportsMissing(s, second) && strings.Contains(s.Unavailable, "cannot be compared")
	})
	n.write(n.secret, []byte("server_tokens off;"))
	testkit.WaitFor(t, "revision 2", func() bool { got, _ := n.get("/which"); return got == "/two" })
}

func (n secretNode) loseSecretAndWorker() {
	if err := os.Remove(n.secret); err != nil {
		n.t.Fatal(err)
	}
	if err := syscall.Kill(n.agent.Status().Worker.PID, syscall.SIGKILL); err != nil {
		n.t.Fatal(err)
	}
}

func reportsMissing(s api.Status, ref api.RevisionRef) bool {
	return s.Attempted.RevisionRef == ref && strings.Contains(s.Attempted.Missing, "secret") && s.LastGood.RevisionRef == ref
}

func TestARefusalSaysWhatTheRunningRevisionLacksToo(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	first := m.push(1, n.needing("one"))
	m.proven(first)
	if err := os.Remove(n.secret); err != nil {
		t.Fatal(err)
	}
	second := m.push(2, n.needing("two"))
	testkit.WaitFor(t, "the refusal", func() bool { s := m.last(); return s.Attempted.RevisionRef == second && s.Attempted.Missing != "" })
	got := m.last()
	if len(got.Refused) != 2 || got.Refused[1].RevisionRef != first || got.Refused[1].Missing != got.Attempted.Missing {
		t.Errorf("got the refusals %+v; want both revisions with the file", got.Refused)
	}
	n.which("one-secret")
}

func TestAnUnavailableNodeSaysWhyALaterRevisionIsNoFallback(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := withSecret(newNode(t, m))
	n.run()
	m.proven(m.push(14, n.config("later")))
	m.proven(m.push(9, n.needing("earlier")))
	n.loseSecretAndWorker()
	testkit.WaitFor(t, "the report", func() bool { return m.last().Unavailable != "" })
	const want = "which revision 9 needs; revision 14 is no fallback, because the node was ordered back from it"
	if got := m.last().Unavailable; !strings.Contains(got, want) {
		t.Errorf("got the cause %q; want %q", got, want)
	}
}
