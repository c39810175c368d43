package agent

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/filelock"
)

// stateDir is the node's persistent state. Each file is
//
//	binnacle-state v1 <name> <sha-256 of the body, hex>\n
//	<body>
//
// and is replaced atomically. The previous version stays as <name>.prev, so a damaged
// file loses one update and never prevents a start. Damaged files are moved aside, never
// deleted.
//
// Configurations are stored under configs/, named and verified by their hash.
type stateDir struct {
	dir  string
	log  *slog.Logger
	lock *filelock.Lock

	writes writeLog
}

// Names of the files.
const (
	fileKey      = "node.key"
	fileIdentity = "identity.json"
	filePlan     = "plan.json"
	fileLedger   = "ledger.json"
	fileLease    = "lease.json"
	fileLock     = "agent.lock"
	filePeers    = "peers.json"
	fileExempt   = "free.json"
	fileBundle   = "bootstrap.json"
	fileShares   = "shares.json"
	// fileCredentials is a credentials.Journal, which has its own checksums.
	fileCredentials = "credentials.log"
	dirConfigs      = "configs"
	// socketAgent answers the status command.
	socketAgent = "agent.sock"
)

// ErrInUse is returned when another agent works on the same folder.
var ErrInUse = errors.New("another agent is using this folder")

// openState creates dir if needed, and locks it.
func openState(dir string, log *slog.Logger) (*stateDir, error) {
	if err := os.MkdirAll(filepath.Join(dir, dirConfigs), 0o700); err != nil {
		return nil, fmt.Errorf("state folder %s: %w; set state_dir in the @cluster block to a folder that this user may write", dir, err)
	}
	// The folder holds keys, so restrict it even if it already existed.
	if err := os.Chmod(dir, 0o700); err != nil {
		return nil, fmt.Errorf("state folder %s: %w", dir, err)
	}
	lock, err := filelock.Try(filepath.Join(dir, fileLock))
	if errors.Is(err, filelock.ErrLocked) {
		return nil, fmt.Errorf("state folder %s: %w; give each node of this machine its own state_dir (or name)", dir, ErrInUse)
	} else if err != nil {
		return nil, fmt.Errorf("state folder %s: %w; set state_dir in the @cluster block to a folder that this user may write", dir, err)
	}
	return &stateDir{dir: dir, log: log, lock: lock}, nil
}

// Close releases the lock.
func (s *stateDir) Close() error { return s.lock.Close() }

func (s *stateDir) path(name string) string { return filepath.Join(s.dir, name) }

func seal(name string, body []byte) []byte {
	sum := sha256.Sum256(body)
	return append(fmt.Appendf(nil, "binnacle-state v1 %s %x\n", name, sum), body...)
}

var errDamaged = errors.New("damaged")

// unseal returns the body of a sealed file. Anything but exactly what seal
// made is errDamaged.
func unseal(name string, b []byte) ([]byte, error) {
	head, body, ok := bytes.Cut(b, []byte{'\n'})
	if !ok {
		return nil, fmt.Errorf("%w: no header in %d bytes", errDamaged, len(b))
	}
	sum := sha256.Sum256(body)
	if string(head) != fmt.Sprintf("binnacle-state v1 %s %x", name, sum) {
		return nil, fmt.Errorf("%w: header %.80q does not match the %d bytes that follow", errDamaged, head, len(body))
	}
	return body, nil
}

// Save replaces the file; it is on disk when Save returns. A failed write is repeated later.
func (s *stateDir) Save(name string, body []byte) error {
	if name == fileKey || name == fileIdentity {
		// Their callers discard what they could not save, so it must not reach the disk later.
		return s.writes.note(name, s.write(name, body), func() error { return s.checkRoom(len(body)) })
	}
	return s.writes.do(name, func() error { return s.write(name, body) })
}

// checkRoom tests whether a file of some size can be written.
func (s *stateDir) checkRoom(size int) error {
	path := s.path("room.new")
	defer os.Remove(path)
	return atomicfile.WriteSynced(path, make([]byte, size))
}

func (s *stateDir) write(name string, body []byte) error {
	path := s.path(name)
	if err := atomicfile.WriteSynced(path+".new", seal(name, body)); err != nil {
		return fmt.Errorf("save %s: %w", path, err)
	}
	// A crash between the two renames is safe, because Load tries all three names.
	if err := os.Rename(path, path+".prev"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("save %s: %w", path, err)
	}
	if err := atomicfile.Rename(path+".new", path); err != nil {
		return fmt.Errorf("save %s: %w", path, err)
	}
	return nil
}

// Load returns the newest undamaged version of the file, or fs.ErrNotExist. It also
// tries a .new file that a crash left behind, which verifies only if it is complete.
func (s *stateDir) Load(name string) ([]byte, error) {
	path := s.path(name)
	for _, p := range []string{path, path + ".new", path + ".prev"} {
		b, err := os.ReadFile(p)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("load state: %w", err)
		}
		body, err := unseal(name, b)
		if err == nil {
			return body, nil
		}
		if p != path {
			continue
		}
		aside := fmt.Sprintf("%s.damaged-%d", path, time.Now().UnixNano())
		if rerr := os.Rename(p, aside); rerr != nil {
			return nil, fmt.Errorf("load %s: %w; moving it aside failed: %w", path, err, rerr)
		}
		s.log.Warn("a state file was damaged and was moved aside; using the previous version, if there is one", "file", path, "aside", aside, "err", err)
	}
	return nil, fmt.Errorf("load %s: %w", path, fs.ErrNotExist)
}

// saveTwice saves a file that is never rewritten, so that it also has a backup.
func (s *stateDir) saveTwice(name string, body []byte) error {
	if err := s.Save(name, body); err != nil {
		return err
	}
	return s.Save(name, body)
}

func (s *stateDir) saveJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("save %s: %w", name, err)
	}
	return s.Save(name, b)
}

// loadJSON decodes the file into v. A body that verifies but does not decode
// was written by another version: it is reported, not moved.
func (s *stateDir) loadJSON(name string, v any) error {
	b, err := s.Load(name)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("load %s: %w", s.path(name), err)
	}
	return nil
}

// remove deletes all versions of a file.
func (s *stateDir) remove(name string) error {
	return s.writes.do(name, func() error { return s.removeVersions(name) })
}

func (s *stateDir) removeVersions(name string) error {
	var errs []error
	for _, suffix := range []string{"", ".prev", ".new"} {
		if err := os.Remove(s.path(name) + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(append(errs, atomicfile.SyncDir(s.dir))...)
}

// saveConfig keeps the bytes of a configuration under their hash.
func (s *stateDir) saveConfig(sha string, raw []byte) error {
	if got := hashOf(raw); got != sha {
		return fmt.Errorf("BUG: keep configuration %s: its bytes have hash %s", sha, got)
	}
	return s.writes.do(dirConfigs, func() error { return s.writeConfig(sha, raw) })
}

func (s *stateDir) writeConfig(sha string, raw []byte) error {
	path := filepath.Join(s.dir, dirConfigs, sha)
	if have, err := os.ReadFile(path); err == nil && hashOf(have) == sha {
		return nil
	}
	// Somebody may have emptied the folder meanwhile.
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("save configuration %s: %w", sha, err)
	}
	if err := atomicfile.Write(path, raw, 0o600); err != nil {
		return fmt.Errorf("save configuration %s: %w", sha, err)
	}
	return nil
}

// loadConfig returns the bytes kept under sha. It returns an error if they are damaged.
func (s *stateDir) loadConfig(sha string) ([]byte, error) {
	if !isHash(sha) {
		return nil, fmt.Errorf("%q is no SHA-256: %w", sha, fs.ErrNotExist)
	}
	raw, err := os.ReadFile(filepath.Join(s.dir, dirConfigs, sha))
	if err != nil {
		return nil, err
	}
	if got := hashOf(raw); got != sha {
		return nil, fmt.Errorf("configuration %s is %w: its %d bytes have hash %s", sha, errDamaged, len(raw), got)
	}
	return raw, nil
}

// pruneConfigs deletes all configurations except those in shas.
func (s *stateDir) pruneConfigs(shas map[string]bool) {
	entries, err := os.ReadDir(filepath.Join(s.dir, dirConfigs))
	if err != nil {
		s.log.Warn("could not clean up old configurations", "err", err)
		return
	}
	for _, e := range entries {
		if !shas[strings.TrimSuffix(e.Name(), ".new")] {
			if err := os.Remove(filepath.Join(s.dir, dirConfigs, e.Name())); err != nil {
				s.log.Warn("could not delete an old configuration", "err", err)
			}
		}
	}
}

func hashOf(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func isHash(s string) bool {
	b, err := hex.DecodeString(s)
	return err == nil && len(b) == sha256.Size && s == strings.ToLower(s)
}
