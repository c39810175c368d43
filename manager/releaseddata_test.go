package manager

import (
	"bytes"
	"errors"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestReleasedData opens the data folders and restores the backups of the last release, and expects
// the responses that the release gave.
func TestReleasedData(t *testing.T) {
	openReleasedManagers(t, func(a released.Archive) bool { return a.Commit == released.Last })
}

func openReleasedManagers(t *testing.T, isChosen func(released.Archive) bool) {
	parallel(t)
	for _, a := range released.Archives(t, "manager") {
		if !isChosen(a) {
			continue
		}
		t.Run(a.String(), func(t *testing.T) {
			parallel(t)
			dir := a.Unpack(t)
			compareReleased(t, dir, "manager", a.Recorded(t, "manager"))
			if a.Has(t, "backup") {
				copyReleasedKeys(t, dir, "restored")
				restoreReleased(t, dir, "traffic.backup", RestoreOptions{DataDir: filepath.Join(dir, "restored")})
				compareReleased(t, dir, "restored", a.Recorded(t, "backup"))
			}
		})
	}
}

// copyReleasedKeys gives a new data folder what a plain backup lacks. The first release has no revocations.
func copyReleasedKeys(t *testing.T, dir, data string) {
	t.Helper()
	for _, name := range []string{"ca", "revocations"} {
		err := os.CopyFS(filepath.Join(dir, data, name), os.DirFS(filepath.Join(dir, "manager", name)))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
	}
}

func restoreReleased(t *testing.T, dir, file string, o RestoreOptions) {
	t.Helper()
	backup, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	o.Force = true // keeps the restore from contacting the recorded members
	o.Log = testkit.Log(t)
	if _, err := RestoreBackup(t.Context(), bytes.NewReader(backup), o); err != nil {
		t.Fatal(err)
	}
}

// compareReleased opens a manager but does not run it. So nothing expires, and the
// addresses of the stored nodes are not contacted.
func compareReleased(t *testing.T, dir, data string, want released.Responses) {
	t.Helper()
	const century = 100 * 365 * 24 * time.Hour
	o := DefaultOptions()
	o.DataDir, o.TokensDir = filepath.Join(dir, data), filepath.Join(dir, "tokens")
	issuer := filepath.Join(dir, "license/issuer.key.pub")
	if _, err := os.Stat(issuer); err == nil {
		o.LicenseKeys = issuer
	}
	o.HTTPAddr, o.NodeAddr, o.GossipAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", GossipOff, "", ""
	o.MetricsRetention, o.TracesRetention, o.ForgetAfter = century, century, 0
	o.TrafficRetention, o.ConsumersRetention = century, century
	m, err := Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(m.operatorAPI.Handler())
	if err := want.Compare(server.URL, dir); err != nil {
		t.Errorf("%s: %v", data, err)
	}
	server.Close()
	if damaged, err := m.events.List(t.Context(), events.Filter{Kind: events.StorageDamaged}); err != nil || len(damaged) > 0 {
		t.Errorf("%s: got reports of damage %v, %v; want none", data, damaged, err)
	}
	if err := m.Stop(t.Context()); err != nil {
		t.Error(err)
	}
}
