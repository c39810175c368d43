// Package format keeps a manager from opening a store whose format is too new. Each
// store has a version, which rises when older managers could not read it. The
// version is in the file "format" in the store's folder, and is 1 if that is
// missing.
//
// One release learns to read a version, and the next starts to write it, so an
// upgrade can be undone.
package format

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// ErrNewer says that a store was written by a newer version of the manager.
// Nothing of it was changed or put aside.
var ErrNewer = errors.New("written by a newer version of Binnacle")

const file = "format"

// Newer returns an error that wraps ErrNewer and says what to do.
func Newer(store, dir string, has, known int) error {
	return fmt.Errorf("%s is %w: it has format %d of the %s, and this version reads up to %d. Nothing was changed. Start the newer version "+
		"again, or move that folder away to start without its data", dir, ErrNewer, has, store, known)
}

// Check returns an error that wraps ErrNewer if the store in dir has a version above
// known. A missing folder is fine.
func Check(store, dir string, known int) error {
	b, err := os.ReadFile(filepath.Join(dir, file))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read the format of the %s: %w", store, err)
	}
	has, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil || has <= known {
		return nil // leave a damaged version file to the store's own checks
	}
	return Newer(store, dir, has, known)
}

// Write sets the format version of the store in dir. Call it only from the release
// after the one that first reads that version.
func Write(dir string, version int) error {
	return atomicfile.Write(filepath.Join(dir, file), []byte(strconv.Itoa(version)+"\n"), 0o600)
}
