package restore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// trafficGapFile has the time from which a restore lacks the traffic, as RFC 3339, until the next start.
const trafficGapFile = "restored-traffic"

func writeTrafficGap(dataDir string, since time.Time) error {
	return atomicfile.Write(filepath.Join(dataDir, trafficGapFile), []byte(since.UTC().Format(time.RFC3339)), 0o600)
}

// NoteTrafficGap tells the store of traffic which time a restore before this start has not brought back.
func NoteTrafficGap(dataDir string, store tally.Store) error {
	path := filepath.Join(dataDir, trafficGapFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		since, _ := time.Parse(time.RFC3339, string(text)) // Without a time, all of the past is marked.
		err = store.AddGap(tally.Gap{Since: since, Until: time.Now(), Cause: string(api.GapRestored)})
	}
	if err == nil {
		err = store.Sync()
	}
	if err != nil {
		return fmt.Errorf("note the time that the restored traffic lacks: %w", err)
	}
	return os.Remove(path)
}
