package program

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Options say how to run a program and how to speak to it.
type Options struct {
	// Command starts it. It must stay in the foreground, and listens itself.
	Command []string
	// Check is a shell command that fails for a file that the program would not
	// run. {} stands for the file to check, which lies beside ConfigFile; it is
	// also in $BINNACLE_CONFIG_FILE. Empty checks nothing.
	Check string
	// Reload makes the program read ConfigFile again without an interruption: the
	// name of a signal (HUP), or a shell command with $BINNACLE_PID and
	// $BINNACLE_CONFIG_FILE. Empty restarts it.
	Reload string
	// Health is where it answers while it works: http://host:port/path (any
	// status below 400) or tcp://host:port. If it is empty, a running process counts
	// as healthy.
	Health string
	// StopSignal asks it to stop gracefully; 0 is SIGTERM.
	StopSignal syscall.Signal
	// OTLPPort is the loopback port for the program's telemetry (OTLP over
	// HTTP); 0 is a free one, which stays the same over restarts where it can.
	OTLPPort int
	// Settle is how long it may take to answer at Health after a start or a
	// reload; 0 is 15 seconds.
	Settle time.Duration
}

const (
	// aliveFor is how long a program must live to count as started or reloaded.
	aliveFor = time.Second
	// callTime bounds one health probe.
	callTime = 5 * time.Second
	// maxCheckText is how much of a command's output is reported.
	maxCheckText = 4 << 10
	// maxProgramConfig bounds a configuration, as the manager does.
	maxProgramConfig = 8 << 20
)

// Validate sets defaults and reports invalid options.
func (o *Options) Validate() error {
	if o.StopSignal == 0 {
		o.StopSignal = syscall.SIGTERM
	}
	if o.Settle <= 0 {
		o.Settle = 15 * time.Second
	}
	var errs []error
	if len(o.Command) == 0 {
		errs = append(errs, errors.New("supervise: specify the command to run after --"))
	}
	if o.Check != "" && !strings.Contains(o.Check, "{}") && !strings.Contains(o.Check, "BINNACLE_CONFIG_FILE") {
		errs = append(errs, fmt.Errorf(`check %q: use {} as a placeholder for the file, as in "nginx -t -c {}"`, o.Check))
	}
	if o.OTLPPort < 0 || o.OTLPPort > 65535 {
		errs = append(errs, fmt.Errorf("otlp-port %d: want a port from 1 to 65535", o.OTLPPort))
	}
	if o.Health != "" {
		if u, err := url.Parse(o.Health); err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" && (u.Scheme != "tcp" || u.Port() == "") {
			errs = append(errs, fmt.Errorf("health %q: want http://host:port/path or tcp://host:port", o.Health))
		}
	}
	return errors.Join(errs...)
}

// Port is where the program listens, as far as the health address says it; 0 if
// it does not.
func (o *Options) Port() int {
	u, err := url.Parse(o.Health)
	if err != nil || u.Host == "" {
		return 0
	}
	if n, err := strconv.Atoi(u.Port()); err == nil {
		return n
	}
	return map[string]int{"http": 80, "https": 443}[u.Scheme]
}
