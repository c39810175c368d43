// Command gateway measures our gateway beside a plain Lura gateway, which stands
// for KrakenD, on the same configuration and with the same GOGC. It also runs ours
// with the fast path off, and a bare net/http server and client that only copy
// bytes.
//
// Each is a process of this same program, so that all link the same modules, as
// KrakenD does. They take short turns in rotating order, and each ratio compares
// turns of one round. CPU time can be compared on a busy machine; latency needs a
// quiet one.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"
)

const (
	quickParts = "cpu,memory,latency"
	allParts   = quickParts + ",connections,profile"
)

// bench is one run.
type bench struct {
	rounds     int           // of CPU time
	slowRounds int           // of the other parts
	pacedTurn  time.Duration // of latency
	backend    *process
}

func main() {
	quick := flag.Bool("quick", false, "take fewer and shorter turns, to end within two minutes on two idle cores")
	parts := flag.String("parts", "", "what to measure (default "+allParts+"; with -quick "+quickParts+")")
	role := flag.String("role", "", "serve as this contender or as the backend; the benchmark sets it for its own processes")
	backend := flag.String("backend", "", "addresses of the backend, for -role")
	flag.Parse()

	var err error
	switch {
	case *role != "":
		err = serve(*role, *backend)
	case *quick:
		err = (&bench{rounds: 5, slowRounds: 3, pacedTurn: 800 * time.Millisecond}).run(cmp.Or(*parts, quickParts))
	default:
		err = (&bench{rounds: 31, slowRounds: 9, pacedTurn: 3 * time.Second}).run(cmp.Or(*parts, allParts))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func (b *bench) run(parts string) (err error) {
	if b.backend, err = start(roleBackend, ""); err != nil {
		return err
	}
	defer b.backend.stop()
	known := map[string]func([]*process) error{
		"cpu": b.cpu, "memory": b.memory, "latency": b.latency, "connections": b.connections, "profile": b.profile,
	}
	var all []*process
	for _, role := range contenders {
		p, err := start(role, b.backend.addrs)
		if err != nil {
			return err
		}
		defer p.stop()
		all = append(all, p)
	}
	if err := sameAnswers(all); err != nil {
		return err
	}
	for name := range strings.SplitSeq(parts, ",") {
		if known[name] == nil {
			return fmt.Errorf("-parts: %q is none of %s", name, allParts)
		}
		if err := known[name](all); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}
