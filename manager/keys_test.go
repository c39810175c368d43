package manager

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/backup"
)

// TestDamagedKeys damages each key of a manager. It has to start with those of its
// backup, as the same cluster, and without a backup with a new issuer and a new
// authority of the page, but never with a new cluster key.
func TestDamagedKeys(t *testing.T) {
	parallel(t)
	dir := t.TempDir()
	o := DefaultOptions()
	o.DataDir, o.TLS, o.GossipAddr = dir, TLSAuto, GossipOff
	o.HTTPAddr, o.NodeAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	start := func() *Manager {
		m, err := Open(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	m := start()
	cluster := m.authority.Cluster()
	if _, err := backup.Write(t.Context(), backup.Source{Store: m.store, Cluster: cluster, DataDir: dir, Dir: m.opts.backupDir()}, time.Now()); err != nil {
		t.Fatal(err)
	}
	if err := m.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, withBackup := range []bool{true, false} {
		if !withBackup {
			if err := os.RemoveAll(m.opts.backupDir()); err != nil {
				t.Fatal(err)
			}
		}
		for _, file := range []string{"license/issuer.key", "tls/ca-key.pem", "ca/key.pem"} {
			path := filepath.Join(dir, file)
			whole, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(strings.Repeat("?", len(whole))), 0o600); err != nil {
				t.Fatal(err)
			}
			folder := filepath.Dir(file)
			if folder == "ca" && !withBackup {
				if _, err := Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), "cluster key") {
					t.Errorf("the start with a damaged cluster key: %v; want it named", err)
				}
				continue
			}
			m := start()
			if m.authority.Cluster() != cluster {
				t.Errorf("%s damaged: the cluster is %s; want %s", file, m.authority.Cluster(), cluster)
			}
			list, err := m.events.List(t.Context(), events.Filter{Kind: events.StorageDamaged, Limit: 10})
			if err != nil || len(list) == 0 || !strings.Contains(list[0].Message+list[len(list)-1].Message, folder) {
				t.Errorf("%s damaged: events %v, %v; want one that names it", file, list, err)
			}
			now, err := os.ReadFile(path)
			if err != nil || (string(now) == string(whole)) != withBackup {
				t.Errorf("%s damaged, backup %v: the key is the old one: %v, %v", file, withBackup, string(now) == string(whole), err)
			}
			if err := m.Stop(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}
