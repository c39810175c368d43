// Command gateway measures our gateway beside a plain Lura gateway, which stands
// for KrakenD, on the same configuration and with the same GOGC. It also runs ours
// with the fast path off, and a bare net/http server and client that only copy
// bytes.
//
// The everyday part runs the built programs instead, with tokens, bodies, TLS and access
// logs, beside Lura with KrakenD's modules and nginx. The failures part runs the built gateway
// with requests that fail.
//
// Elsewhere each is a process of this same program, so that all link the same modules, as
// KrakenD does. They take short turns in rotating order, and each ratio compares
// turns of one round. CPU time can be compared on a busy machine; latency needs a
// quiet one.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

const (
	quickParts = "cpu,memory,latency"
	allParts   = quickParts + ",connections,profile,everyday,failures"
)

// bench is one run.
type bench struct {
	rounds     int           // of CPU time
	slowRounds int           // of the other parts
	pacedTurn  time.Duration // of latency
	backend    *process

	// These are for the parts everyday and failures.
	bin, beside, pgo string
	rows             *regexp.Regexp
}

func main() {
	quick := flag.Bool("quick", false, "take fewer and shorter turns, to end within two minutes on two idle cores")
	parts := flag.String("parts", "", "what to measure (default "+allParts+"; with -quick "+quickParts+")")
	role := flag.String("role", "", "serve as this contender or as the backend; the benchmark sets it for its own processes")
	backend := flag.String("backend", "", "addresses of the backend, for -role")
	file := flag.String("file", "", "configuration, for -role")
	b := &bench{rounds: 31, slowRounds: 9, pacedTurn: 3 * time.Second, rows: regexp.MustCompile("")}
	flag.StringVar(&b.bin, "bin", "bin", "directory of the programs for the parts everyday and failures")
	flag.StringVar(&b.beside, "beside", "", "directory of another binnacle-gateway, which becomes the baseline of the parts everyday and failures")
	flag.StringVar(&b.pgo, "pgo", "", "file to which the everyday part writes a CPU profile for the compiler, instead of comparing")
	flag.TextVar(b.rows, "rows", b.rows, "regular expression that selects rows of the parts everyday and failures")
	flag.Parse()

	var err error
	switch {
	case *role == roleModules:
		err = serveModules(*file)
	case *role != "":
		err = serve(*role, *backend)
	case *quick:
		b.rounds, b.slowRounds, b.pacedTurn = 5, 3, 800*time.Millisecond
		err = b.run(cmp.Or(*parts, quickParts))
	default:
		err = b.run(cmp.Or(*parts, allParts))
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
		"everyday": func([]*process) error { return b.everyday() },
		"failures": func([]*process) error { return b.failures() },
	}
	if parts == "everyday" || parts == "failures" { // they start their own contenders
		return known[parts](nil)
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
