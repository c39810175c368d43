//go:build e2e

package e2e

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// TestManagerGroup runs the drills of docs/reference/manager-group.md one after another, under
// traffic.
func TestManagerGroup(t *testing.T) {
	testkit.Parallel(t)
	a, backends := startManager(t, "--name", "a"), startBackends(t)
	g := newManagerGroup(a)
	a.addNode("gw-1", strictConfig(backends.healthy.URL))
	a.addNode("gw-2", strictConfig(backends.healthy.URL))
	a.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive})
	// push rolls a new revision out through c, and waits until all nodes run it.
	revision := binnacle.Revision(0)
	push := func(c *cluster) {
		t.Helper()
		revision++
		conf, file := strictConfig(backends.healthy.URL), filepath.Join(t.TempDir(), "krakend.json")
		conf["name"] = fmt.Sprint("revision ", revision)
		writeJSON(t, file, conf)
		c.must("config", "push", file)
		ro, err := c.client.StartRollout(t.Context(), binnacle.DefaultGroup, api.NewRollout{Revision: revision, Strategy: "all"})
		if err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, "all nodes confirm", func() error {
			got, err := c.client.Rollout(t.Context(), ro.ID)
			if err != nil {
				t.Fatalf("the manager that was asked does not have the change: %v", err)
			}
			if len(got.Confirmed) != len(a.nodes) {
				return fmt.Errorf("%+v", got)
			}
			return nil
		})
	}
	push(a)
	load := startStrictLoad(a.nodes[0].addr, 10, 20)
	defer func() {
		load.stop()
		if n, first := failures(load.take()); n > 0 {
			t.Errorf("%d requests failed at the gateway: %s", n, first)
		}
	}()

	t.Log("grow to a leader and its copy, then to three")
	b := g.invite("b", a)
	g.await("b is a non-voting copy", "a", "b")
	b.refuses("it is a non-voting copy", "managers", "lead", "b")
	c := g.invite("c", b, "--down-after", "7m")
	g.await("3 managers: any one may fail", "a", "b", "c")
	if out := a.must("managers"); !strings.Contains(out, "Manager c has --down-after=7m0s, and a has --down-after=5m0s") {
		t.Errorf("a flag that differs is not named:\n%s", out)
	}

	t.Log("followers take enrollments, changes and logins")
	a.addNodeWith("gw-3", strictConfig(backends.healthy.URL), func(block map[string]any) { block["manager"] = c.nodeAPI })
	stopWatching := g.watchDiscovery(3)
	push(b)
	checkLoginAcrossManagers(t, b, c)
	candidate := filepath.Join(t.TempDir(), "krakend.json")
	writeJSON(t, candidate, strictConfig(backends.healthy.URL))
	c.must("config", "preview", "--samples=3", candidate)
	c.must("try", "--file", candidate, "GET", "/")
	for _, m := range []*cluster{a, b, c} {
		testkit.WaitFor(t, "each manager to know the client of gw-1", func() bool {
			clients, err := m.client.Clients(t.Context(), api.ClientFilter{})
			return err == nil && len(clients.Busiest.Items) == 1 && len(clients.Unreachable) == 0
		})
	}

	t.Log("move the lead")
	testkit.WaitFor(t, "b takes the lead", func() error { _, err := c.client.MoveLead(t.Context(), "b"); return err })
	c.refuses("the group has", "managers", "lead", "x")

	t.Log("restart one after another, as for an upgrade")
	for _, name := range g.except() {
		g.await("any one may fail", g.except()...)
		g.by[name].manager.stop(t)
		g.by[g.except(name)[0]].must("token", "create")
		g.by[name].runManager()
	}

	t.Log("pause the leader")
	leader := g.await("any one may fail", g.except()...)
	paused := g.by[leader].manager.cmd.Process
	if err := paused.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer paused.Signal(syscall.SIGCONT)
	next := g.await("one more failure", g.except(leader)...)
	missed, err := g.by[next].client.CreateToken(t.Context(), api.NewToken{Kind: "join"})
	if err = errors.Join(err, paused.Signal(syscall.SIGCONT)); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the old leader follows", func() error { return g.by[leader].hasTokens(missed.ID) })

	t.Log("kill the leader")
	leader = g.await("any one may fail", g.except()...)
	g.by[leader].manager.kill(t)
	next = g.await("one more failure", g.except(leader)...)
	last := g.except(leader, next)[0]
	push(g.by[last])
	g.by[last].refuses("remove the unreachable ones first", "managers", "remove", last)

	t.Log("lose the quorum, and restart without it")
	g.by[next].manager.kill(t)
	const noQuorum = "Nothing can be changed: only 1 of 3 managers is reachable, and 2 are needed"
	g.await(noQuorum, last)
	checkLastSurvivor(t, g.by[last], leader)
	g.by[last].manager.stop(t)
	g.by[last].runManager()
	g.by[last].refuses(noQuorum, "drain", "gw-1")

	t.Log("recover from the last survivor")
	survivor := g.by[last]
	survivor.manager.stop(t)
	if out, err := exec.Command(filepath.Join(bin, "binnacle-manager"), "recover", "--data-dir", survivor.dataDir()).CombinedOutput(); err != nil {
		t.Fatalf("recover: %v: %s", err, out)
	}
	survivor.runManager()
	g.await("1 manager", last)
	push(survivor)
	stopWatching()

	t.Log("a former member steps aside, and joins anew")
	former := g.by[leader]
	start(t, "former member", "binnacle-manager", former.args...).endsWith(t, "replaced by a recovery")
	if err := os.RemoveAll(filepath.Join(former.dataDir(), "state")); err != nil {
		t.Fatal(err)
	}
	former.args = append(former.args, "--join", survivor.nodeAPI)
	former.runManager()
	g.invite("d", survivor)
	g.await("3 managers: any one may fail", last, leader, "d")

	t.Log("replace a machine")
	survivor.must("managers", "remove", "d")
	g.by["d"].manager.endsWith(t, "was removed from its group")
	if strings.Contains(g.by["d"].manager.out.String(), "manager.stopped") {
		t.Error("the removed manager logs that it could not record its stop")
	}
	g.await("both vote", last)
	e := g.invite("e", former)
	g.await("3 managers: any one may fail", last, leader, "e")
	push(e)
	if err := e.hasTokens(missed.ID); err != nil {
		t.Error(err)
	}
}

// checkLoginAcrossManagers uses at one manager what was made at another.
func checkLoginAcrossManagers(t *testing.T, one, other *cluster) {
	t.Helper()
	token, err := one.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: "ann", Role: "operator"})
	if err != nil {
		t.Fatal(err)
	}
	ann, err := api.NewClient(one.base, token.Secret, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, err = ann.InviteManager(t.Context(), api.NewInvitation{})
	if p, ok := errors.AsType[*api.Problem](err); !ok || p.Status != http.StatusForbidden {
		t.Errorf("an operator invites a manager through a follower: %v", err)
	}
	code, err := ann.LoginCode(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	if err := once(browser, other.base+"/login?next=/v1/groups&code="+code.Code); err != nil {
		t.Fatalf("a login link of another manager: %v", err)
	}
	if err := once(browser, other.base+"/v1/groups"); err != nil {
		t.Fatalf("after the login: %v", err)
	}
	if err := one.client.RevokeToken(t.Context(), token.ID); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(t, "the session ends with its token", func() bool { return once(browser, other.base+"/v1/groups") != nil })
}

// TestManagerGroupRefuses gives new managers what people get wrong.
func TestManagerGroupRefuses(t *testing.T) {
	testkit.Parallel(t)
	secret := strings.Repeat("s3", 16)
	a, stranger := startManager(t, "--name", "a", "--join-secret-file", textFile(t, secret)), startManager(t)
	g := newManagerGroup(a)
	used := a.must("managers", "invite")
	b := g.add("b", prepareManager(t), "--join", a.nodeAPI, "--join-token-file", textFile(t, "\ufeff"+strings.TrimSpace(used)+"\r\n"))
	foreign := stranger.must("managers", "invite")
	stranger.manager.stop(t)
	b.manager.stop(t)
	twin := t.TempDir()
	if err := os.CopyFS(twin, os.DirFS(b.dataDir())); err != nil {
		t.Fatal(err)
	}
	start(t, "recover", "binnacle-manager", "recover", "--data-dir", b.dataDir()).endsWith(t, "nothing needs to be recovered")
	b.runManager()

	invitation := func(text string) []string { return []string{"--invitation-file", textFile(t, text)} }
	for _, tc := range []struct {
		name, words string
		flags       []string
	}{
		{"no invitation", "needs --invitation-file", nil},
		{"expired", "the invitation expired at", invitation(a.must("managers", "invite", "--expires-in", "1ms"))},
		{"used", "was already used", invitation(used)},
		{"a node's token", "contains no invitation", invitation(a.token("join.token"))},
		{"invitation of another cluster", "of another cluster", invitation(foreign)},
		{"manager of another cluster", "of another cluster", []string{"--data-dir", stranger.dataDir()}},
		{"another secret", "the same --join-secret-file", []string{"--join-secret-file", textFile(t, secret+"x")}},
		{"one data directory", "in use by another process", []string{"--data-dir", b.dataDir()}},
		{"copied data directory", "is a copy of the data directory", []string{"--data-dir", twin}},
		{"another's address", "set --advertise-addr", []string{"--join-secret-file", textFile(t, secret), "--advertise-addr", b.nodeAPI}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			start(t, "manager", "binnacle-manager", prepareManager(t, append(tc.flags, "--join", a.nodeAPI)...).args...).endsWith(t, tc.words)
		})
	}

	// After all that, a member may move to another address, and the secret lets a third in.
	b.manager.stop(t)
	b.args = append(b.args, "--node-addr", testkit.FreeAddr(t))
	b.runManager()
	g.add("c", prepareManager(t), "--join", a.nodeAPI, "--join-secret-file", textFile(t, secret))
	g.await("3 managers: any one may fail", "a", "b", "c")

	// The founder that lost its state founds no second cluster. It replaces its old entry.
	a.manager.stop(t)
	if err := os.RemoveAll(filepath.Join(a.dataDir(), "state")); err != nil {
		t.Fatal(err)
	}
	start(t, "founder", "binnacle-manager", a.args...).endsWith(t, "belongs to a group and has no control state")
	a.args = append(a.args, "--join", g.by["c"].nodeAPI)
	for range 2 { // and two more join in the same moment
		start(t, "manager", "binnacle-manager", prepareManager(t, "--join", g.by["c"].nodeAPI, "--join-secret-file", textFile(t, secret)).args...)
	}
	a.runManager()
	g.await("5 managers: any 2 may fail", "a", "b", "c")
}

// TestManagerGroupOnExternalEtcd moves a cluster into an etcd with its default limits
// and mutual TLS, and loses a manager and then etcd.
func TestManagerGroupOnExternalEtcd(t *testing.T) {
	testkit.Parallel(t)
	server, flags := startEtcd(t)
	a := startManager(t, "--name", "a")
	var ids []string
	for range 150 { // more than etcd takes in one transaction
		token, err := a.client.CreateToken(t.Context(), api.NewToken{Kind: "join"})
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, token.ID)
	}
	snapshot := filepath.Join(t.TempDir(), "state.snapshot")
	a.must("backup", snapshot)
	a.manager.stop(t)
	a.args = append(a.args, flags...)
	start(t, "manager", "binnacle-manager", a.args...).endsWith(t, "already has an embedded control state")
	if err := os.RemoveAll(filepath.Join(a.dataDir(), "state")); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(filepath.Join(bin, "binnacle-manager"), append([]string{"restore", "--data-dir", a.dataDir(), "--from", snapshot}, flags...)...).CombinedOutput(); err != nil {
		t.Fatalf("restore: %v: %s", err, out)
	}
	a.runManager()
	start(t, "stranger", "binnacle-manager", prepareManager(t, flags...).args...).endsWith(t, "the external etcd holds cluster")

	g := newManagerGroup(a)
	b := g.invite("b", a, flags...)
	a.addNode("gw-1", docsGateway)
	g.await("2 managers: any one may fail", "a", "b")
	g.watchDiscovery(1)
	a.manager.kill(t)
	g.await("one more failure", "b")
	b.must("token", "create")

	server.kill(t)
	g.await("the external etcd is not responding", "b")
	b.refuses("the external etcd is not responding", "token", "create")
	startCommand(t, "etcd", server.cmd.Path, server.cmd.Args[1:]...)
	g.await("one more failure", "b")
	b.must("token", "create")
	if err := b.hasTokens(ids...); err != nil {
		t.Error(err)
	}
	b.manager.stop(t)
}

// startEtcd returns a server and the flags with which a manager uses it.
func startEtcd(t *testing.T) (*process, []string) {
	path, err := exec.LookPath("etcd")
	if err != nil {
		t.Skip("needs etcd (Debian: etcd-server)")
	}
	pub, key, _ := ed25519.GenerateKey(nil)
	self := &x509.Certificate{
		Subject: pkix.Name{CommonName: "etcd"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, self, self, pub, key)
	if err != nil {
		t.Fatal(err)
	}
	keyPEM, err := pki.KeyPEM(key)
	if err != nil {
		t.Fatal(err)
	}
	certFile, keyFile := textFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))), textFile(t, string(keyPEM))
	clients, peers := "https://"+testkit.FreeAddr(t), "http://"+testkit.FreeAddr(t)
	p := startCommand(t, "etcd", path, "--data-dir", filepath.Join(t.TempDir(), "etcd"), "--listen-client-urls", clients, "--advertise-client-urls", clients,
		"--listen-peer-urls", peers, "--cert-file", certFile, "--key-file", keyFile, "--trusted-ca-file", certFile, "--client-cert-auth")
	return p, []string{"--state-endpoints", clients, "--state-ca-file", certFile, "--state-cert-file", certFile, "--state-key-file", keyFile}
}

// checkLastSurvivor checks a manager without a quorum, whose nodes have no other one.
func checkLastSurvivor(t *testing.T, c *cluster, lost string) {
	t.Helper()
	testkit.WaitFor(t, "the survivor says that it is cut off, and stays ready", func() error {
		if out, warning, _ := c.cli("status"); !strings.HasPrefix(out, "This manager has been cut off") || !strings.Contains(warning, "may be out of date") {
			return fmt.Errorf("status: %s%s", warning, out)
		}
		return once(defaultClient, c.base+"/readyz")
	})
	c.refuses("cannot check whether your token", "backup", filepath.Join(t.TempDir(), "backup"))
	c.refuses("cannot check whether your token", "config", "show")
	var result struct{ Warnings []string }
	if err := c.get("/prometheus/api/v1/query?query=1", c.token("admin.token"), &result); err != nil || !strings.Contains(fmt.Sprint(result.Warnings), "cut off") {
		t.Errorf("PromQL: got the warnings %q, %v", result.Warnings, err)
	}
	records, err := c.client.AuditList(t.Context(), api.AuditFilter{Limit: 1000})
	if err != nil || records.OtherLogs != "" || !slices.ContainsFunc(records.Items, func(r api.AuditRecord) bool { return r.Manager == lost }) {
		t.Errorf("got %d audit records without those of %q, %v; want also those of %s", len(records.Items), records.OtherLogs, err, lost)
	}
	c.must("audit", "verify")
}
