package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestBackupHoldsCredentialLists(t *testing.T) {
	store := statetest.Memory(t)
	const name = "revocations/groups/edge.log"
	data, list := t.TempDir(), make([]byte, maxKeyFile+1)
	if err := os.MkdirAll(filepath.Dir(filepath.Join(data, name)), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(data, name), list, 0o600); err != nil {
		t.Fatal(err)
	}
	info, err := Write(t.Context(), Source{Store: store, DataDir: data, Dir: t.TempDir()}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(filepath.Join(info.Path, name)); !bytes.Equal(got, list) {
		t.Errorf("the backup has %d of %d bytes: %v", len(got), len(list), err)
	}
}
