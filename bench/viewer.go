package main

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/grafana"
	"github.com/binnacle-project/binnacle/internal/testing/panelsteps"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file asks a server what Grafana asks for a dashboard: its default range, with all values of its
// variables. It leaves out the variables' own lookups and exemplars.

const (
	// browserConnections is how many requests a browser sends at once over HTTP/1.1.
	browserConnections = 6
)

// loadDashboard returns a dashboard of the build that s is. A peer gets that of -bin.
func (s *server) loadDashboard(ctx context.Context, o options, name string) (d grafana.Dashboard, _ error) {
	dir, err := os.MkdirTemp(s.dir, "grafana-")
	if err != nil {
		return d, err
	}
	defer os.RemoveAll(dir)
	if out, err := exec.CommandContext(ctx, filepath.Join(cmp.Or(s.bin, o.bin), "binnacle"), "grafana", "export", dir).CombinedOutput(); err != nil {
		return d, fmt.Errorf("export the dashboards of %s: %w: %s", s.name, err, out)
	}
	text, err := os.ReadFile(filepath.Join(dir, "dashboards", name+".json"))
	if err != nil {
		return d, err
	}
	err = json.Unmarshal(text, &d)
	return d, err
}

// A panelRequest is one query of a panel.
type panelRequest struct {
	title, call string
	form        url.Values
}

var variable = regexp.MustCompile(`\$\w+`)

// requestsOf returns the queries of one refresh at a time. allRows includes the collapsed rows.
func requestsOf(d grafana.Dashboard, at time.Time, allRows bool) (all []panelRequest) {
	panels := slices.Clone(d.Panels)
	if allRows {
		panels = d.AllPanels()
	}
	for _, a := range d.Annotations.List {
		panels = append(panels, grafana.Panel{Title: a.Name, Targets: []grafana.Target{{Expr: a.Expr, Interval: a.Step}}})
	}
	values := map[string]any{}
	for _, v := range d.Templating.List {
		values["$"+v.Name] = cmp.Or(v.AllValue, ".*")
	}
	for _, p := range panels {
		for _, t := range p.Targets {
			if t.Expr == "" {
				continue
			}
			q := panelsteps.Query{Range: panelsteps.Duration(cmp.Or(p.TimeFrom, d.Time.From)), MaxDataPoints: p.MaxDataPoints, PanelInterval: p.Interval, Interval: t.Interval}
			expr := variable.ReplaceAllStringFunc(q.Fill(t.Expr), func(name string) string { return fmt.Sprint(cmp.Or(values[name], any(name))) })
			start, end := q.Ends(at)
			r := panelRequest{p.Title, "query_range", url.Values{"query": {expr}, "start": {fmt.Sprint(start.Unix())}, "end": {fmt.Sprint(end.Unix())}, "step": {fmt.Sprint(q.Step().Seconds())}}}
			if t.Instant {
				r = panelRequest{p.Title, "query", url.Values{"query": {expr}, "time": {fmt.Sprint(at.Unix())}}}
			}
			all = append(all, r)
		}
	}
	return all
}

// answerCounts says how the queries of viewers have ended. It is safe for concurrent use.
type answerCounts struct {
	mu                   sync.Mutex
	asked, failed, empty int
	firstFailure         string
}

func (c *answerCounts) add(title string, series int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked++
	switch {
	case err != nil:
		c.failed++
		c.firstFailure = cmp.Or(c.firstFailure, fmt.Sprintf("%s: %v", title, err))
	case series == 0:
		c.empty++
	}
}

func (c *answerCounts) String() string {
	return fmt.Sprintf("%d, %d, %d", c.asked, c.failed, c.empty)
}

// refresh sends the requests of one refresh, as a browser does, and returns their answers.
func (s *server) refresh(ctx context.Context, requests []panelRequest, counts *answerCounts) []chart {
	charts := make([]chart, len(requests))
	var browser errgroup.Group
	browser.SetLimit(browserConnections)
	for i, r := range requests {
		browser.Go(func() error {
			answer, err := s.askPanel(ctx, r)
			counts.add(r.title, len(answer), err)
			charts[i] = answer
			return nil
		})
	}
	_ = browser.Wait() // Failures are counted instead.
	return charts
}

func (s *server) askPanel(ctx context.Context, r panelRequest) (chart, error) {
	form := maps.Clone(r.form)
	if s.onlyNative {
		query, err := nativeQuery(form.Get("query"))
		if err != nil {
			return nil, err
		}
		form.Set("query", query)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.api+"/api/v1/"+r.call, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %.200s", resp.Status, body)
	}
	return parseChart(body)
}

// A viewing is what one dashboard has cost one server, beyond what the server used without viewers.
type viewing struct {
	opening      time.Duration // CPU time
	cores        float64       // while it stays open
	opened, kept answerCounts

	// These are the queries that opened it, and their answers.
	requests []panelRequest
	charts   []chart
}

// view opens a dashboard as of at, and then has viewers keep it open. idle is the share of a core that
// the server uses without them.
func (s *server) view(ctx context.Context, o options, name string, at time.Time, idle float64) (*viewing, error) {
	d, err := s.loadDashboard(ctx, o, name)
	if err != nil {
		return nil, err
	}
	v := &viewing{requests: requestsOf(d, at, o.view.allRows)}
	used, took, err := s.cpuDuring(func() { v.charts = s.refresh(ctx, v.requests, &v.opened) })
	v.opening = used - time.Duration(idle*float64(took))
	if err != nil || o.view.length == 0 {
		return v, err
	}

	// Each viewer refreshes at a moment of its own. As in Grafana, a refresh waits for the one before.
	every := panelsteps.Duration(d.Refresh)
	length := max(o.view.length.Truncate(every), every)
	used, took, err = s.cpuDuring(func() {
		began := time.Now()
		var viewers sync.WaitGroup
		for i := range o.view.viewers {
			viewers.Go(func() {
				for due := every * time.Duration(i+1) / time.Duration(o.view.viewers); due <= length && time.Since(began) <= length; due += every {
					if sleep.For(ctx, due-time.Since(began)) == nil {
						s.refresh(ctx, requestsOf(d, time.Now(), o.view.allRows), &v.kept)
					}
				}
			})
		}
		viewers.Wait()
	})
	v.cores = (used.Seconds() - idle*took.Seconds()) / length.Seconds()
	return v, cmp.Or(err, ctx.Err())
}

// cpuDuring returns the CPU time that the server uses while f runs, and how long that takes.
func (s *server) cpuDuring(f func()) (used, took time.Duration, _ error) {
	began := time.Now()
	before, err := s.cpu()
	f()
	after, afterErr := s.cpu()
	return after - before, time.Since(began), cmp.Or(err, afterErr)
}

// viewAll shows each dashboard of the options on each server in turn, and prints what that has cost. idle
// has the share of a core that each server uses without viewers. sent may be nil.
func viewAll(ctx context.Context, o options, servers []*server, idle []float64, sent *ledger) error {
	t := newTable("dashboard", "server", "opening, CPU s", "ratio", "queries, failed, empty", "left open, cores", "queries, failed, empty", "peak MiB")
	for name := range strings.SplitSeq(o.view.dashboards, ",") {
		var ours *viewing
		at := time.Now()
		for i, s := range servers {
			// A peer opens the same range as the first server. Another build has its own dashboards.
			asOf := at
			if s.bin != "" {
				asOf = time.Now()
			}
			v, err := s.view(ctx, o, name, asOf, idle[i])
			if err != nil {
				return err
			}
			if failure := cmp.Or(v.opened.firstFailure, v.kept.firstFailure); failure != "" {
				fmt.Printf("%s, %s: %s\n", s.name, name, failure)
			}
			ours = cmp.Or(ours, v)
			if i > 0 && s.bin == "" && servers[0].bin == "" {
				printAgreement(ctx, s.name, v.requests, ours.charts, v.charts, sent)
			}
			_, peak := s.memory()
			t.row(name, s.name, fmt.Sprintf("%.2f", v.opening.Seconds()), fmt.Sprintf("%.2f", ours.opening.Seconds()/v.opening.Seconds()), v.opened.String(),
				fmt.Sprintf("%.3f", v.cores), v.kept.String(), mib(peak))
		}
	}
	fmt.Printf("\nA ratio is the first server's cost by this one's. %d viewers kept each dashboard open.\n\n", o.view.viewers)
	t.print()
	return nil
}

// viewOptions are the flags of the verbs that open dashboards.
type viewOptions struct {
	dashboards string
	allRows    bool
	viewers    int
	length     time.Duration
}

func (o *viewOptions) declare(f *flag.FlagSet, dashboards string) {
	f.StringVar(&o.dashboards, "dashboards", dashboards, "the dashboards to open, with commas between them")
	f.BoolVar(&o.allRows, "all-rows", false, "also open the collapsed rows")
	f.IntVar(&o.viewers, "viewers", 3, "how many people keep a dashboard open")
	f.DurationVar(&o.length, "open-for", 2*time.Minute, "how long they keep it open on each server; 0 only opens it")
}
