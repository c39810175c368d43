package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/krakendfile"
)

// The text of a query file goes to a backend, so a revision needs the node's permission.
func TestQueryFileMustBeAllowed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ships.graphql")
	if err := os.WriteFile(file, []byte("{ships}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"query_path", "Query_Path"} {
		raw := placed("backend/graphql", map[string]any{"type": "query", key: file}, atBackend)
		s, err := krakendfile.NewSource("", raw)
		if err != nil {
			t.Fatal(err)
		}
		try := func(leave *Leave) error {
			g, err := build(t.Context(), buildOptions{log: discard, shared: &sharedResources{}, leave: leave, file: read(s, krakendfile.ToRun)})
			if err == nil {
				g.release()
			}
			return err
		}
		if err := try(&Leave{}); err == nil || !strings.Contains(err.Error(), "allow.files") {
			t.Errorf("%s without permission: got %v; want a fault that names allow.files", key, err)
		}
		if err := try(&Leave{Files: []string{file}}); err != nil {
			t.Errorf("%s with permission: %v", key, err)
		}
		if _, warnings := check(t.Context(), raw); !strings.Contains(fmt.Sprint(warnings), "allow.files") {
			t.Errorf("%s at a push: got %v; want a warning that names allow.files", key, warnings)
		}
	}
}
