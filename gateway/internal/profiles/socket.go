package profiles

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/gateway/control"
)

// The processes of a node.
const (
	Agent  = "agent"
	Worker = "worker"
)

// listen opens the socket pprof-PROCESS-PID.sock. The name has the process id, because two
// workers run while one replaces the other. It first removes the sockets of killed processes.
func listen(ctx context.Context, dir, process string) (_ net.Listener, remove func(), _ error) {
	for _, name := range sockets(dir, process) {
		if c, err := control.DialConn(ctx, dir, name); err == nil {
			c.Close()
		} else if errors.Is(err, syscall.ECONNREFUSED) {
			os.Remove(filepath.Join(dir, name))
		}
	}
	name := fmt.Sprintf("pprof-%s-%d.sock", process, os.Getpid())
	ln, err := control.Listen(dir, name)
	return ln, func() { os.Remove(filepath.Join(dir, name)) }, err
}

func sockets(dir, process string) (names []string) {
	entries, _ := os.ReadDir(dir) // an unreadable folder has none
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "pprof-"+process+"-") {
			names = append(names, e.Name())
		}
	}
	return names
}

// newest returns the socket of the process that started last, or "".
func newest(dir, process string) (socket string) {
	var latest time.Time
	for _, name := range sockets(dir, process) {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && info.ModTime().After(latest) {
			socket, latest = name, info.ModTime()
		}
	}
	return socket
}

// Fetch copies a profile of a process to w. target is what follows /debug/pprof/ in the URL.
func Fetch(ctx context.Context, dir, process, target string, w io.Writer) error {
	if _, err := os.ReadDir(dir); err != nil {
		return fmt.Errorf("read the state folder: %w", err)
	}
	socket := newest(dir, process)
	if socket == "" {
		return fmt.Errorf("no %s serves profiles in %s: it is not running, or the node supervises another program", process, dir)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+process+"/debug/pprof/"+target, nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return control.DialConn(ctx, dir, socket)
	}}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return fmt.Errorf("the %s does not respond: %w", process, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<10)) // a part of the message will do
		return fmt.Errorf("the %s refused: %s", process, strings.TrimSpace(string(text)))
	}
	if _, err := io.Copy(w, resp.Body); err != nil {
		return fmt.Errorf("copy the profile of the %s: %w", process, err)
	}
	return nil
}
