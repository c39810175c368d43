package etcd

import (
	"bytes"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"

	"github.com/binnacle-project/binnacle/internal/storage/format"
)

// formatVersion is the newest format of control state that this version reads. A
// single manager writes version 1. Version 2 marks a member of a manager group,
// which older versions must not run. Version 3 marks a cluster whose first key has ended.
const (
	groupFormat   = 2
	formatVersion = 3
)

// MarkKeyEnded keeps versions that know only a cluster's first key from opening the state in dir.
func MarkKeyEnded(dir string) error { return raiseFormat(dir, formatVersion) }

func raiseFormat(dir string, version int) error {
	if errors.Is(format.Check("control state", dir, version-1), format.ErrNewer) {
		return nil
	}
	return format.Write(dir, version)
}

// inspect checks etcd's files before it starts, without changing them. etcd ends the
// process when it finds damage, often by a panic that cannot be recovered. Any error
// that does not wrap format.ErrNewer means damage.
func inspect(dir string) error {
	member := filepath.Join(dir, "etcd", "member")
	if _, err := os.Stat(member); errors.Is(err, fs.ErrNotExist) {
		return nil // a new one
	}
	logs, err := filepath.Glob(filepath.Join(member, "wal", "*.wal"))
	if err != nil {
		return err
	}
	database := filepath.Join(member, "snap", "db")
	info, err := os.Stat(database)
	if errors.Is(err, fs.ErrNotExist) {
		snapshots, globErr := filepath.Glob(filepath.Join(member, "snap", "*.snap"))
		if len(snapshots) > 0 {
			return fmt.Errorf("%s is missing", database)
		}
		return globErr // the log alone is enough
	} else if err != nil {
		return err
	}
	if len(logs) == 0 && info.Size() > 0 {
		return fmt.Errorf("%s has no log", filepath.Join(member, "wal"))
	}
	if info.Size() == 0 {
		return fmt.Errorf("%s is empty", database)
	}
	if err := inspectDatabase(database); err != nil {
		return fmt.Errorf("read %s: %w", database, err)
	}
	return nil
}

// inspectDatabase walks through all pages that are in use. bbolt maps the file and
// trusts it: a bad page shows as a panic or as a fault of memory.
func inspectDatabase(path string) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a page is damaged: %v", p)
		}
	}()
	db, err := bolt.Open(path, 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bolt.Tx) error {
		if info, err := os.Stat(path); err != nil || info.Size() < tx.Size() {
			return errors.Join(fmt.Errorf("the file is truncated: it should have %d bytes", tx.Size()), err)
		}
		sum := crc32.NewIEEE()
		if err := tx.ForEach(func(_ []byte, b *bolt.Bucket) error { return inspectBucket(b, sum) }); err != nil {
			return err
		}
		return checkVersion(tx, path)
	})
}

// inspectBucket checks that keys are in order. It reads each value into sum, to check
// that it is within the file.
func inspectBucket(b *bolt.Bucket, sum hash.Hash) error {
	var before []byte
	return b.ForEach(func(k, v []byte) error {
		if before != nil && bytes.Compare(before, k) >= 0 {
			return fmt.Errorf("keys are out of order after %x", before)
		}
		before = k
		if v == nil {
			return inspectBucket(b.Bucket(k), sum)
		}
		_, err := sum.Write(v)
		return err
	})
}

// checkVersion refuses data from a newer etcd.
func checkVersion(tx *bolt.Tx, path string) error {
	b := tx.Bucket([]byte("cluster"))
	if b == nil {
		return nil
	}
	wrote := string(b.Get([]byte("clusterVersion")))
	var major, minor, ourMajor, ourMinor int
	if _, err := fmt.Sscanf(wrote, "%d.%d", &major, &minor); err != nil {
		return nil // not there yet
	}
	if _, err := fmt.Sscanf(version.Version, "%d.%d", &ourMajor, &ourMinor); err != nil {
		return err
	}
	if major > ourMajor || major == ourMajor && minor > ourMinor {
		return fmt.Errorf("%s is %w: it was written by etcd %s, and this version has etcd %s. Nothing was changed. Start the newer version again", path, format.ErrNewer, wrote, version.Version)
	}
	return nil
}
