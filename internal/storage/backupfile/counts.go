package backupfile

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"math"

	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/tardir"
)

const countsMagic = "BNCOUNT1"

// The top folders of the counts.
const (
	UsageFolder   = "consumers"
	TrafficFolder = "traffic"
)

// NamesFile lies in TrafficFolder, and says which sender has which name in it. A manager keeps it beside that folder.
const NamesFile = "sender-names.json"

// WriteCounts writes the part that follows the snapshot, from the folders in dir.
func WriteCounts(w io.Writer, dir string) error {
	if _, err := io.WriteString(w, countsMagic); err != nil {
		return err
	}
	packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
	if err := tardir.Write(tar.NewWriter(packed), dir); err != nil {
		return err
	}
	return packed.Close()
}

// Info describes a backup.
type Info struct {
	state.SnapshotInfo
	// CountsBytes is the size of the part with the counts, or 0.
	CountsBytes int64
}

// Read verifies what Split has left of a backup. It calls entry for the control state, and then
// counts with their archive, if there is one. What they get is valid only if Read succeeds.
func Read(r io.Reader, entry func(state.KV) error, counts func(archive io.Reader) error) (info Info, err error) {
	source := &io.LimitedReader{R: r, N: math.MaxInt64}
	buffered := bufio.NewReaderSize(source, 1<<20) // ReadSnapshot adds no buffer to a larger one, so it stops at its end.
	left := func() int64 { return source.N + int64(buffered.Buffered()) }
	if info.SnapshotInfo, err = state.ReadSnapshot(buffered, entry); err != nil {
		return info, err
	}
	afterSnapshot := left()
	if err := readCounts(buffered, counts); err != nil {
		return info, fmt.Errorf("read the counts in the backup: %w", err)
	}
	info.CountsBytes = afterSnapshot - left()
	return info, nil
}

func readCounts(r io.Reader, counts func(io.Reader) error) error {
	head, err := io.ReadAll(io.LimitReader(r, int64(len(countsMagic))))
	if err != nil || len(bytes.TrimSpace(head)) == 0 { // Some stores of secrets add a newline.
		return err
	} else if string(head) != countsMagic {
		return fmt.Errorf("they begin with %q, not %q", head, countsMagic)
	}
	archive, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	archive.Multistream(false)
	if err := counts(archive); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, archive) // verifies the checksum
	return err
}
