package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/backup"
	"github.com/binnacle-project/binnacle/manager/pagetls"
	"github.com/binnacle-project/binnacle/membership/pki"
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

// DamagedKeys puts damaged keys aside and takes those of the newest backup that has them
// whole. OpenState notices if the cluster key has been rotated since. Without a backup the
// cluster key stays as it is, and the start ends with what is wrong with it.
func DamagedKeys(dataDir, backups string, report damage.Reporter, log *slog.Logger) error {
	for _, k := range keyFolders {
		dir := filepath.Join(dataDir, k.name)
		entries, err := os.ReadDir(dir)
		if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
			continue // of a first start
		}
		found := k.check(dir)
		if found == nil || errors.Is(found, fs.ErrNotExist) && k.name == "license" || damage.Environmental(found) {
			continue
		}
		from, err := newestWith(backups, k)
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
		report.Report(log, damage.Report{Store: k.name, KeptAt: aside, Lost: lost, Err: found})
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
