package manager

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/internal/keyset"
	"github.com/binnacle-project/binnacle/manager/pagetls"
	"github.com/binnacle-project/binnacle/membership/pki"
	"github.com/binnacle-project/binnacle/state/damage"
	"github.com/binnacle-project/binnacle/state/etcd"
)

// keyFolder is a folder of keys below the data directory, all of which are in each
// backup.
type keyFolder struct {
	name string
	// check reads the keys in dir, which has them.
	check func(dir string) error
	// without says what a start without the folder means; "" where there is none.
	without string
}

var keyFolders = []keyFolder{
	{"ca", func(dir string) error { _, err := pki.OpenAuthority(dir); return err }, ""},
	{"license", func(dir string) error {
		_, err := licensing.ReadIssuerKey(filepath.Join(dir, "issuer.key"))
		return err
	},
		"a new local issuer is created, and the leases of the community license are issued again"},
	{"tls", func(dir string) error { _, err := pagetls.Auto(dir, nil); return err },
		"a new CA is created for the web UI, and browsers warn until they trust it"},
}

// openKeys reads the cluster key. A new manager gets it from its group, or makes one.
func (m *Manager) openKeys(ctx context.Context, report damage.Reporter) (err error) {
	o := &m.opts
	if err := etcd.Claim(filepath.Join(o.DataDir, "state")); err != nil {
		return fmt.Errorf("open the control state: %w", err)
	}
	if err := m.mendKeys(report); err != nil {
		return fmt.Errorf("repair damaged keys: %w", err)
	}
	if err := m.findCluster(ctx); err != nil {
		return err
	}
	if m.authority, err = pki.OpenAuthority(filepath.Join(o.DataDir, "ca")); err != nil {
		return fmt.Errorf("open the cluster key: %w", err)
	}
	return nil
}

// keyEncrypter returns the function that encrypts the keys for a backup, or nil without recipients.
func (o Options) keyEncrypter() func() ([]byte, error) {
	recipients, err := keyset.ParseRecipients(o.BackupRecipients)
	if err != nil {
		return nil // there are none, or Validate would have failed
	}
	return func() ([]byte, error) {
		keys, err := keyset.Read(o.DataDir)
		if err != nil {
			return nil, err
		}
		if keys["ca"] == nil {
			return nil, fmt.Errorf("the folder ca is missing in %s", o.DataDir)
		}
		return keys.Encrypt(recipients)
	}
}

// mendKeys puts damaged keys aside and takes those of the newest backup that has them
// whole. OpenState notices if the cluster key has been rotated since. Without a backup the
// cluster key stays as it is, and the start ends with what is wrong with it.
func (m *Manager) mendKeys(report damage.Reporter) error {
	for _, k := range keyFolders {
		dir := filepath.Join(m.opts.DataDir, k.name)
		entries, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
			continue // of a first start
		}
		found := k.check(dir)
		if found == nil || errors.Is(found, fs.ErrNotExist) && k.name == "license" || damage.Environmental(found) {
			continue
		}
		from, err := newestWith(m.opts.backupDir(), k)
		if err != nil {
			return err
		}
		if from == "" && k.without == "" {
			continue
		}
		aside := fmt.Sprintf("%s.damaged-%s", dir, time.Now().UTC().Format("20060102T150405.000000Z"))
		if err := damage.Move(dir, aside); err != nil {
			return err
		}
		lost := k.without
		if from != "" {
			if err := damage.Copy(from, dir); err != nil {
				return err
			}
			lost = "nothing was lost, because the keys were restored from the backup " + from
		}
		report.Report(m.log, damage.Report{Store: k.name, KeptAt: aside, Lost: lost, Err: found})
	}
	return nil
}

// newestWith returns the folder in the newest backup in which all keys can be read,
// or "".
func newestWith(backups string, k keyFolder) (string, error) {
	list, err := backup.List(backups)
	if err != nil {
		return "", err
	}
	for i := len(list) - 1; i >= 0; i-- {
		dir := filepath.Join(list[i].Path, k.name)
		if entries, err := os.ReadDir(dir); err != nil || len(entries) == 0 {
			continue // the check would make new ones there
		}
		if k.check(dir) == nil {
			return dir, nil
		}
	}
	return "", nil
}
