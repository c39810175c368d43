package limits

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
)

const (
	// reserve is the free space below which the first store refuses writes.
	reserve = 128 << 20
	// ample is the free space of a disk that needs no attention, however large others' files make it.
	ample = 2 << 30
)

func (w *Watch) diskLimits(senders []metrics.Sender) []limit {
	d, err := w.Stat(w.Dir)
	folders := w.foldersLocked(int64(d.FreeBytes))
	store := func(name string, most int64, remedy string, user func() string) limit {
		return limit{
			key: name + "_bytes", subject: "The " + name + " store", used: folders[name], max: most, name: gigabytes(most) + " on disk", severity: api.Warning,
			effect: "the oldest " + name + " are deleted early", remedy: fmt.Sprintf("raise --%s-max-bytes, or %s", name, remedy), user: user,
		}
	}
	all := []limit{
		store("metrics", w.MetricsBytes, "shorten --metrics-retention", w.mostSeries(senders)),
		store("traces", w.TracesBytes, "shorten --traces-retention or set --traces-sample", func() string { return "" }),
	}
	switch {
	case err != nil: // The stores log it.
	case lacksInodes(d):
		all = append(all, inodeLimit(d))
	default:
		all = append(all, diskLimit(folders, int64(d.FreeBytes), int64(d.Bytes)))
	}
	return all
}

// foldersLocked returns the bytes in each folder. Far from every limit, it uses an earlier measurement again.
func (w *Watch) foldersLocked(free int64) map[string]int64 {
	const farValidFor = time.Minute

	var own int64
	for _, size := range w.folders {
		own += size
	}
	isFar := w.MetricsBytes == 0 && w.TracesBytes == 0 && free >= 2*max(own, ample)
	if !isFar || time.Since(w.measured) >= farValidFor {
		w.folders, w.measured = folderSizes(w.Dir), time.Now()
	}
	return w.folders
}

// lacksInodes reports whether a disk has few inodes, and would run out of them before its bytes.
func lacksInodes(d diskspace.Disk) bool {
	// A program that fills the disk with small files needs some time for so many.
	const ampleInodes = 50_000

	bytesAreFull := d.FreeBytes < ample && d.FreeBytes <= d.Free()
	return d.HasFewInodes() && d.FreeInodes < ampleInodes && !bytesAreFull
}

// inodeLimit returns the use of the disk's inodes. It has the key of diskLimit, because the effect is the same.
func inodeLimit(d diskspace.Disk) limit {
	most := max(int64(d.Inodes)-reserve/diskspace.BytesPerInode, 1)
	return limit{
		key: "disk", subject: "The manager's disk", link: "/managers", severity: api.Critical,
		used: int64(d.Inodes - d.FreeInodes), max: most, name: words.Exact(int(most)) + " inodes",
		effect: "changes and telemetry are refused", remedy: "delete files, which `du --inodes` finds",
		user: func() string { return "" },
	}
}

// diskLimit returns the use of the disk. A disk that others fill counts only once it has less left
// than the manager uses, or less than ample.
func diskLimit(folders map[string]int64, free, size int64) limit {
	var own int64
	largest := ""
	for _, name := range slices.Sorted(maps.Keys(folders)) {
		own += folders[name]
		if folders[name] > folders[largest] {
			largest = name
		}
	}
	if free >= max(own, ample) {
		return limit{}
	}
	remedy := "free some space"
	if own > (size-free)/2 {
		remedy += ", or lower --metrics-max-bytes and --traces-max-bytes"
	}
	return limit{
		key: "disk", subject: "The manager's disk", link: "/managers", used: size - free, max: max(size-reserve, 1), name: gigabytes(size - reserve), severity: api.Critical,
		effect: "changes and telemetry are refused", remedy: remedy,
		user: func() string {
			return fmt.Sprintf("the manager uses %s, and %s of that is in %s/", gigabytes(own), gigabytes(folders[largest]), largest)
		},
	}
}

func gigabytes(n int64) string { return words.Number(float64(n)/1e9, 2) + " GB" }

// folderSizes returns the bytes in each folder of dir. It skips what it cannot read, such as files that have just gone.
func folderSizes(dir string) map[string]int64 {
	sizes := map[string]int64{}
	folders, _ := os.ReadDir(dir)
	for _, folder := range folders {
		// With the separator, a folder that is a link is followed.
		_ = filepath.WalkDir(filepath.Join(dir, folder.Name())+string(filepath.Separator), func(_ string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				if info, err := d.Info(); err == nil {
					sizes[folder.Name()] += info.Size()
				}
			}
			return nil
		})
	}
	return sizes
}
