//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestBackupWithKey restores a cluster from one streamed backup, and checks what restore refuses.
func TestBackupWithKey(t *testing.T) {
	testkit.Parallel(t)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	stranger, _ := age.GenerateX25519Identity()
	a := startManager(t, "--name", "a", "--backup-every", "2s", "--backup-recipient", identity.Recipient().String())
	before, err := a.client.Cluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	plain, whole := a.must("backup", "--without-usage", "-"), a.must("backup", "--include-key", "-")
	if strings.Contains(whole, "PRIVATE KEY") {
		t.Fatal("the backup has an unencrypted key")
	}
	restore := func(want, backup, dir string, flags ...string) {
		t.Helper()
		cmd := exec.Command(filepath.Join(bin, "binnacle-manager"), append([]string{"restore", "--from", "-"}, flags...)...)
		cmd.Stdin, cmd.Dir = strings.NewReader(backup), t.TempDir()
		cmd.Env = append(os.Environ(), "BINNACLE_CONFIG="+textFile(t, "down-after: 1m\ndata-dir: "+dir))
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) || (err == nil) != (want == "restored") {
			t.Fatalf("restore %v: got %v: %s; want %q", flags, err, out, want)
		}
	}
	key, empty := []string{"--identity-file", textFile(t, identity.String())}, t.TempDir()
	restore("the cluster key is neither", plain, empty)
	restore("--identity-file", whole, empty)
	restore("cannot decrypt", whole, empty, "--identity-file", textFile(t, stranger.String()))
	restore("not a complete snapshot", plain[:len(plain)-1], empty)
	restore("read the counts in the backup", whole[:len(whole)-1], empty, key...)
	restore("has a quorum", whole, empty, append(key, "--join", a.nodeAPI)...)
	if left, _ := os.ReadDir(empty); len(left) > 0 {
		t.Errorf("refused restores left %v", left)
	}
	restore("restored", plain, t.TempDir(), "--new-cluster")
	var scheduled []string
	testkit.WaitFor(t, "a scheduled backup", func() bool {
		scheduled, _ = filepath.Glob(filepath.Join(a.dataDir(), "backups", "2*"))
		return len(scheduled) > 0
	})
	restore("restored", "", t.TempDir(), "--from", scheduled[0])

	other := startManager(t)
	other.refuses("--backup-recipient", "backup", "--include-key", "-")
	restore("holds the key of cluster", whole, other.dataDir(), key...)
	other.manager.kill(t)

	t.Log("a member that lost its state knows its group, although the backup is older")
	g := newManagerGroup(a)
	b := g.invite("b", a)
	g.await("b is a non-voting copy", "a", "b")
	b.manager.kill(t)
	if err := os.RemoveAll(filepath.Join(b.dataDir(), "state")); err != nil {
		t.Fatal(err)
	}
	restore("has a quorum", plain, b.dataDir())
	restore("restored", plain, b.dataDir(), "--force")

	t.Log("all is lost")
	a.manager.kill(t)
	if err := os.RemoveAll(a.dataDir()); err != nil {
		t.Fatal(err)
	}
	restore("restored", whole, a.dataDir(), key...)
	a.runManager()
	if after, err := a.client.Cluster(t.Context()); err != nil || after.ID != before.ID {
		t.Errorf("got cluster %s, %v; want %s", after.ID, err, before.ID)
	}
	a.must("token", "create")
}
