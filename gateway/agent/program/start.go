package program

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
)

// savedProgram lets the next agent find a program that outlived this one.
type savedProgram struct {
	PID      int               `json:"pid"`
	Start    string            `json:"start"` // as the kernel counts it: pids come again
	Instance string            `json:"instance"`
	Relay    string            `json:"relay"`
	Revision binnacle.Revision `json:"revision"`
	SHA256   string            `json:"sha256"` // of the configuration it runs
}

// start runs the program with the current configuration file.
func (pr *Program) start(effective []byte) (*process.Process, error) {
	p := process.New()
	c := &conductor{pr: pr, p: p, loaded: effective}
	p.Conductor = c
	pr.serving.Store(c)
	out, err := pr.startOutput(p.Instance)
	if err != nil {
		return nil, err
	}
	defer out.in.Close()
	cmd := exec.Command(pr.Command[0], pr.Command[1:]...)
	cmd.Env = append(pr.environment(p), "BINNACLE_CONFIG_FILE="+pr.file)
	cmd.Stdout, cmd.Stderr = out.in, out.in
	// A terminal's signals must reach only the agent.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.Start(cmd, pr.host.DieWithParent, func(err error) error {
		p.ClearGroup()
		switch {
		case p.Stopping():
			go out.last() // nobody asks why
			if err == nil {
				return nil
			}
		case err == nil:
			err = errors.New("exit status 0, but it must run in the foreground")
			fallthrough
		default:
			if last := out.last(); last != "" {
				err = fmt.Errorf("%w: %s", err, last)
			}
		}
		return fmt.Errorf("%s: %w", filepath.Base(pr.Command[0]), err)
	}); err != nil {
		return nil, fmt.Errorf("start %s: %w", pr.Command[0], err)
	}
	pr.log.Info("program started", "command", pr.Command[0], "program_pid", p.PID, "instance", p.Instance)
	return p, nil
}

// environment lets the program's telemetry find the agent, and names it.
// What the operator has set in the agent's environment is kept, except for the
// OTLP endpoint and the name of the process.
func (pr *Program) environment(p *process.Process) []string {
	var env []string
	attrs, named := "", false
	for _, kv := range os.Environ() {
		k, v, _ := strings.Cut(kv, "=")
		switch k {
		case "OTEL_RESOURCE_ATTRIBUTES":
			attrs = v
			named = named || strings.Contains(","+v, ",service.name=")
			continue
		case "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_PROTOCOL", "NOTIFY_SOCKET":
			continue
		case "OTEL_SERVICE_NAME":
			named = true
		}
		env = append(env, kv)
	}
	add := []string{"service.instance.id=" + p.Instance}
	if host, err := os.Hostname(); err == nil {
		add = append(add, "host.name="+url.PathEscape(host))
	}
	if attrs != "" {
		add = append([]string{attrs}, add...)
	}
	if !named {
		env = append(env, "OTEL_SERVICE_NAME="+filepath.Base(pr.Command[0]))
	}
	return append(env,
		"OTEL_EXPORTER_OTLP_ENDPOINT="+pr.relayPort.URL, "OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf",
		"OTEL_RESOURCE_ATTRIBUTES="+strings.Join(add, ","))
}

// LeftBehind finds the program that an agent before this one started, nil if
// there is none.
func (pr *Program) LeftBehind() *process.Process {
	var s savedProgram
	if err := pr.loadJSON(fileProgram, &s); err != nil {
		return nil
	}
	if start, err := process.StartTime(s.PID); err != nil || start != s.Start {
		if err != nil {
			pr.clearGroup(s.PID)
		}
		return nil
	}
	p := process.LeftBehind(s.PID, s.Instance, time.Now(), true)
	c := &conductor{pr: pr, p: p}
	c.revision.Store(uint64(s.Revision))
	if b, _, err := pr.changedByHand(); err == nil && hashOf(b) == s.SHA256 {
		c.loaded = b
	}
	p.Conductor = c
	pr.serving.Store(c)
	if "http://"+s.Relay != pr.relayPort.URL {
		var err error
		if p.Relay, err = pr.host.Relay.Open(s.Relay, c.current); err != nil {
			pr.log.Warn("the telemetry of a program that outlived its agent is lost until it is restarted", "program_pid", s.PID, "err", err)
		}
	}
	pr.log.Info("took over the program of an earlier agent", "program_pid", s.PID)
	go func() {
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for range tick.C {
			if start, err := process.StartTime(s.PID); err != nil || start != s.Start {
				break
			}
		}
		if p.Relay != nil {
			p.Relay.Close()
		}
		p.ClearGroup()
		err := errors.New("it exited with an unknown status, because an earlier agent started it")
		time.Sleep(outputTimeout / 10) // for the process that has its output
		if last := takeLastWords(pr.outputFile(s.Instance)); last != "" {
			err = fmt.Errorf("%w: %s", err, last)
		}
		p.Ended(err)
	}()
	return p
}

// clearGroup ends what a program that died along with its agent has left in its
// group: children that hold the port which the next one needs. Only those that run
// the program's own file: the group's number may be somebody else's by now.
func (pr *Program) clearGroup(group int) {
	path, err := exec.LookPath(pr.Command[0])
	if err != nil {
		return
	}
	own, err := os.Stat(path)
	if err != nil {
		return
	}
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		return
	}
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil {
			continue
		}
		if g, err := syscall.Getpgid(pid); err != nil || g != group {
			continue
		}
		exe, err := os.Stat(filepath.Join(dir, "exe"))
		if err != nil || !os.SameFile(own, exe) {
			continue
		}
		pr.log.Warn("stopping a process left behind by an earlier agent's program", "process_pid", pid)
		syscall.Kill(pid, syscall.SIGKILL) //nolint:errcheck // it has ended, then
	}
}
