// Package adopt turns an installed KrakenD systemd service into a supervised node, and
// back. It adds one drop-in, which runs the unit's own command under binnacle-gateway.
// The unit, its user and its configuration file stay unchanged. The node keeps its
// state in a separate folder.
package adopt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Options say which service becomes a node of which cluster.
type Options struct {
	// Service is the name of the unit, with or without .service.
	Service string
	// Gateway is the path of binnacle-gateway.
	Gateway string
	// Managers are host[:port] of the managers' node API.
	Managers []string
	// TokenFile holds the join token; the node gets a copy.
	TokenFile string
	// Flags are extra flags for binnacle-gateway supervise, each --name=value.
	Flags []string

	// Units and State are the folders of systemd: /etc/systemd/system and /var/lib.
	Units, State string
}

// Default folders of systemd.
const (
	DefaultUnits = "/etc/systemd/system"
	DefaultState = "/var/lib"
)

// dropIn is the name of the file that Adopt adds to the unit.
const dropIn = "binnacle.conf"

func (o *Options) name() string { return strings.TrimSuffix(o.Service, ".service") }

func (o *Options) dropIn() string {
	return filepath.Join(o.Units, o.name()+".service.d", dropIn)
}

// stateName is the folder of the node below State.
func (o *Options) stateName() string { return "binnacle-" + o.name() }

// Adopt makes the service a node and restarts it. If it fails to start, Adopt restores
// the original service.
func Adopt(ctx context.Context, o Options) error {
	if _, err := os.Stat(o.dropIn()); err == nil {
		return fmt.Errorf("%s is already a node (%s); `binnacle-gateway release %s` restores the original service", o.name(), o.dropIn(), o.name())
	}
	text, err := systemctl(ctx, "cat", o.name()+".service")
	if err != nil {
		return fmt.Errorf("read the systemd unit of %s: %w", o.name(), err)
	}
	c, err := unit(text).command()
	if err != nil {
		return fmt.Errorf("find the command in the systemd unit of %s: %w", o.name(), err)
	}
	if !hasFlag(o.Flags, "health") {
		health, err := healthOf(unit(text), c)
		if err != nil {
			return fmt.Errorf("find the health address in %s: %w; set it with --health", c.config, err)
		}
		o.Flags = append(slices.Clip(o.Flags), "--health="+health)
	}
	if err := o.giveToken(); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(o.dropIn()), 0o755); err != nil {
		return fmt.Errorf("adopt %s: %w", o.name(), err)
	}
	if err := atomicfile.Write(o.dropIn(), []byte(o.text(c)), 0o644); err != nil {
		return fmt.Errorf("adopt %s: %w", o.name(), err)
	}
	if err := o.restart(ctx); err != nil {
		return errors.Join(fmt.Errorf("%s failed to start as a node and was restored; see `journalctl -u %s` for the reason: %w", o.name(), o.name(), err), Release(context.WithoutCancel(ctx), o))
	}
	return nil
}

// Release restores the original service and restarts it. It keeps the node's state, so
// the node has the same identity if it is adopted again.
func Release(ctx context.Context, o Options) error {
	if err := os.Remove(o.dropIn()); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not a node: %s does not exist", o.name(), o.dropIn())
	} else if err != nil {
		return fmt.Errorf("release %s: %w", o.name(), err)
	}
	os.Remove(filepath.Dir(o.dropIn())) //nolint:errcheck // others may have drop-ins there
	if err := o.restart(ctx); err != nil {
		return fmt.Errorf("restart %s: %w", o.name(), err)
	}
	return nil
}

func hasFlag(flags []string, name string) bool {
	return slices.ContainsFunc(flags, func(f string) bool { return strings.HasPrefix(f, "--"+name+"=") })
}

func (o *Options) restart(ctx context.Context) error {
	if _, err := systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	_, err := systemctl(ctx, "restart", o.name()+".service")
	return err
}

// giveToken puts a copy of the join token where the service's user can read it:
// systemd gives the folder to that user.
func (o *Options) giveToken() error {
	token, err := textfile.ReadFile(o.TokenFile, textfile.MaxSettingsBytes)
	if err != nil {
		return fmt.Errorf("join token: %w", err)
	}
	dir := filepath.Join(o.State, o.stateName())
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("join token: %w", err)
	}
	file := filepath.Join(dir, "join.token")
	if err := atomicfile.Write(file, token, 0o600); err != nil {
		return fmt.Errorf("join token: %w", err)
	}
	fi, err := os.Stat(dir)
	if err != nil {
		return fmt.Errorf("join token: %w", err)
	}
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		if err := os.Chown(file, int(st.Uid), int(st.Gid)); err != nil {
			return fmt.Errorf("join token: %w", err)
		}
	}
	return nil
}

// text returns the content of the drop-in.
func (o *Options) text(c command) string {
	state := "%S/" + o.stateName()
	file := state + "/krakend" + filepath.Ext(c.config)
	args := []string{o.Gateway, "supervise", "--manager=" + strings.Join(o.Managers, ","), "--token-file=" + state + "/join.token",
		"--state-dir=" + state + "/node", "--config-file=" + file}
	args = append(args, o.Flags...)
	if !hasFlag(o.Flags, "check") {
		args = append(args, "--check="+c.check())
	}
	for i, a := range args {
		args[i] = quote(a)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "# %s is a node of a Binnacle cluster. `binnacle-gateway release %s` undoes that.\n[Service]\n", o.name(), o.name())
	fmt.Fprintf(&b, "Type=notify\nNotifyAccess=main\nStateDirectory=%s\nStateDirectoryMode=0700\n", o.stateName())
	b.WriteString("# If binnacle-gateway dies, the program keeps serving and the next agent takes it over.\nKillMode=process\nRestart=always\nRestartSec=1\nTimeoutStopSec=40\n")
	fmt.Fprintf(&b, "# The node's own file is a copy, refreshed whenever the original is newer.\nExecStartPre=/bin/cp -u %s %s\n", quote(c.config), quote(file))
	fmt.Fprintf(&b, "ExecReload=\nExecReload=/bin/cp -u %s %s\nExecReload=/bin/kill -HUP $MAINPID\n", quote(c.config), quote(file))
	fmt.Fprintf(&b, "ExecStart=\nExecStart=%s -- %s\n", strings.Join(args, " "), c.with(file))
	return b.String()
}

// quote writes a word as systemd reads it; specifiers (%S) keep their meaning.
func quote(word string) string {
	if word != "" && !strings.ContainsAny(word, " \t\"'\\;") {
		return word
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(word) + `"`
}

// systemctl runs systemctl and returns its output. An error includes its standard error.
func systemctl(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), nil
}
