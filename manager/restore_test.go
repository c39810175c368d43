package manager

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/backup"
)

// openRestoring opens a manager without running it, so that no restore finds its quorum.
func openRestoring(t *testing.T, dataDir, from string) (*Manager, error) {
	o := DefaultOptions()
	o.DataDir, o.RestoreFrom = dataDir, from
	o.HTTPAddr, o.NodeAddr, o.GossipAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", GossipOff, "", ""
	return Open(t.Context(), o)
}

func TestRestoreAfterALostVolume(t *testing.T) {
	parallel(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	with := func(dataDir, from string, use func(*Manager)) {
		t.Helper()
		m, err := openRestoring(t, dataDir, from)
		check(err)
		use(m)
		check(m.Stop(t.Context()))
	}
	backups := t.TempDir()
	save := func(m *Manager, age time.Duration) backup.Info {
		b, err := backup.Write(t.Context(), backup.Source{Store: m.store, Cluster: m.authority.Cluster(), DataDir: m.opts.DataDir, Dir: backups}, time.Now().Add(-age))
		check(err)
		return b
	}
	wantNoTokenFile := func(m *Manager) {
		if _, err := os.Stat(m.opts.adminTokenFile()); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("admin.token: got %v; want no such file", err)
		}
	}
	var newest backup.Info
	var oldToken string
	with(t.TempDir(), "", func(m *Manager) {
		save(m, 2*time.Hour)
		oldToken = newAPIToken(t, m, "viewer").Secret
		newest = save(m, time.Hour)
	})

	restored := t.TempDir()
	with(restored, backups, func(m *Manager) {
		_, err := m.access.TokenOf("Bearer " + oldToken)
		check(err)
		admin, err := m.access.TokenOf("Bearer " + adminSecret(t, m))
		check(err)
		isAudited := slices.ContainsFunc(auditRecords(t, m), func(r api.AuditRecord) bool { return strings.Contains(r.Target, admin.Token) })
		if admin.Role.String() != "admin" || !isAudited {
			t.Errorf("the new token has the role %v, and an audit record: %v; want an audited admin", admin.Role, isAudited)
		}
		check(os.Remove(m.opts.adminTokenFile()))
	})
	with(restored, backups, wantNoTokenFile)

	// Without the cluster key, a start names no flag of restore, and a restore gives a token too.
	_, err := openRestoring(t, t.TempDir(), newest.Snapshot())
	if err == nil || strings.Contains(err.Error(), "--new-cluster") {
		t.Errorf("a start without the key: got %v; want a refusal without --new-cluster", err)
	}
	snapshot, err := os.Open(newest.Snapshot())
	check(err)
	defer snapshot.Close()
	keyless := t.TempDir()
	_, err = RestoreBackup(t.Context(), snapshot, RestoreOptions{DataDir: keyless, NewCluster: true})
	check(err)
	with(keyless, "", func(m *Manager) {
		_, err := m.access.TokenOf("Bearer " + adminSecret(t, m))
		check(err)
		save(m, 0)
	})

	_, err = openRestoring(t, filepath.Join(t.TempDir(), "data"), backups)
	if err == nil || !strings.Contains(err.Error(), newest.Path) {
		t.Errorf("backups of two clusters: got %v; want a refusal that names %s", err, newest.Path)
	}
}
