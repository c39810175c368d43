package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// group compares the managers of a group of three with a single one, in the same run.
// Each export goes to the single manager and to one of the three.
func group(ctx context.Context, o options) error {
	members, err := groupOf(o, binnacleNative)
	if err != nil {
		return err
	}
	servers, stop, err := startAll(ctx, o, slices.Insert(members, 0, binnacleNative)...)
	if err != nil {
		return err
	}
	defer stop()
	if len(servers) < 3 {
		return fmt.Errorf("-only %s leaves no group", o.only)
	}
	// Nodes share connections: a manager takes only 1,024 from one address.
	f := newSenders(o.nodes, explicitHistograms, time.Now())
	export := func(node int) ([]byte, error) { return f.exportNode(node, time.Now()) }
	if _, err := sendToGroup(ctx, o, servers, 2, export, (*server).sendOne); err != nil { // makes the series
		return err
	}
	before, err := usageOf(servers)
	if err != nil {
		return err
	}
	began := time.Now()
	received, err := sendToGroup(ctx, o, servers, max(int(o.length/o.pace), 1), export, (*server).sendOne)
	if err != nil {
		return err
	}
	after, err := usageOf(servers)
	if err != nil {
		return err
	}
	wall := time.Since(began).Seconds()
	fmt.Printf("%d nodes x %d points every %v for %.0f s: %.0f KiB/s of OTLP\n\n", o.nodes, pointsPerNode, o.pace, wall, float64(received)/wall/1024)
	t := newTable("manager", "% of a core", "x single", "points stored", "logged KiB/s", "sent / logged", "lag s", "RSS MiB")
	for i, s := range servers {
		rise := func(name string) float64 { return after[i][name] - before[i][name] }
		logged := rise("binnacle_replication_logged_bytes_total")
		rss, _ := s.memory()
		t.row(s.name, fmt.Sprintf("%.1f", 100*rise(cpuSeconds)/wall), fmt.Sprintf("%.2f", rise(cpuSeconds)/(after[0][cpuSeconds]-before[0][cpuSeconds])),
			fmt.Sprintf("%.0f", rise("binnacle_metrics_points_total")), fmt.Sprintf("%.0f", logged/wall/1024),
			fmt.Sprintf("%.2f", rise("binnacle_replication_sent_bytes_total")/max(logged, 1)), fmt.Sprintf("%.1f", after[i]["binnacle_replication_lag_seconds"]), mib(rss))
	}
	t.print()
	return nil
}

// groupOf returns three managers like c that form a group.
func groupOf(o options, c contender) ([]contender, error) {
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return nil, err
	}
	secret := filepath.Join(o.dir, "secret")
	var first string
	members := []contender{member(c, "a", secret, &first), member(c, "b", secret, &first), member(c, "c", secret, &first)}
	return members, os.WriteFile(secret, []byte(rand.Text()+rand.Text()), 0o600)
}

// member is a manager of a group. The first one notes its address, and the others join it.
func member(c contender, name, secretFile string, first *string) contender {
	c.name += " " + name
	alone := c.setup
	c.setup = func(s *server) ([]string, error) {
		args, err := alone(s)
		if err != nil {
			return nil, err
		}
		if *first == "" {
			*first = args[slices.Index(args, "--node-addr")+1]
		} else {
			args = append(args, "--join", *first)
		}
		return append(args, "--name", name, "--join-secret-file", secretFile), nil
	}
	return c
}

// sendToGroup sends some intervals at the true pace, to the first server and spread over
// the others. It returns the size of the exports.
func sendToGroup(ctx context.Context, o options, servers []*server, intervals int, export func(node int) ([]byte, error), send func(*server, int, []byte) error) (bytes int, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var sending sync.WaitGroup
	underWay := make(chan struct{}, 16) // on a busy machine the pace falls, for all alike
	began := time.Now()
	for i := 0; i < intervals*o.nodes && ctx.Err() == nil; i++ {
		time.Sleep(time.Until(began.Add(o.pace * time.Duration(i) / time.Duration(o.nodes))))
		n := i % o.nodes
		body, err := export(n)
		if err != nil {
			return 0, err
		}
		bytes += len(body)
		for _, s := range []*server{servers[0], servers[1+n%(len(servers)-1)]} {
			underWay <- struct{}{}
			sending.Go(func() {
				defer func() { <-underWay }()
				if err := send(s, n, body); err != nil {
					fail(fmt.Errorf("%s: %w", s.name, err))
				}
			})
		}
	}
	sending.Wait()
	return bytes, context.Cause(ctx)
}

const cpuSeconds = "process_cpu_seconds_total"

// usageOf returns each manager's own metrics by name.
func usageOf(servers []*server) (all []map[string]float64, err error) {
	for _, s := range servers {
		resp, err := s.client.Get(strings.TrimSuffix(s.api, "/prometheus") + "/metrics")
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil {
			return nil, err
		}
		values := map[string]float64{}
		for line := range strings.Lines(string(text)) {
			var name string
			var v float64
			if _, err := fmt.Sscan(line, &name, &v); err == nil {
				values[name] = v
			}
		}
		if _, ok := values[cpuSeconds]; !ok {
			return nil, fmt.Errorf("%s: /metrics answers %s without %s", s.name, resp.Status, cpuSeconds)
		}
		all = append(all, values)
	}
	return all, nil
}
