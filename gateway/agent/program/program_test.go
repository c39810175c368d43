package program

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOptions(t *testing.T) {
	f := func(p Options, want string) {
		t.Helper()
		err := p.Validate()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("Validate(%+v): got %v; want %q", p, err, want)
		}
	}
	cmd := []string{"x"}
	f(Options{Command: cmd}, "")
	f(Options{}, "specify the command")
	f(Options{Command: cmd, Check: "nginx -t"}, "{}")
	f(Options{Command: cmd, Check: `nginx -t -c "$BINNACLE_CONFIG_FILE"`, Health: "http://h/x"}, "")
	f(Options{Command: cmd, Health: "localhost:80"}, "health")
	f(Options{Command: cmd, Health: "tcp://localhost"}, "health")
	for health, want := range map[string]int{"": 0, "http://h/x": 80, "https://h": 443, "tcp://h:81": 81, "http://h:8080/": 8080} {
		if got := (&Options{Health: health}).Port(); got != want {
			t.Errorf("port of %q: got %d; want %d", health, got, want)
		}
	}
}

// TestFilesWithValues: once a value of the node stands in the program's file, nobody
// else reads it. What never held one keeps its mode, and so does a file that was for
// a group alone.
func TestFilesWithValues(t *testing.T) {
	f := func(before os.FileMode, config string, want os.FileMode) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "nginx.conf")
		if err := os.WriteFile(file, []byte("own"), before); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(file, before); err != nil { // whatever the umask
			t.Fatal(err)
		}
		pr := &Program{Options: Options{Check: "stat -c %a {} >" + file + ".mode"}, host: Host{State: noState{}}, file: file, log: slog.New(slog.DiscardHandler)}
		b, err := pr.Fill([]byte(config), func(string, string) (string, error) { return "secret", nil })
		if err != nil {
			t.Fatal(err)
		}
		if err := pr.Check(t.Context(), b); err != nil {
			t.Fatal(err)
		}
		if err := pr.install(b); err != nil {
			t.Fatal(err)
		}
		fi, err := os.Stat(file)
		if err != nil {
			t.Fatal(err)
		}
		candidate, err := os.ReadFile(file + ".mode")
		if err != nil || fi.Mode().Perm() != want || strings.TrimSpace(string(candidate)) != fmt.Sprintf("%o", want) {
			t.Errorf("%q over a file of mode %o: file %o, candidate %s, %v; want %o", config, before, fi.Mode().Perm(), candidate, err, want)
		}
	}
	f(0o644, "password ${env:SECRET}", 0o600)
	f(0o640, "password ${env:SECRET}", 0o640)
	f(0o644, "no password", 0o644)
}

type noState struct{}

func (noState) Save(string, []byte) error   { return nil }
func (noState) Load(string) ([]byte, error) { return nil, os.ErrNotExist }
