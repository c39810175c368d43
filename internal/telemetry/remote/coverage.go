package remote

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// coverage says since when this manager has written to each of the two stores. A
// new manager must read the past from the engine even within its window, and a
// new engine must not be asked for what only the manager has.
type coverage struct {
	Local  time.Time `json:"local_since,omitzero"` // zero while nothing is kept
	Remote time.Time `json:"remote_since"`
}

// openCoverage reads the file and brings it up to date. oldest is the time of the
// oldest local sample. The file is a hint: without it, the local store counts as
// complete from there on, so no fault of it keeps the manager from starting.
func openCoverage(path string, keeps bool, oldest time.Time, log *slog.Logger) coverage {
	now := time.Now().UTC()
	var c coverage
	old, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(old, &c)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			log.Warn("the file is unreadable and will be recreated", "file", path, "err", err)
		}
		c = coverage{Local: oldest, Remote: now}
	}
	if !keeps {
		c.Local = time.Time{}
	} else if c.Local.IsZero() || oldest.IsZero() {
		c.Local = now
	}
	text, err := json.Marshal(c)
	if err == nil && !bytes.Equal(text, old) {
		err = atomicfile.Write(path, text, 0o600)
	}
	if err != nil {
		log.Warn("could not write the file", "file", path, "err", err)
	}
	return c
}
