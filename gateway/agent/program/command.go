package program

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// runCheck runs the check command on a file.
func (pr *Program) runCheck(ctx context.Context, candidate string) error {
	cmd := strings.ReplaceAll(pr.Options.Check, "{}", shellQuote(candidate))
	if err := pr.shell(ctx, cmd, "BINNACLE_CONFIG_FILE="+candidate); err != nil {
		return fmt.Errorf("the check command rejected this configuration: %w", err)
	}
	return nil
}

func shellQuote(s string) string { return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'" }

// shell runs a command; the error has the end of its output.
func (pr *Program) shell(ctx context.Context, command string, env ...string) error {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", command)
	cmd.Env = append(os.Environ(), env...)
	if pr.relayPort != nil { // a template may read it
		cmd.Env = append(cmd.Env, "OTEL_EXPORTER_OTLP_ENDPOINT="+pr.relayPort.URL)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()
	if err == nil {
		return nil
	}
	if len(out) > maxCheckText {
		out = out[len(out)-maxCheckText:]
		if i := bytes.IndexByte(out, '\n'); i >= 0 {
			out = out[i:] // half a line may be half a secret, which nobody would know
		}
	}
	text := string(bytes.TrimSpace(bytes.ToValidUTF8(out, []byte("?"))))
	if text == "" {
		return fmt.Errorf("%s: %w", command, err)
	}
	return fmt.Errorf("%s: %w: %s", command, err, text)
}

// SignalNamed looks up a signal by name, with or without SIG.
func SignalNamed(s string) (syscall.Signal, bool) {
	sig, ok := map[string]syscall.Signal{
		"HUP": syscall.SIGHUP, "INT": syscall.SIGINT, "QUIT": syscall.SIGQUIT, "TERM": syscall.SIGTERM,
		"USR1": syscall.SIGUSR1, "USR2": syscall.SIGUSR2, "WINCH": syscall.SIGWINCH,
	}[strings.TrimPrefix(strings.ToUpper(s), "SIG")]
	return sig, ok
}
