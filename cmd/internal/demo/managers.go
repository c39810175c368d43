package demo

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
)

const (
	maxManagers = 5
	// managerPorts is the distance between the ports of two managers.
	managerPorts = 10
)

func managerName(i int) string {
	if i == 0 {
		return "manager"
	}
	return fmt.Sprintf("manager-%d", i+1)
}

// managerCount returns how many managers were asked for, or have data in the folder.
func managerCount(o Options) int {
	others, _ := filepath.Glob(filepath.Join(o.Dir, "manager-[2-5]"))
	return max(o.Managers, 1+len(others))
}

// manager returns the layout as the manager i has it.
func (l layout) manager(i int) layout {
	l.offset += i * managerPorts
	return l
}

// receivers returns where the managers take OTLP over HTTP.
func (l layout) receivers() (addrs []string) {
	for i := range l.managers {
		addrs = append(addrs, l.manager(i).otlpHTTP())
	}
	return addrs
}

// startManagers starts all managers at once and waits until they are ready. Each also gets flags.
func startManagers(ctx context.Context, o Options, l layout, procs *processes, flags []string, say func(string, ...any)) error {
	secret := filepath.Join(o.Dir, "managers.secret")
	if l.managers > 1 {
		if err := os.WriteFile(secret, []byte(rand.Text()+rand.Text()), 0o600); err != nil {
			return err
		}
	}
	for i := range l.managers {
		name, m := managerName(i), l.manager(i)
		args := []string{
			"run", "--data-dir", filepath.Join(o.Dir, name), "--tokens-dir", l.tokensDir(o),
			"--http-addr", m.http(), "--node-addr", m.nodeAPI(), "--gossip-addr", m.gossip(),
			"--otlp-grpc-addr", m.otlpGRPC(), "--otlp-http-addr", m.otlpHTTP(),
			"--gateway-binary", filepath.Join(o.BinDir, "binnacle-gateway"),
		}
		args = append(args, flags...)
		if l.managers > 1 {
			args = append(args, "--name", string(rune('a'+i)), "--join-secret-file", secret)
		}
		if i > 0 {
			args = append(args, "--join", l.nodeAPI())
		}
		if err := procs.start(name, filepath.Join(o.BinDir, "binnacle-manager"), args...); err != nil {
			return err
		}
	}
	for i := range l.managers {
		name, m := managerName(i), l.manager(i)
		if err := waitReady(ctx, name, "http://"+m.http(), procs); err != nil {
			return err
		}
		say("%-11s http://%s, OTLP on %s and %s, log in %s", name, m.http(), m.otlpGRPC(), m.otlpHTTP(), procs.logFile(name))
	}
	return nil
}
