// Package program runs any gateway in the place of our own worker: a stock
// KrakenD, nginx or whatever reads a file and listens. What a worker is asked for
// over its control socket is done with files, commands and signals; what those
// cannot do (two at a time on one socket, a drain) is left out.
//
// The agent decides when to start the program, and with which configuration.
package program

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/gateway/agent/process"
	"github.com/binnacle-project/binnacle/gateway/agent/relay"
)

// State keeps files of the node over restarts, each whole or not at all. Load
// returns fs.ErrNotExist for what was never saved.
type State interface {
	Save(name string, body []byte) error
	Load(name string) ([]byte, error)
}

// Names of the files in State.
const (
	fileOwnConfig = "own.conf"
	fileWritten   = "written.json"
	fileProgram   = "program.json"
)

// Host is the part of the node that a program uses.
type Host struct {
	// ConfigFile is what the program reads and the agent writes.
	ConfigFile string
	State      State
	Dir        string // where State keeps its files
	Relay      *relay.Relay
	// Output is a command that passes on what the program writes, as a worker
	// with control.Launch.Output does.
	Output []string
	Log    *slog.Logger
	// DieWithParent ends the program with this process, whatever ends it.
	DieWithParent bool
}

// Program is the supervised program of one node. One goroutine owns it.
type Program struct {
	Options
	host   Host
	log    *slog.Logger
	file   string
	secret bool // values of this node were filled in

	// way is where programs send their telemetry, one after the other.
	relayPort *relay.Port
	serving   atomic.Pointer[conductor] // whose telemetry it is; nil before the first
	// written are the hashes of what we wrote to file, newest first: any other
	// content is a change by hand.
	written []string
}

// New returns the program and the node's own file: its content before an agent
// first wrote to it, or the latest manual edit.
func New(o Options, host Host) (*Program, []byte, error) {
	pr := &Program{Options: o, host: host, log: host.Log.With("part", "program"), file: host.ConfigFile}
	if err := pr.loadJSON(fileWritten, &pr.written); err != nil && !errors.Is(err, fs.ErrNotExist) {
		pr.log.Warn("could not read the record of earlier writes to the configuration file", "err", err)
	}
	own, err := pr.findOwn()
	if err != nil {
		return nil, nil, err
	}
	return pr, own, pr.openRelayPort()
}

// findOwn returns the node's own file.
func (pr *Program) findOwn() ([]byte, error) {
	b, changed, err := pr.changedByHand()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err == nil && changed {
		return b, pr.KeepOwn(b)
	}
	own, oerr := pr.host.State.Load(fileOwnConfig)
	if oerr != nil {
		return nil, fmt.Errorf("the node's own configuration: %w; put one at %s", errors.Join(err, oerr), pr.file)
	}
	return own, nil
}

// openRelayPort opens the port for telemetry: the configured one, else that of an
// earlier agent, else a free one.
func (pr *Program) openRelayPort() (err error) {
	want := relay.AnyPort
	var s savedProgram
	if pr.OTLPPort != 0 {
		want = fmt.Sprintf("127.0.0.1:%d", pr.OTLPPort)
	} else if pr.loadJSON(fileProgram, &s) == nil && s.Relay != "" {
		want = s.Relay
	}
	pr.relayPort, err = pr.host.Relay.Open(want, pr.revision)
	if err != nil && want != relay.AnyPort {
		if pr.OTLPPort != 0 {
			pr.log.Error("the telemetry port is in use by another program; using a different port, so telemetry sent to the old one is lost", "err", err)
		}
		pr.relayPort, err = pr.host.Relay.Open(relay.AnyPort, pr.revision)
	}
	return err
}

// revision returns the revision that incoming telemetry belongs to.
func (pr *Program) revision() binnacle.Revision {
	if c := pr.serving.Load(); c != nil {
		return c.current()
	}
	return 0
}

// Close closes the port for telemetry.
func (pr *Program) Close() { pr.relayPort.Close() }

// KeepOwn keeps the node's own file, which a revision may replace.
func (pr *Program) KeepOwn(b []byte) error {
	// Twice: it is written rarely, and must have a version before it as well.
	if err := pr.host.State.Save(fileOwnConfig, b); err != nil {
		return err
	}
	return pr.host.State.Save(fileOwnConfig, b)
}

// Reread checks whether somebody changed the configuration file by hand. If so,
// the file is put back as it was, runs, and its new content is returned.
func (pr *Program) Reread(runs []byte) (b []byte, changed bool, err error) {
	if b, changed, err = pr.changedByHand(); err != nil || !changed {
		return nil, false, err
	}
	if err := pr.install(runs); err != nil {
		return nil, false, fmt.Errorf("restore the previous file: %w", err)
	}
	return b, true, nil
}

// Launch starts the program with a configuration. It works only once Apply of
// the process has returned. The port is closed from the end of old, if there is
// one, until then. On error nothing runs.
func (pr *Program) Launch(effective []byte, old *process.Process, limit time.Duration) (*process.Process, error) {
	if old != nil {
		pr.log.Info("restarting the program; it does not serve traffic until it is back")
		if err := old.Stop(limit); err != nil {
			pr.log.Warn("the program did not exit cleanly", "err", err)
		}
	}
	if err := pr.install(effective); err != nil {
		return nil, err
	}
	return pr.start(effective)
}

// PutBack restores the previous configuration file after a revision has failed.
func (pr *Program) PutBack(effective []byte) error { return pr.install(effective) }

// Check runs the check command on a configuration.
func (pr *Program) Check(ctx context.Context, effective []byte) error {
	if pr.Options.Check == "" {
		return nil
	}
	// KrakenD chooses its parser by the extension.
	candidate := filepath.Join(filepath.Dir(pr.file), ".candidate."+filepath.Base(pr.file))
	if err := pr.writeBeside(candidate, effective); err != nil {
		return err
	}
	defer os.Remove(candidate)
	return pr.runCheck(ctx, candidate)
}

func (pr *Program) saveJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return pr.host.State.Save(name, b)
}

func (pr *Program) loadJSON(name string, v any) error {
	b, err := pr.host.State.Load(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("load %s: %w", name, err)
	}
	return nil
}

func hashOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}
