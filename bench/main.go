package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/fleet"
)

// options are the flags of all verbs.
type options struct {
	bin    string   // directory of the binaries
	beside []string // directories of other binnacle-managers
	dir    string   // data of the servers
	only   *regexp.Regexp
	nodes  int
	conns  int
	rounds int
	reps   int
	settle time.Duration
	pace   time.Duration
	length time.Duration

	recording string // directory of a real node's telemetry

	healthy     bool   // ingest, churn: no request fails
	exponential bool   // ingest: send exponential histograms
	restarts    bool   // enrolled: each export comes from a new process
	page        bool   // enrolled: a browser shows the manager's page
	listen      string // floor-server: its address

	profiles string // dashboards, ingest, churn, enrolled: directory for CPU profiles

	play  playOptions
	stock stockOptions
	view  viewOptions

	overload overloadOptions
	team     teamOptions
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) (err error) {
	verbs := map[string]func(context.Context, options) error{"dashboards": dashboards, "ingest": ingest, "churn": churn, "enrolled": enrolled, "fleet": playFleet, "overload": overload, "traces": traces, "group": group, "spans": groupSpans, "distant": distant, "query": query, "rollups": rollups, "interfaces": interfaces, "floor-server": floorServer, "play-past": playPast}
	if len(args) == 0 || verbs[args[0]] == nil {
		return fmt.Errorf("want one of dashboards, ingest, churn, enrolled, fleet, overload, traces, group, spans, distant, query, rollups or interfaces")
	}
	o := options{nodes: 100, rounds: 40, reps: 6, settle: 6 * time.Second, length: 2 * time.Minute}
	f := flag.NewFlagSet("bench "+args[0], flag.ContinueOnError)
	switch args[0] {
	case "churn":
		o.rounds, o.settle = 2, time.Second
	case "enrolled":
		o.settle = time.Minute
	case "traces":
		o.rounds = 5
	case "spans":
		o.nodes = 1000
		o.length = 40 * time.Second
	case "fleet":
		o.nodes, o.length = fleet.Wide.Nodes, time.Hour
		o.play.declare(f)
		o.view.declare(f, "")
	case "overload":
		o.nodes = 60
		o.length = 4 * time.Minute
		o.overload.declare(f)
	case "interfaces", "play-past":
		o.reps = 3
		o.team.declare(f)
	case "dashboards":
		o.nodes, o.length, o.settle = 20, 5*time.Minute, time.Minute
		o.stock.declare(f)
		o.view.declare(f, "stock")
	}
	var only string
	f.StringVar(&o.bin, "bin", "bin", "directory of binnacle-manager, prometheus and victoria-metrics")
	f.Func("beside", "directory of another binnacle-manager to compare with (dashboards, ingest, churn, enrolled, fleet, overload, spans, distant); may be given again", func(dir string) error {
		o.beside = append(o.beside, dir)
		return nil
	})
	f.StringVar(&o.dir, "dir", "", "directory for the servers' data (default a new one, removed at the end)")
	f.StringVar(&o.recording, "recording", "bin/recording", "directory that keeps a real node's telemetry for later runs (enrolled, overload, traces, spans, distant)")
	f.StringVar(&only, "only", "", "regular expression of contenders' names")
	f.IntVar(&o.nodes, "nodes", o.nodes, "nodes of the fleet")
	f.IntVar(&o.conns, "conns", 4, "connections to each server")
	f.IntVar(&o.rounds, "rounds", o.rounds, "exports of the fleet in one turn of a server")
	f.IntVar(&o.reps, "reps", o.reps, "turns of each server")
	f.DurationVar(&o.settle, "settle", o.settle, "how long a server may work on after a turn on that turn's account; the warm-up of enrolled; a round of settling of dashboards")
	f.StringVar(&o.profiles, "profiles", "", "directory for a CPU profile of each manager for the time of -for (dashboards, ingest, churn, enrolled)")
	f.DurationVar(&o.pace, "interval", 15*time.Second, "export interval of group")
	f.DurationVar(&o.length, "for", o.length, "how long enrolled, fleet, group and spans measure, and dashboards the ingest")
	f.BoolVar(&o.healthy, "healthy", false, "let all requests succeed; otherwise a third of them fail (ingest, churn)")
	f.BoolVar(&o.exponential, "exponential", false, "send exponential histograms (ingest)")
	f.BoolVar(&o.restarts, "restarts", false, "restart each node before each export, so that all series are new (enrolled)")
	f.BoolVar(&o.page, "page", true, "keep each manager's page open in Chromium (enrolled)")
	f.StringVar(&o.listen, "listen", "", "address of floor-server, which ingest starts itself")
	if err := f.Parse(args[1:]); err != nil {
		return err
	}
	if o.only, err = regexp.Compile(only); err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if o.dir == "" {
		if o.dir, err = os.MkdirTemp("", "binnacle-bench-"); err != nil {
			return err
		}
		defer os.RemoveAll(o.dir)
	}
	return verbs[args[0]](ctx, o)
}

// startAll starts the selected contenders. The caller must call stop.
func startAll(ctx context.Context, o options, cs ...contender) (all []*server, stop func(), err error) {
	stop = func() {
		for _, s := range all {
			if n := s.refused.Load(); n > 0 && !s.hasToldRefusals {
				fmt.Printf("\n%s was busy, and refused %d exports that were then sent again\n", s.name, n)
			}
			s.stop()
		}
	}
	for _, c := range cs {
		if c.bin == "" && !o.only.MatchString(c.name) {
			continue
		}
		s, err := start(ctx, c, o.bin, o.dir)
		if err != nil {
			stop()
			return nil, nil, err
		}
		all = append(all, s)
	}
	if len(all) == 0 {
		return nil, nil, fmt.Errorf("-only %s matches no contender", o.only)
	}
	return all, stop, nil
}
