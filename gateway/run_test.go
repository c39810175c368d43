package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/gateway/control"
	"github.com/binnacle-project/binnacle/gateway/worker"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The environment that makes the test binary a gateway process.
const (
	envRun = "BINNACLE_TEST_RUN" // its own file
	envDie = "BINNACLE_TEST_DIE_WITH_PARENT"
	// how long to serve on after SIGTERM; not at all if it is not set
	envDelay = "BINNACLE_TEST_DRAIN_DELAY"
)

func TestMain(m *testing.M) {
	switch file := os.Getenv(envRun); {
	case os.Getenv(control.WorkerEnv) != "":
		os.Exit(worker.Main())
	case os.Getenv(envSupervise) != "":
		os.Exit(superviseProcess(os.Getenv(envSupervise)))
	case file != "":
		os.Exit(runProcess(file))
	}
	os.Exit(m.Run())
}

func runProcess(file string) int {
	if os.Getpid() == 1 { // of a namespace: with the /proc that belongs to it
		if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	hup := make(chan os.Signal, 1)
	signal.Notify(hup, syscall.SIGHUP)
	delay, _ := time.ParseDuration(os.Getenv(envDelay))
	err := Run(ctx, Options{
		DrainDelay: &delay,
		ConfigFile: file, DieWithParent: os.Getenv(envDie) != "", WorkerCommand: []string{os.Args[0]},
		Log: slog.New(slog.NewTextHandler(os.Stderr, nil)), Reload: hup,
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// site is a configuration file and the backend it leads to.
type site struct {
	t       *testing.T
	file    string
	port    int
	backend string
	state   string
}

func newSite(t *testing.T) *site {
	t.Helper()
	b := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { io.WriteString(w, r.URL.Path) }))
	t.Cleanup(b.Close)
	dir := t.TempDir()
	return &site{t: t, file: filepath.Join(dir, "krakend.json"), port: testkit.FreePort(t), backend: b.URL, state: filepath.Join(dir, "state")}
}

// write makes the file answer /which with "/<name>"; block is put in as it is.
func (s *site) write(name, block string) {
	s.t.Helper()
	raw := fmt.Appendf(nil, `{ "version": 3, "timeout": "1m", "port": %d, "listen_ip": "127.0.0.1", "extra_config": {%s},
  "endpoints": [ { "endpoint": "/which", "output_encoding": "no-op",
    "backend": [ { "host": [%q], "url_pattern": "/%s", "encoding": "no-op" } ] } ] }`, s.port, block, s.backend, name)
	if err := os.WriteFile(s.file, raw, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// lonely is a block whose manager does not answer.
func (s *site) lonely() string {
	return fmt.Sprintf(`"@cluster": {"manager": "127.0.0.1:1", "token_file": "join.token", "gossip": "off", "state_dir": %q}`, s.state)
}

func (s *site) get() (string, error) {
	// A connection of its own: an idle one that is kept holds a drain up.
	c := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: testkit.Timeout}
	resp, err := c.Get(fmt.Sprintf("http://127.0.0.1:%d/which", s.port))
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return string(b), err
}

func (s *site) serves(name string) {
	s.t.Helper()
	testkit.WaitFor(s.t, "/which to answer /"+name, func() bool { got, err := s.get(); return err == nil && got == "/"+name })
}

func TestCheck(t *testing.T) {
	s := newSite(t)
	f := func(what, raw string, want ...string) {
		t.Helper()
		if err := os.WriteFile(s.file, []byte(raw), 0o600); err != nil {
			t.Fatal(err)
		}
		faults, _, err := Check(t.Context(), s.file)
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
		got := fmt.Sprint(faults)
		if len(want) == 0 && len(faults) > 0 {
			t.Errorf("%s: got %s; want no fault", what, got)
		}
		for _, w := range want {
			if !strings.Contains(got, w) {
				t.Errorf("%s: got %s; want %q in it", what, got, w)
			}
		}
	}
	s.write("one", s.lonely())
	raw, err := os.ReadFile(s.file)
	if err != nil {
		t.Fatal(err)
	}
	f("good", string(raw))
	f("no JSON", "{", "parse")
	f("two faults", strings.Replace(strings.Replace(string(raw), `"manager"`, `"manger"`, 1), `"/which"`, `"which"`, 1), "manger")
	if _, _, err := Check(t.Context(), s.file+".none"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("no file: got %v", err)
	}
}
