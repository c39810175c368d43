package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// This file times each interface of a manager that has a team's past, and of one that has ten times as much.

// everydayCPU is what no everyday view may take on the large manager.
const everydayCPU = 200 * time.Millisecond

// teamOptions are the flags of the verb interfaces. It passes scale and end to play-past.
type teamOptions struct {
	seed  uint64
	scale int
	end   int64
}

func (o *teamOptions) declare(f *flag.FlagSet) {
	f.Uint64Var(&o.seed, "seed", 1, "seed of the incidents")
	f.IntVar(&o.scale, "scale", 10, "how many times as much the large team has")
	f.Int64Var(&o.end, "end", 0, "the Unix time at which the past ends (play-past)")
}

// A cost is that of one job. Its memory is what a manager allocates for it, or the peak of a command.
type cost struct {
	cpu    time.Duration
	memory float64
	err    error
}

func interfaces(ctx context.Context, o options) error {
	builds := slices.Concat([]contender{defaultManager("binnacle", "--otlp-anonymous")}, besides(o, defaultManager("", "--otlp-anonymous")))
	for _, build := range builds {
		build.env = containerOf(2048)
		var costs [2]map[string]cost
		for i, scale := range []int{1, o.team.scale} {
			var err error
			if costs[i], err = timeTeam(ctx, o, build, scale); err != nil {
				return fmt.Errorf("%s at scale %d: %w", build.name, scale, err)
			}
		}
		printGrowth(costs[0], costs[1])
	}
	return nil
}

// printGrowth prints the costliest jobs first.
func printGrowth(small, large map[string]cost) {
	var names []string
	for name := range large {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(large[b].cpu, large[a].cpu) })
	millis := func(c cost) string { return fmt.Sprintf("%.0f", c.cpu.Seconds()*1000) }
	mebibytes := func(c cost) string { return fmt.Sprintf("%.1f", c.memory/(1<<20)) }
	growth := func(from, to, least float64) string { return fmt.Sprintf("%.1f", max(to, least)/max(from, least)) }
	t := newTable("interface", "CPU ms", "large", "growth", "MiB", "large", "growth", "remark")
	for _, name := range names {
		s, l := small[name], large[name]
		remark := ""
		if err := cmp.Or(l.err, s.err); err != nil {
			remark = fmt.Sprintf("%.90s", binnacle.Line(err.Error()))
		} else if l.cpu > everydayCPU {
			remark = "over " + everydayCPU.String()
		}
		t.row(name, millis(s), millis(l), growth(float64(s.cpu), float64(l.cpu), float64(time.Millisecond)),
			mebibytes(s), mebibytes(l), growth(s.memory, l.memory, 1<<20), remark)
	}
	fmt.Println("\nA growth counts each cost as at least 1 ms and 1 MiB.")
	t.print()
}

// timeTeam runs a manager with a team's past and present, and returns the median cost of each job.
func timeTeam(ctx context.Context, o options, build contender, scale int) (map[string]cost, error) {
	t, past, err := keptPast(ctx, o, scale)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(o.dir, "manager-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	s, err := startWithPast(ctx, o, build, t, past, dir)
	if err != nil {
		return nil, err
	}
	defer s.stop()

	var present sync.WaitGroup
	defer present.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	if err := t.playPresent(ctx, o, s, &present, fail); err != nil {
		return nil, err
	}
	if err := t.configure(ctx, s); err != nil {
		return nil, err
	}
	if err := cmp.Or(sleep.For(ctx, stockInterval), s.waitIdle(ctx)); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	jobs, stop, err := t.jobs(ctx, o, s)
	if err != nil {
		return nil, err
	}
	defer stop()
	costs, err := timeJobs(ctx, o, s, slices.DeleteFunc(jobs, func(j job) bool { return !o.only.MatchString(j.name) }))
	_, peak := s.memory()
	fmt.Printf("%s with %d services, %d endpoints, %d incidents and %d days peaked at %s MiB.\n", s.name, t.services, t.endpoints, t.incidents, t.days, mib(peak))
	return costs, cmp.Or(context.Cause(ctx), err)
}

// keptPast returns a team and the directory of its traffic. It plays that unless -dir has it from an earlier run.
func keptPast(ctx context.Context, o options, scale int) (_ team, dir string, _ error) {
	dir = filepath.Join(o.dir, fmt.Sprintf("past-%d-%d", o.team.seed, scale))
	if kept, err := os.Stat(dir); err == nil {
		return newTeam(o.team.seed, scale, kept.ModTime()), dir, nil
	}
	end := time.Now().Truncate(beat)
	self, err := os.Executable()
	if err != nil {
		return team{}, "", err
	}
	unfinished := dir + ".part"
	if err := os.RemoveAll(unfinished); err != nil {
		return team{}, "", err
	}
	play := exec.CommandContext(ctx, self, "play-past", "-dir", unfinished, "-seed", fmt.Sprint(o.team.seed), "-scale", fmt.Sprint(scale), "-end", fmt.Sprint(end.Unix()))
	if out, err := play.CombinedOutput(); err != nil {
		return team{}, "", fmt.Errorf("play the past: %w: %s", err, out)
	}
	return newTeam(o.team.seed, scale, end), dir, errors.Join(os.Chtimes(unfinished, end, end), os.Rename(unfinished, dir))
}

// startWithPast has a manager create its control state, and starts it again with a copy of the past.
func startWithPast(ctx context.Context, o options, build contender, t team, past, dir string) (*server, error) {
	s, err := start(ctx, build, o.bin, dir)
	if err != nil {
		return nil, err
	}
	s.stop()
	data := filepath.Join(s.dir, "data")
	for _, folder := range []string{"metrics", "activity"} {
		if err := os.RemoveAll(filepath.Join(data, folder)); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(os.CopyFS(data, os.DirFS(past)), t.storeIncidents(ctx, filepath.Join(data, "state"))); err != nil {
		return nil, err
	}
	return start(ctx, build, o.bin, dir)
}

// playPresent has both replicas of each service export until ctx ends. The first also traces the requests of all.
func (t team) playPresent(ctx context.Context, o options, s *server, running *sync.WaitGroup, fail func(error)) error {
	const replicas = 2

	o.stock.endpoints = t.endpoints / t.services
	spans, err := recordStockSpans(ctx, o)
	if err != nil {
		return err
	}
	f := &stockFleet{servers: []*server{s}, rate: serviceRate / replicas, next: time.Now()}
	f.refusals = make([]atomic.Int64, len(f.servers))
	for replica := range replicas {
		for service := range t.services {
			f.gateways = append(f.gateways, t.gatewayOf(service, replica, f.next.Add(-stockInterval)))
		}
	}
	running.Go(func() {
		for ctx.Err() == nil {
			if err := f.exportNext(ctx); err != nil {
				fail(err)
			}
		}
	})
	endless := &schedule{nodes: 1, begin: time.Now().Add(time.Second), end: time.Now().AddDate(1, 0, 0)}
	running.Go(func() {
		fail(endless.play(ctx, []flow{stockSpanFlow(spans, float64(serviceRate*t.services), f.servers)}))
	})
	return sleep.For(ctx, stockInterval)
}

// configure gives a manager two revisions and a rollout, and gives each service an objective, a mark, a deploy of a backend
// and some silences.
func (t team) configure(ctx context.Context, s *server) error {
	const silences = 3

	admin, _, err := s.admin()
	if err != nil {
		return err
	}
	first := api.NewRevision{Config: t.configuration("2s")}
	first.Sources = &api.Sources{Main: "krakend.tmpl", Files: map[string]string{"krakend.tmpl": string(first.Config)}}
	for _, revision := range []api.NewRevision{first, {Config: t.configuration("3s")}} {
		created, err := admin.CreateRevision(ctx, binnacle.DefaultGroup, revision)
		if err != nil {
			return err
		}
		if _, err := admin.StartRollout(ctx, binnacle.DefaultGroup, api.NewRollout{Revision: created.Number, Strategy: "all", Consent: true}); err != nil {
			return err
		}
	}
	for service := range t.services {
		name := serviceName(service)
		first, _ := t.endpointsOf(service)
		_, err := admin.SetObjective(ctx, api.ObjectiveSetting{ObjectiveScope: api.ObjectiveScope{Service: name}, Target: 99})
		if err != nil {
			return err
		}
		target := api.MarkTarget{Service: name, Route: routeOf(first)}
		if _, err := admin.SetMark(ctx, api.MarkSetting{MarkTarget: target, Level: "vital"}); err != nil {
			return err
		}
		deploy := api.NewBackendDeploy{Backend: fmt.Sprintf("service-%d.internal", first%backends), Version: "2", Service: name}
		if _, err := admin.RecordBackendDeploy(ctx, deploy); err != nil {
			return err
		}
		for i := range silences {
			matchers := []api.Matcher{{Name: "service", Value: name}, {Name: "endpoint", Value: routeOf(first + i)}}
			if _, err := admin.CreateSilence(ctx, api.SilenceRequest{Matchers: matchers, Duration: "1d", Reason: "Work"}); err != nil {
				return err
			}
		}
	}
	return nil
}

// timeJobs runs all jobs in turn, -reps times, so that few find the results of their last run cached.
// It takes off what the manager uses meanwhile for its exports, and for telling its usage.
func timeJobs(ctx context.Context, o options, s *server, jobs []job) (map[string]cost, error) {
	const quiet, looks = time.Second, 11

	var idling, asking []cost
	for range looks {
		asking = append(asking, s.usedDuring(func() error { return nil }))
		idling = append(idling, s.usedDuring(func() error { return sleep.For(ctx, quiet) }))
	}
	idle, nothing := medianCost(idling), medianCost(asking)
	if err := cmp.Or(nothing.err, idle.err); err != nil {
		return nil, err
	}
	idle.memory = max(idle.memory-nothing.memory, 0)
	var profiling sync.WaitGroup
	var profileErr error
	profiling.Go(func() { profileErr = saveProfiles(ctx, o, []*server{s}) })
	runs := map[string][]cost{}
	for _, j := range slices.Repeat(jobs, o.reps) {
		var own cost
		began := time.Now()
		c := s.usedDuring(func() error {
			own = j.run()
			return own.err
		})
		share := float64(time.Since(began)) / float64(quiet)
		c.cpu = max(c.cpu-time.Duration(share*float64(idle.cpu)), 0) + own.cpu
		c.memory = cmp.Or(own.memory, max(c.memory-nothing.memory-share*idle.memory, 0))
		runs[j.name] = append(runs[j.name], c)
	}
	profiling.Wait()
	medians := map[string]cost{}
	for name, all := range runs {
		medians[name] = medianCost(all)
	}
	return medians, cmp.Or(ctx.Err(), profileErr)
}

func medianCost(all []cost) cost {
	slices.SortFunc(all, func(a, b cost) int { return cmp.Compare(a.cpu, b.cpu) })
	return all[len(all)/2]
}

// usedDuring returns what the manager uses while f runs.
func (s *server) usedDuring(f func() error) (c cost) {
	const allocated = "go_memstats_alloc_bytes_total"

	before, err := usageOf([]*server{s})
	if err != nil {
		return cost{err: err}
	}
	c.cpu, _, err = s.cpuDuring(func() { c.err = f() })
	after, afterErr := usageOf([]*server{s})
	if err := cmp.Or(err, afterErr); err != nil {
		return cost{err: err}
	}
	c.memory = after[0][allocated] - before[0][allocated]
	return c
}
