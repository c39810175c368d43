//go:build e2e

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func newSecret() string { return rand.Text() + rand.Text() }

// mountSecret replaces the files of dir in one step, as Kubernetes does.
func mountSecret(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	version := ".." + rand.Text()
	err := os.MkdirAll(filepath.Join(dir, version), 0o700)
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, version, name), []byte(text), 0o600))
	}
	err = errors.Join(err, os.Symlink(version, filepath.Join(dir, "..new")), os.Rename(filepath.Join(dir, "..new"), filepath.Join(dir, "..data")))
	for name := range files {
		if linkErr := os.Symlink(filepath.Join("..data", name), filepath.Join(dir, name)); !errors.Is(linkErr, os.ErrExist) {
			err = errors.Join(err, linkErr)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (p *process) logs(t *testing.T, words string) {
	t.Helper()
	testkit.WaitFor(t, fmt.Sprintf("%s to log %q", p.name, words), func() bool { return strings.Contains(p.out.String(), words) })
}

// TestDeclaredCredentials prepares all credentials and the configuration before the manager exists.
func TestDeclaredCredentials(t *testing.T) {
	testkit.Parallel(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	defer backend.Close()
	c := prepareManager(t)
	dir, admin, job, join, managers := filepath.Join(c.dir, "tokens"), newSecret(), newSecret(), newSecret(), newSecret()
	c.args = append(c.args, "--credentials-dir", dir, "--join-secret-file", textFile(t, managers))

	mountSecret(t, dir, map[string]string{"admin.token": admin, "join.edge": managers})
	start(t, "manager", "binnacle-manager", c.args...).endsWith(t, "grants access to the cluster key")
	files := map[string]string{"admin.token": admin, "admin.job": job, "join-short-lived.edge": join + "\r\n"}
	mountSecret(t, dir, files)

	push := func(path string, flags ...string) []string {
		file := filepath.Join(t.TempDir(), "krakend.json")
		writeJSON(t, file, map[string]any{"version": 3, "endpoints": []any{map[string]any{
			"endpoint": "/which", "output_encoding": "no-op", "backend": []any{map[string]any{"host": []string{backend.URL}, "url_pattern": path}},
		}}})
		return append([]string{"config", "push", file, "--group", "edge", "--rollout=steps"}, flags...)
	}
	asJob := []string{"--manager", c.base, "--token-file", textFile(t, job), "--keep-edits", "--wait-for-manager=5m"}
	first := start(t, "first push", "binnacle", push("/one", asJob...)...)
	first.logs(t, "waiting for the manager")
	c.runManager()
	first.logs(t, "completed")

	peerAddr := testkit.FreeAddr(t)
	add := func(name, secret, key string) *node {
		return c.addNodeWith(name, map[string]any{"version": 3}, func(block map[string]any) {
			block["token_file"], block["bootstrap"] = textFile(t, secret), map[string]any{key: peerAddr}
		})
	}
	old := add("old", join, "listen")
	old.awaitBody(t, "/which", "/one")
	if nodes, err := c.client.Nodes(t.Context()); err != nil || len(nodes) != 1 || nodes[0].Group != "edge" || !nodes[0].ShortLived {
		t.Fatalf("nodes: %+v, %v; want one short-lived node in edge", nodes, err)
	}
	for command, want := range map[string]string{"token list": "join-short-lived.edge", "audit": "by join-short-lived.edge"} {
		if out := c.must(strings.Fields(command)...); !strings.Contains(out, want) || !strings.Contains(out, "admin.job") {
			t.Errorf("binnacle %s lacks %q or admin.job:\n%s", command, want, out)
		}
	}
	c.refuses("remove the file", "token", "revoke", "admin.job")
	c.refuses("bearer token", "whoami", "--token-file", textFile(t, join))
	start(t, "a manager with the join secret", "binnacle-manager", prepareManager(t, "--join", c.nodeAPI, "--join-secret-file", textFile(t, join)).args...).
		endsWith(t, "does not have the same")

	// The Job repeats its push. It keeps another author's revision, but not silently.
	says := func(want string, args []string) {
		t.Helper()
		if out := c.must(args...); !strings.Contains(out, want) {
			t.Fatalf("binnacle %v: %s; want %q", args, out, want)
		}
	}
	says("no rollout is needed", push("/one", asJob...))
	says("nothing was pushed", push("/other", "--if-no-revision"))
	says("--inconclusive is promote", push("/edited", "--steps=100%/1s", "--inconclusive=promote"))
	says("was not rolled out", push("/one", asJob...))
	c.refuses("the file has changed", push("/two", asJob...)...)

	// A Job that meets an existing group remembers its first file, and takes over with an equal one.
	asLate := []string{"--keep-edits", "--token-file", textFile(t, c.must("token", "create", "--role", "operator", "--name", "late"))}
	says("was not rolled out", push("/first", asLate...))
	says("was not rolled out", push("/first", asLate...))
	c.refuses("the file has changed", push("/second", asLate...)...)
	says("/edited", []string{"config", "pull", "--group", "edge"})
	says("no rollout is needed", push("/edited", append(asLate, "--git", "https://git.example.com/edge")...))
	says("is managed in git", []string{"config", "git", "--group", "edge"})
	old.awaitBody(t, "/which", "/edited")

	// Replace the admin token with an overlap, and then with a faulty file.
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	resp, err := browser.PostForm(c.base+"/login", map[string][]string{"token": {admin}})
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	next := newSecret()
	is := func(token string, hc *http.Client, want string) {
		t.Helper()
		client, _ := api.NewClient(c.base, token, hc)
		testkit.WaitFor(t, "the name "+want, func() bool { me, _ := client.Me(t.Context()); return me.Name == want })
	}
	files["admin.token"], files["admin.old"] = next, admin
	mountSecret(t, dir, files)
	is(next, nil, "admin")
	is("", browser, "admin.old")
	files["admin.token"] = "short"
	delete(files, "admin.old")
	mountSecret(t, dir, files)
	c.manager.logs(t, "has only 5 characters")
	is(admin, nil, "")
	is("", browser, "anonymous")
	is(next, nil, "admin")

	// Without a manager, the join secret is enough to start from a peer.
	c.manager.kill(t)
	add("new", join, "peers").awaitBody(t, "/which", "/edited")
	stranger := add("stranger", newSecret(), "peers")
	stranger.logs(t, "not valid here")
	c.manager = c.start(nil, "manager", "binnacle-manager", c.args...)
	stranger.logs(t, "does not know this join secret")
	if out := c.manager.out.String() + old.out.String(); strings.Contains(out, join) || strings.Contains(out, job) {
		t.Error("a secret is in a log")
	}
}
