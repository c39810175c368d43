package manager_test

//lint:file-ignore SA1019 deprecated names are the subject of this test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/krakendfile"
	"github.com/binnacle-project/binnacle/manager"
	"github.com/binnacle-project/binnacle/state/statetest"
	"github.com/binnacle-project/binnacle/web"
)

// TestReleasedNames covers the exported functions that Binnacle no longer calls
// itself, but keeps for other programs.
func TestReleasedNames(t *testing.T) {
	if sig, ok := agent.SignalNamed("HUP"); !ok || sig != syscall.SIGHUP {
		t.Errorf("agent.SignalNamed(HUP): got %v, %v", sig, ok)
	}

	const text = `{"name":"${env:SHOP}"}`
	t.Setenv("SHOP", "harbor")
	resolved, err := engine.Resolve([]byte(text), engine.AllowList{Env: []string{"SHOP"}})
	if err != nil || string(resolved) != `{"name":"harbor"}` {
		t.Errorf("engine.Resolve: got %s, %v", resolved, err)
	}
	if !krakendfile.HasReference(text) || krakendfile.HasReference(string(resolved)) {
		t.Error("krakendfile.HasReference: want true before Resolve and false after")
	}
	merged, _, err := engine.Merge([]byte(`{"port":8081}`), []byte(`{"port":8080}`))
	if err != nil || !bytes.Contains(merged, []byte("8081")) {
		t.Errorf("engine.Merge: got %s, %v; want the node's own port", merged, err)
	}

	response := httptest.NewRecorder()
	web.NoView(response)
	if response.Code != http.StatusNotFound {
		t.Errorf("web.NoView: got status %d; want 404", response.Code)
	}

	var snapshot bytes.Buffer
	source, dir := statetest.Memory(t), t.TempDir()
	if err := source.Snapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	if _, err := manager.Restore(t.Context(), dir, &snapshot, testkit.Log(t)); err != nil {
		t.Fatalf("manager.Restore: %v", err)
	}
	if epoch := statetest.Open(t, filepath.Join(dir, "state")).Epoch(); epoch <= source.Epoch() {
		t.Errorf("manager.Restore: got epoch %d; want more than %d", epoch, source.Epoch())
	}
}
