package manager

import (
	"context"
	"crypto/sha256"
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

// secretFor derives a secret for one purpose from the cluster key, so all managers of a group have the same.
func (m *Manager) secretFor(purpose string) []byte {
	secret := sha256.Sum256(append([]byte("binnacle "+purpose+" "), m.authority.Key().Seed()...))
	return secret[:]
}
