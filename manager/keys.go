package manager

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyset"
	"github.com/binnacle-project/binnacle/manager/internal/keys/restore"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// openKeys reads the cluster key. A new manager gets it from its group, or makes one.
func (m *Manager) openKeys(ctx context.Context, report damage.Reporter) (err error) {
	o := &m.opts
	if err := etcd.Claim(filepath.Join(o.DataDir, "state")); err != nil {
		return fmt.Errorf("open the control state: %w", err)
	}
	if err := restore.DamagedKeys(o.DataDir, o.backupDir(), report, m.log); err != nil {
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
