// Package demo runs a cluster with traffic on one machine, for `binnacle demo` and
// `make run`. It starts a manager and a few gateways as real processes, and four
// healthy backends that send traces. A load generator finds the gateways through the
// manager's discovery endpoint. Backends and traffic can play an incident on request,
// or a story by themselves.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Options says what to start.
type Options struct {
	// Dir keeps the data of manager and nodes, their logs and tokens. A second
	// start in it continues where the first stopped.
	Dir string
	// Nodes is the number of gateways, 1 to 50.
	Nodes int
	// Managers is the size of the manager group, up to 5; 0 means 1. A Dir that has had
	// more starts them all again, since they are its quorum.
	Managers int
	// PortOffset is added to every port.
	PortOffset int
	// BinDir holds binnacle-manager and binnacle-gateway; empty means beside
	// the running program.
	BinDir string
	// RequestsPerSecond is the rate of the traffic source; 0 means none.
	RequestsPerSecond float64
	// Incident is played after 90 seconds of normal traffic; empty means none. See Incidents.
	Incident string
	// Out gets a line per step.
	Out io.Writer
	// Story plays a fault and then a harmful change, and prints the manager's chat messages.
	// Incident takes its place, and without traffic there is none.
	Story bool
}

func (o Options) tellsStory() bool { return o.Story && o.Incident == "" && o.RequestsPerSecond > 0 }

// DefaultOptions are those of `binnacle demo` without flags.
func DefaultOptions() Options {
	return Options{Dir: "binnacle-demo", Nodes: 3, Managers: 1, RequestsPerSecond: 40, Out: os.Stdout}
}

// Validate names the flag at fault.
func (o Options) Validate() error {
	switch {
	case o.Dir == "":
		return errors.New("--dir is empty: name a folder for the demo's data")
	case o.Nodes < 1 || o.Nodes > 50:
		return fmt.Errorf("--nodes %d: want 1 to 50", o.Nodes)
	case o.Managers < 0 || o.Managers > maxManagers:
		return fmt.Errorf("--managers %d: want 1 to %d", o.Managers, maxManagers)
	case o.PortOffset < 0 || o.PortOffset > 50000:
		return fmt.Errorf("--port-offset %d: want 0 to 50000", o.PortOffset)
	case o.RequestsPerSecond < 0 || o.RequestsPerSecond > 5000:
		return fmt.Errorf("--rate %g: want 0 to 5000", o.RequestsPerSecond)
	case o.Incident != "":
		if _, err := describeIncident(o.Incident); err != nil {
			return fmt.Errorf("--incident: %w", err)
		}
	}
	return nil
}

// startTimeout bounds each wait for a part of the cluster to come up.
const startTimeout = 60 * time.Second

// Run starts the cluster and stops it when ctx ends. On Linux, its children end even
// if this process is killed.
func Run(ctx context.Context, o Options) (err error) {
	if err := o.Validate(); err != nil {
		return err
	}
	if o.Dir, err = filepath.Abs(o.Dir); err != nil {
		return err
	}
	if o.BinDir == "" {
		exe, err := os.Executable()
		if err != nil {
			return err
		}
		o.BinDir = filepath.Dir(exe)
	}
	for _, d := range []string{o.Dir, filepath.Join(o.Dir, "logs")} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	unlock, err := lockDir(o.Dir)
	if err != nil {
		return err
	}
	defer unlock()

	l := layoutOf(o)
	if err := l.checkPorts(); err != nil {
		return err
	}
	var saying sync.Mutex
	say := func(format string, args ...any) {
		saying.Lock()
		defer saying.Unlock()
		fmt.Fprintf(o.Out, format+"\n", args...)
	}
	began := time.Now()

	if err := writeIncident(o.Dir, noIncident); err != nil { // that of the last run is over
		return err
	}
	var s scene
	stopBackends, err := startBackends(func(i int) string { return l.addr(backendPort + i) }, &s, l.receivers())
	if err != nil {
		return err
	}
	defer stopBackends()
	for _, name := range backendNames {
		say("backend     %-8s http://%s", name, l.backend(name))
	}

	var messages *chat
	var managerFlags []string
	if o.tellsStory() {
		if messages, err = startChat(say); err != nil {
			return fmt.Errorf("start the demo's chat: %w", err)
		}
		defer messages.close()
		managerFlags = []string{"--alert-webhook", "slack=" + messages.url, "--alert-page-url", "http://" + l.http()}
	}

	procs := newProcesses(filepath.Join(o.Dir, "logs"), environment(o))
	defer func() {
		say("stopping    nodes drain and leave, then the manager stops")
		err = errors.Join(err, procs.stop())
		say("stopped     data stays in %s", o.Dir)
	}()

	if err := startManagers(ctx, o, l, procs, managerFlags, say); err != nil {
		return err
	}
	base := "http://" + l.http()

	admin, err := os.ReadFile(filepath.Join(l.tokensDir(o), "admin.token"))
	if err != nil {
		return fmt.Errorf("read the admin token that the manager made: %w", err)
	}
	client, err := api.NewClient(base, strings.TrimSpace(string(admin)), nil)
	if err != nil {
		return err
	}
	for i := range o.Nodes {
		name := nodeName(i)
		conf, err := writeNodeConfig(o, l, i)
		if err != nil {
			return err
		}
		if err := procs.start(name, filepath.Join(o.BinDir, "binnacle-gateway"), "run", "-c", conf, "--die-with-parent", "--drain-delay", "0s"); err != nil {
			return err
		}
	}
	if err := waitAlive(ctx, client, o.Nodes, procs, say); err != nil {
		return err
	}
	if err := rollOutFirstConfig(ctx, client, l, o.tellsStory()); err != nil {
		say("revision    none was made, and the nodes serve what they have: %v", err)
	}

	trafficCtx, stopTraffic := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { newTraffic(client, o.RequestsPerSecond, &s).run(trafficCtx) })
	defer func() { stopTraffic(); wg.Wait() }()
	if o.RequestsPerSecond > 0 {
		say("traffic     %g requests/s over the nodes that discovery names", o.RequestsPerSecond)
	}

	code, err := client.LoginCode(ctx)
	if err != nil {
		return fmt.Errorf("ask the manager for a one-time login: %w", err)
	}
	say("")
	say("ready in %.1f s. Open the page (the link works once, until %s):", time.Since(began).Seconds(), code.Expires.Local().Format("15:04"))
	say("")
	say("    %s/login?code=%s", base, code.Code)
	say("")
	say("Ctrl-C stops everything. Try, in another terminal:")
	say("    %s --manager %s --token-file %s nodes", filepath.Join(o.BinDir, "binnacle"), base, filepath.Join(l.tokensDir(o), "admin.token"))
	say("    curl http://%s/home", l.node(0))
	say("    %s", incidentCommand(o, outage))
	if o.Incident != "" {
		say("")
		say("incident    %s starts after %.0f s of normal traffic", o.Incident, incidentDelay.Seconds())
	}
	wg.Go(func() { s.follow(trafficCtx, o.Dir, o.Incident, say) })
	if o.tellsStory() {
		told := &story{options: o, layout: l, client: client, chat: messages, scene: &s, say: say}
		wg.Go(func() { told.run(trafficCtx) })
	}

	if l.managers > 1 {
		<-ctx.Done() // the managers of a group are there to be killed
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case p := <-procs.manager():
		return fmt.Errorf("the manager ended by itself (%v): see %s", p, procs.logFile("manager"))
	}
}

// environment is that of managers and nodes. It has the page's notice, unless the user has set one,
// and lets the nodes call the backends by name.
func environment(o Options) []string {
	aliases, direct := os.Getenv("BINNACLE_HOST_ALIASES"), cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy"))
	for _, name := range backendNames {
		aliases += "," + name + "=127.0.0.1"
		direct += "," + name
	}
	env := append([]string{"BINNACLE_NOTICE=" + notice(o)}, os.Environ()...) // the last value of a name counts
	return append(env, "BINNACLE_HOST_ALIASES="+aliases, "NO_PROXY="+direct)
}

// waitReady polls /readyz until the manager answers 200.
func waitReady(ctx context.Context, name, base string, procs *processes) error {
	return wait(ctx, procs, name, func(ctx context.Context) (bool, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/readyz", nil)
		if err != nil {
			return false, err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false, nil // not listening yet
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK, nil
	})
}

// waitAlive waits until n nodes are alive, and prints each as it joins.
func waitAlive(ctx context.Context, c *api.Client, n int, procs *processes, say func(string, ...any)) error {
	seen := map[string]bool{}
	return wait(ctx, procs, nodeName(0), func(ctx context.Context) (bool, error) {
		nodes, err := c.Nodes(ctx)
		if err != nil {
			return false, nil
		}
		for _, node := range nodes {
			if node.Managed && node.State == api.Alive && node.Address != "" && !seen[node.Name] {
				seen[node.Name] = true
				say("node        %-6s serves on http://%s as %s", node.Name, node.Address, node.ID)
			}
		}
		return len(seen) >= n, nil
	})
}

// wait asks ready four times a second until it is true, ctx ends, startTimeout
// is over, or the named process ends.
func wait(ctx context.Context, procs *processes, name string, ready func(context.Context) (bool, error)) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, fmt.Errorf("%s was not ready after %v: see %s", name, startTimeout, procs.logFile(name)))
	defer cancel()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		ok, err := ready(ctx)
		if ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-procs.ended(name):
			return fmt.Errorf("%s ended while starting: see %s", name, procs.logFile(name))
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func nodeName(i int) string { return fmt.Sprintf("gw-%d", i+1) }

// userAgent marks the traffic as the demo's.
const userAgent = "binnacle-demo/" + binnacle.Version
