//go:build e2e

package agent

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// withLuaLibs returns a configuration that needs allow.lua_libs as a revision.
func withLuaLibs(config []byte) []byte {
	const key = `"output_encoding": "no-op",`
	return bytes.Replace(config, []byte(key),
		[]byte(key+`"extra_config": {"modifier/lua-endpoint": {"allow_open_libs": true, "pre": "io.open('/nowhere')"}},`), 1)
}

func awaitHealth(t *testing.T, addr string, want int) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprint("the health check returns ", want), func() error {
		resp, err := http.Get("http://" + addr + "/__health")
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			return fmt.Errorf("got %s", resp.Status)
		}
		return nil
	})
}

func hasRefused(s api.Status, ref api.RevisionRef) bool {
	return s.Attempted != nil && s.Attempted.RevisionRef == ref && s.Attempted.Error != ""
}

func TestNewNodeThatRefusesIsNotReady(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	m.push(1, withLuaLibs(n.config("one")))
	n.run()
	testkit.WaitFor(t, "a report of not ready", func() bool { s := m.last(); return s.NotReady && s.Draining })
	addr := m.last().Address
	awaitHealth(t, addr, http.StatusServiceUnavailable)
	n.which("own") // it still serves whoever asks

	n.stop()
	n.run()
	n.which("own")
	awaitHealth(t, addr, http.StatusServiceUnavailable)

	m.applied(m.push(2, n.config("two")))
	awaitHealth(t, addr, http.StatusOK)
	ref := m.push(3, withLuaLibs(n.config("three")))
	testkit.WaitFor(t, "the refusal", func() bool { return hasRefused(m.last(), ref) })
	awaitHealth(t, addr, http.StatusOK)
}

func TestRefusedFirstRolloutLeavesNodesReady(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	n.run()
	testkit.WaitFor(t, "a plan without a revision", func() bool {
		ledger, _ := os.ReadFile(filepath.Join(n.state, fileLedger))
		return bytes.Contains(ledger, []byte("established"))
	})
	n.stop()
	ref := m.push(1, withLuaLibs(n.config("one")))
	n.run()
	testkit.WaitFor(t, "the refusal", func() bool { return hasRefused(m.last(), ref) })
	if s := m.last(); s.NotReady || s.Draining {
		t.Errorf("got %+v; want a ready node", s)
	}
	awaitHealth(t, m.last().Address, http.StatusOK)
}

func TestExemptionIsReported(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	n.luaLibs = true
	n.run()
	ref := m.push(1, withLuaLibs(n.config("one")))
	testkit.WaitFor(t, "last good", func() bool { s := m.last(); return s.LastGood != nil && s.LastGood.RevisionRef == ref })
	n.stop()
	for _, name := range []string{fileExempt, fileExempt + ".prev"} { // the first release had neither
		if err := os.Remove(filepath.Join(n.state, name)); err != nil {
			t.Fatal(err)
		}
	}
	n.luaLibs = false
	n.run()
	testkit.WaitFor(t, "the exemption", func() bool { return strings.Contains(m.last().Exemption, "lua_libs") })
	m.applied(m.push(2, n.config("two")))
	if got := m.last().Exemption; got != "" {
		t.Errorf("got the exemption %q for a permitted revision", got)
	}
}

func TestNodeWithoutRoutesAwaitsItsGroup(t *testing.T) {
	testkit.Parallel(t)
	m := newManager(t)
	n := newNode(t, m)
	n.write(n.file, fmt.Appendf(nil, `{"version": 3, "port": %d, "listen_ip": "127.0.0.1", "endpoints": []}`, n.port))
	addr := fmt.Sprint("127.0.0.1:", n.port)
	m.stop()
	n.run()
	var first int
	testkit.WaitFor(t, "a response", func() error {
		resp, err := http.Get("http://" + addr + "/__health")
		if err != nil {
			return err
		}
		first = resp.StatusCode
		return resp.Body.Close()
	})
	if first != http.StatusServiceUnavailable {
		t.Errorf("the first health check without a manager: got %d; want 503", first)
	}

	m.start() // Its group has no revision.
	awaitHealth(t, addr, http.StatusOK)
	n.stop()
	m.stop()
	n.run()
	awaitHealth(t, addr, http.StatusOK)
}
