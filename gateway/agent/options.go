package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/agent/program"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/licensing"
)

// GossipOff as Options.Gossip makes a node poll only, for networks where
// members cannot reach each other.
const GossipOff = "off"

// Options configure an agent. They come from DefaultOptions, the @cluster block and the
// command line.
type Options struct {
	// ConfigFile is the node's own file, read at the start and on Reload.
	ConfigFile string
	// ReadFile reads it as JSON; nil means os.ReadFile.
	ReadFile func(path string) ([]byte, error)
	// Managers are host:port of the node API of one manager group. The node
	// enrolls there, and falls back to them when those of its plan do not answer.
	Managers []string
	// TokenFile holds the join token. It is needed until the node is enrolled,
	// and again should the manager forget it.
	TokenFile string
	// Name, Group and Labels are proposed at enrollment; Name and Group may be
	// empty: the manager then chooses.
	Name   string
	Group  binnacle.Group
	Labels map[string]string
	// Advertise is host or host:port under which others reach this node; if empty, it is
	// detected.
	Advertise string
	// StateDir holds identity, plan, lease and the last good configurations.
	// No two agents may share it.
	StateDir string
	// Gossip is the bind address of gossip, or GossipOff.
	Gossip string
	// BootstrapListen is the bind address at which this node hands its group's
	// configuration to new nodes while no manager answers. Empty is off.
	BootstrapListen string
	// BootstrapPeers are host:port of such nodes. A new node asks them if no manager
	// answers.
	BootstrapPeers []string
	// Allow says which environment variables and files revisions may use.
	Allow krakendfile.AllowList
	// LuaLibs lets revisions use the Lua functions that reach files and processes.
	// Revisions that ran before this option existed are exempt.
	LuaLibs bool

	// Program, if not nil, is supervised instead of a worker, and ConfigFile is its
	// configuration, which the agent writes.
	Program *program.Options

	// WorkerCommand starts a worker. The command must call worker.Main.
	WorkerCommand []string
	// DieWithParent kills workers when this process ends for any reason. Otherwise a
	// worker keeps serving, and the next agent takes over its sockets.
	DieWithParent bool
	// LogFormat and LogLevel are passed on to workers.
	LogFormat string
	LogLevel  string

	// ServedAfter is how long a configuration must answer its probes to become
	// the last good one.
	ServedAfter time.Duration
	// DrainDelay is the longest time that a stopping node keeps serving, so that load
	// balancers can notice. Meanwhile it reports that it is not ready: to the manager, on
	// its health page and by Connection: close. The delay ends early after a second
	// without requests, except for supervised programs. Use 0 if there is no load
	// balancer.
	DrainDelay time.Duration
	// DrainTimeout bounds how long a worker finishes what it has in flight,
	// after the delay.
	DrainTimeout time.Duration
	// QueueBytes bounds telemetry that waits for the manager in memory.
	QueueBytes int64
	// SpoolBytes bounds telemetry that waits on disk, in StateDir, while the manager is
	// away. When the spool is full, the oldest data is dropped. A negative value disables
	// it, so that a long outage leaves a gap.
	SpoolBytes int64

	// VerifyLease checks leases; nil is licensing.VerifyLease.
	VerifyLease VerifyLease

	// Notify is called at each change of phase. It may be nil.
	Notify func(Phase)
	// OwnFileApplied gets the node's own file at the start, and after each reload that took effect.
	// It may be nil.
	OwnFileApplied func(raw []byte)

	Log     *slog.Logger
	Metrics *metrics.Set
}

// Phase is a stage of the node's lifecycle, as reported to a service manager.
type Phase int

// The phases. PhaseReady comes at the start and after each PhaseReloading.
const (
	PhaseReady Phase = iota + 1
	PhaseReloading
	PhaseStopping
)

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		Gossip:       fmt.Sprintf(":%d", binnacle.PortGossip),
		ServedAfter:  10 * time.Second,
		DrainTimeout: 10 * time.Second,
		DrainDelay:   5 * time.Second,
		QueueBytes:   relay.MaxQueueBytes,
		SpoolBytes:   relay.MaxSpoolBytes,
	}
}

// validate fills in defaults and checks the options.
func (o *Options) validate() error {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.Metrics == nil {
		o.Metrics = metrics.NewSet()
	}
	if o.Notify == nil {
		o.Notify = func(Phase) {}
	}
	if o.VerifyLease == nil {
		o.VerifyLease = licensing.VerifyLease
	}
	if o.OwnFileApplied == nil {
		o.OwnFileApplied = func([]byte) {}
	}
	if o.ReadFile == nil {
		o.ReadFile = os.ReadFile
	}
	if len(o.WorkerCommand) == 0 {
		exe, err := os.Executable()
		if err != nil {
			return fmt.Errorf("find this executable to start workers: %w", err)
		}
		o.WorkerCommand = []string{exe, "worker"}
	}
	d := DefaultOptions()
	if o.Gossip == "" {
		o.Gossip = d.Gossip
	}
	if o.ServedAfter <= 0 {
		o.ServedAfter = d.ServedAfter
	}
	if o.DrainTimeout <= 0 {
		o.DrainTimeout = d.DrainTimeout
	}
	if o.QueueBytes <= 0 {
		o.QueueBytes = d.QueueBytes
	}
	if o.SpoolBytes == 0 {
		o.SpoolBytes = d.SpoolBytes
	}
	var errs []error
	if len(o.Managers) == 0 {
		errs = append(errs, errors.New("manager: specify at least one, as host:port"))
	}
	for _, m := range o.Managers {
		if _, _, err := net.SplitHostPort(m); err != nil {
			errs = append(errs, fmt.Errorf("manager %q: want host:port: %w", m, err))
		}
	}
	if o.TokenFile == "" {
		errs = append(errs, errors.New("token_file: specify the file that holds the join token"))
	}
	if o.Program != nil {
		errs = append(errs, o.Program.Validate())
	}
	if o.StateDir == "" {
		errs = append(errs, errors.New("state_dir: specify a directory"))
	}
	if o.Name != "" {
		errs = append(errs, binnacle.CheckName("node", o.Name))
	}
	if o.Group != "" {
		errs = append(errs, binnacle.CheckName("group", string(o.Group)))
	}
	if o.Gossip != GossipOff {
		if _, _, err := net.SplitHostPort(o.Gossip); err != nil {
			errs = append(errs, fmt.Errorf("gossip %q: want a bind address such as %q, or %q: %w", o.Gossip, d.Gossip, GossipOff, err))
		}
	}
	if strings.ContainsAny(o.Advertise, "/ ") {
		errs = append(errs, fmt.Errorf("advertise %q: want host or host:port", o.Advertise))
	}
	return errors.Join(errs...)
}
