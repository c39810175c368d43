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

	"github.com/binnacle-project/binnacle/events"
	"github.com/binnacle-project/binnacle/internal/testing/released"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestReleasedData opens the data folder and restores the snapshot of the last release that has
// them, and expects the responses that the release gave.
func TestReleasedData(t *testing.T) {
	commits := released.WithData()
	openReleasedData(t, commits[len(commits)-1:])
}

func openReleasedData(t *testing.T, commits []string) {
	parallel(t)
	for _, commit := range commits {
		t.Run(commit, func(t *testing.T) {
			parallel(t)
			dir := released.Unpack(t, commit, "data")
			compareReleased(t, dir, "manager", released.Recorded(t, commit, "state", "metrics", "traces"))

			for _, name := range []string{"ca", "revocations"} { // as in a backup; b3688dc has no revocations
				err := os.CopyFS(filepath.Join(dir, "restored", name), os.DirFS(filepath.Join(dir, "manager", name)))
				if err != nil && !errors.Is(err, fs.ErrNotExist) {
					t.Fatal(err)
				}
			}
			snapshot, err := os.ReadFile(filepath.Join(dir, "binnacle.snapshot"))
			if err != nil {
				t.Fatal(err)
			}
			// Force keeps the restore from contacting the recorded members.
			o := RestoreOptions{DataDir: filepath.Join(dir, "restored"), Force: true, Log: testkit.Log(t)}
			if _, err := RestoreBackup(t.Context(), bytes.NewReader(snapshot), o); err != nil {
				t.Fatal(err)
			}
			compareReleased(t, dir, "restored", released.Recorded(t, commit, "restored"))

			if streamed, err := os.ReadFile(filepath.Join(dir, "streamed.backup")); err == nil { // it holds its keys
				o.DataDir, o.IdentityFile = filepath.Join(dir, "streamed"), filepath.Join(dir, "backup.key")
				if _, err := RestoreBackup(t.Context(), bytes.NewReader(streamed), o); err != nil {
					t.Fatal(err)
				}
				compareReleased(t, dir, "streamed", released.Recorded(t, commit, "streamed"))
			}
		})
	}
}

// compareReleased opens a manager but does not run it. So nothing expires, and the
// addresses of the stored nodes are not contacted.
func compareReleased(t *testing.T, dir, data string, want released.Responses) {
	t.Helper()
	const century = 100 * 365 * 24 * time.Hour
	o := DefaultOptions()
	o.DataDir, o.TokensDir, o.LicenseKeys = filepath.Join(dir, data), filepath.Join(dir, "tokens"), filepath.Join(dir, "license/issuer.key.pub")
	o.HTTPAddr, o.NodeAddr, o.GossipAddr, o.OTLPGRPCAddr, o.OTLPHTTPAddr = "127.0.0.1:0", "127.0.0.1:0", GossipOff, "", ""
	o.MetricsRetention, o.TracesRetention, o.ForgetAfter = century, century, 0
	m, err := New(o)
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
