package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file measures the manager's page in Chromium: how soon its views are drawn, and what an open
// overview costs the manager.

// pageViews are the views that are timed. A build that lacks a choice or a filter draws the view without it.
var pageViews = []string{
	"/", "/nodes", "/traffic",
	"/traffic?by=node&chart=requests", "/traffic?by=revision&chart=latency", "/traffic?by=backend&chart=failures",
	"/traffic?by=endpoint&chart=requests", "/traffic?by=consumer&chart=requests",
	"/traffic?route_prefix=/&not_status=2xx&not_method=POST&by=node&chart=requests",
}

const (
	// pageLoads is how often each view is loaded.
	pageLoads   = 5
	loadTimeout = 30 * time.Second
	// drawnAt is the milliseconds since the navigation began, once a view has its tables and charts, and 0 before.
	drawnAt = `document.querySelector('td[data-col="requests"]') && !document.querySelector('main .waiting, main [aria-busy="true"]') ? performance.now() : 0`
)

// A browser is a Chromium that is logged in to one manager.
type browser struct {
	tab  context.Context
	base string
}

// newBrowser starts a browser. The caller must call stop, unless there is an error.
func (s *server) newBrowser(ctx context.Context) (b browser, stop func(), _ error) {
	admin, base, err := s.admin()
	if err != nil {
		return b, nil, err
	}
	login, err := admin.LoginCode(ctx)
	if err != nil {
		return b, nil, err
	}
	flags := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath("chromium"), chromedp.Flag("no-sandbox", os.Geteuid() == 0),
		chromedp.Flag("disable-gpu", true), chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	process, endProcess := chromedp.NewExecAllocator(ctx, flags...)
	tab, closeTab := chromedp.NewContext(process)
	stop = func() {
		closeTab()
		endProcess()
	}
	if err := chromedp.Do(tab, chromedp.EmulateViewport(1280, 900), chromedp.Navigate(base+"/login?code="+login.Code)); err != nil {
		stop()
		return b, nil, fmt.Errorf("open the page in Chromium: %w", err)
	}
	return browser{tab, base}, stop, nil
}

// openPage shows the manager's overview until ctx ends.
func (s *server) openPage(ctx context.Context, fail func(error)) error {
	b, stop, err := s.newBrowser(ctx)
	if err != nil {
		return err
	}
	s.background.Go(func() {
		defer stop()
		<-b.tab.Done()
		fail(fmt.Errorf("the browser has ended: %w", b.tab.Err()))
	})
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(200 * time.Millisecond) {
		own, err := usageOf([]*server{s})
		if err != nil || own[0]["binnacle_events_subscribers"] > 0 {
			return err
		}
	}
	return fmt.Errorf("the page of %s did not open within a minute", s.name)
}

// load opens a view, and returns the milliseconds until it is drawn.
func (b browser) load(path string) (took float64, err error) {
	ctx, cancel := context.WithTimeout(b.tab, loadTimeout)
	defer cancel()
	err = chromedp.Do(ctx, chromedp.Navigate(b.base+path))
	for err == nil && took == 0 {
		time.Sleep(10 * time.Millisecond)
		took, err = chromedp.Run(ctx, chromedp.Evaluate[float64](drawnAt))
	}
	if err != nil {
		return 0, fmt.Errorf("draw %s: %w", path, err)
	}
	return took, nil
}

// timeViews adds a row for each view. The views take turns, so that few loads find the results of the last one cached.
func (s *server) timeViews(ctx context.Context, t *table) error {
	b, stop, err := s.newBrowser(ctx)
	if err != nil {
		return err
	}
	defer stop()
	times := map[string][]float64{}
	for _, path := range slices.Repeat(pageViews, pageLoads) {
		took, err := b.load(path)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		times[path] = append(times[path], took)
	}
	for _, path := range pageViews {
		slices.Sort(times[path])
		t.row(path, s.name, fmt.Sprintf("%.0f", times[path][pageLoads/2]), fmt.Sprintf("%.0f", times[path][pageLoads-1]))
	}
	return nil
}

// overviewCost returns the CPU time that the manager uses in a time with an open overview, and in as much time without.
func (s *server) overviewCost(ctx context.Context, length time.Duration) (open, closed time.Duration, err error) {
	wait := func() { _ = sleep.For(ctx, length) } // The end of ctx is reported below.
	_, stop, err := s.newBrowser(ctx)
	if err != nil {
		return 0, 0, err
	}
	open, _, err = s.cpuDuring(wait)
	stop()
	if err != nil {
		return 0, 0, err
	}
	if closed, _, err = s.cpuDuring(wait); err != nil {
		return 0, 0, err
	}
	return open, closed, ctx.Err()
}

// viewPages prints what an overview costs each manager that stays open for a time, and how soon its views are drawn.
func viewPages(ctx context.Context, servers []*server, length time.Duration) error {
	open, closed := make([]time.Duration, len(servers)), make([]time.Duration, len(servers))
	var viewers errgroup.Group
	for i, s := range servers {
		viewers.Go(func() (err error) {
			open[i], closed[i], err = s.overviewCost(ctx, length)
			return err
		})
	}
	if err := viewers.Wait(); err != nil {
		return err
	}
	costs := newTable("manager", "overview open, CPU s", "closed, CPU s", "difference")
	seconds := func(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }
	for i, s := range servers {
		costs.row(s.name, seconds(open[i]), seconds(closed[i]), seconds(open[i]-closed[i]))
	}
	fmt.Printf("\nThe overview was open for %v, and then closed as long.\n\n", length)
	costs.print()

	times := newTable("view", "manager", "median until drawn, ms", "slowest")
	for _, s := range servers {
		if err := s.timeViews(ctx, times); err != nil {
			return err
		}
	}
	fmt.Println()
	times.print()
	return nil
}
