//go:build e2e

package krakend

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/tools/txtar"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A Stage is what stands behind one gateway.
type Stage struct {
	HTTP   *Backend
	Broker *Broker
	Same   []Same // texts that count as equal
}

func newStage(t *testing.T, same []Same) *Stage {
	t.Helper()
	h, err := NewBackend()
	if err != nil {
		t.Fatal(err)
	}
	b, err := NewBroker()
	if err != nil {
		t.Fatal(err)
	}
	return &Stage{HTTP: h, Broker: b, Same: slices.Clone(same)}
}

// A Gateway is a running program under test.
type Gateway struct {
	addr, extra string // host:port; extra is a second port that a configuration may use
	dir         string
	cmd         *exec.Cmd
	done        chan struct{}
}

// errNotUp says that the program ended before it served.
var errNotUp = errors.New("the gateway did not start")

// start writes files to a temporary folder, with addresses filled in, and runs a
// gateway there. Folders named settings, partials and templates switch on
// flexible configuration. The folder stays also when the program ended.
func (s *Stage) start(t *testing.T, files []txtar.File) (*Gateway, error) {
	t.Helper()
	s.Broker.reset()
	s.HTTP.forget()
	g := &Gateway{addr: testkit.FreeAddr(t), extra: testkit.FreeAddr(t), dir: t.TempDir(), done: make(chan struct{})}
	if err := s.fill(g, files); err != nil {
		t.Fatal(err)
	}
	g.cmd = g.command("run", "--drain-delay", "0s")
	log, err := os.Create(filepath.Join(g.dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	g.cmd.Stdout, g.cmd.Stderr = log, log
	if err := g.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(g.done)
		g.cmd.Wait()
	}()
	t.Cleanup(g.stop)
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for end := time.Now().Add(testkit.Timeout); time.Now().Before(end); {
		select {
		case <-g.done:
			return g, fmt.Errorf("%w: %s", errNotUp, strings.ReplaceAll(g.log(), g.dir+"/", ""))
		case <-time.After(40 * time.Millisecond):
		}
		if resp, err := client.Get("http://" + g.addr + "/__health"); err == nil { // any answer will do
			resp.Body.Close()
			return g, nil
		}
	}
	return g, fmt.Errorf("%w: it does not listen", errNotUp)
}

// log returns what the gateway has logged so far.
func (g *Gateway) log() string {
	text, err := os.ReadFile(filepath.Join(g.dir, "log"))
	if err != nil {
		panic(err) // start has created it
	}
	return string(text)
}

// command is the gateway's program on the configuration in its folder.
func (g *Gateway) command(args ...string) *exec.Cmd {
	config := "krakend.json"
	if _, err := os.Stat(filepath.Join(g.dir, config)); err != nil {
		config = "krakend.tmpl"
	}
	cmd := exec.Command(program, append(args, "-c", config)...)
	cmd.Dir = g.dir
	cmd.Env = append(os.Environ(), "TZ=UTC")
	for _, f := range []string{"settings", "partials", "templates"} {
		if _, err := os.Stat(filepath.Join(g.dir, f)); err == nil {
			cmd.Env = append(cmd.Env, "FC_ENABLE=1", "FC_"+strings.ToUpper(f)+"="+filepath.Join(g.dir, f))
		}
	}
	return cmd
}

func (g *Gateway) stop() {
	g.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-g.done:
	case <-time.After(15 * time.Second):
		g.cmd.Process.Kill()
		<-g.done
	}
}

// fill writes the files of a configuration, and replaces the names of addresses.
func (s *Stage) fill(g *Gateway, files []txtar.File) error {
	_, port, _ := net.SplitHostPort(g.addr)
	_, extra, _ := net.SplitHostPort(g.extra)
	names := strings.NewReplacer(
		`"@PORT@"`, port, `@PORT-TEXT@`, port, `"@PORT2@"`, extra, `@PORT2-TEXT@`, extra,
		"@BACKEND@", "http://"+s.HTTP.addr, "@BACKEND-ADDRESS@", s.HTTP.addr,
		"@REFUSING@", "http://"+s.HTTP.refusing, "@REFUSING-ADDRESS@", s.HTTP.refusing, "@BROKER@", "amqp://guest:guest@"+s.Broker.addr+"/",
	)
	for _, f := range files {
		if f.Name == "cases.json" || f.Name == "answers.json" {
			continue
		}
		file := filepath.Join(g.dir, f.Name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(names.Replace(string(f.Data))), 0o600); err != nil {
			return err
		}
	}
	return nil
}
