package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/diskspace"
)

const (
	// maxTrafficBytes bounds one copy of the traffic.
	maxTrafficBytes = 1 << 30
	// Each backup makes its own copy if the last had up to smallTrafficBytes. It shares a larger one.
	smallTrafficBytes = 64 << 20
	// maxTrafficAge is the age that a shared copy does not reach before the next backup.
	maxTrafficAge = 23 * time.Hour
	// A copy takes at most half of what is free beyond a reserve. That is one part in reserveParts of the disk, up to
	// maxReserve, which is also what the manager keeps for counts.
	reserveParts, maxReserve = 2, 512 << 20
)

// A TrafficSource has the history of traffic.
type TrafficSource interface {
	// CopyTraffic writes the days and hours to a new folder. It leaves out the oldest hours to stay within room, and also
	// the oldest days to stay within maxBytes. It returns the times before which it has done so, or zero.
	CopyTraffic(ctx context.Context, dir string, maxBytes, room int64) (hoursSince, daysSince time.Time, err error)
	// Losses says which history it has lost until now.
	Losses() Losses
}

// Traffic describes the history of traffic in a backup.
type Traffic struct {
	// Taken is when it was copied. That can be before the backup was.
	Taken time.Time `json:"taken"`
	Bytes int64     `json:"bytes"`
	// HoursSince and DaysSince are set if it lacks the hours or the days before them for want of room.
	HoursSince time.Time `json:"hours_since,omitzero"`
	DaysSince  time.Time `json:"days_since,omitzero"`
	// Losses are those of the store when it was copied.
	Losses Losses `json:"losses,omitzero"`
}

// addTraffic puts the history of traffic into the folder of a backup. If it cannot make a copy that is due, it returns
// an error, and the copy of the last backup if there is one.
func (s Source) addTraffic(ctx context.Context, backup string, now time.Time) (Traffic, error) {
	dir := filepath.Join(backup, backupfile.TrafficFolder)
	last, hasLast := s.lastWithTraffic()
	age := now.Sub(last.Traffic.Taken)
	isShared := hasLast && last.Traffic.Bytes > smallTrafficBytes && age >= 0 && age+s.every < maxTrafficAge

	var copyErr error
	if !isShared {
		fresh, err := s.copyTraffic(ctx, dir, now)
		if err == nil {
			return fresh, nil
		}
		copyErr = errors.Join(fmt.Errorf("copy the history of traffic: %w", err), os.RemoveAll(dir))
	}
	if !hasLast {
		return Traffic{}, copyErr
	}
	if err := s.shareTraffic(last, dir); err != nil {
		return Traffic{}, errors.Join(copyErr, err, os.RemoveAll(dir))
	}
	return last.Traffic, copyErr
}

// copies returns the backups of the cluster that have traffic, the oldest first.
func (s Source) copies() []Info {
	list, _ := List(s.Dir) // Without one, there is nothing to share or to keep.
	return slices.DeleteFunc(list, func(b Info) bool { return b.Cluster != s.Cluster || !b.Has(backupfile.TrafficFolder) })
}

// lastWithTraffic returns the newest of those.
func (s Source) lastWithTraffic() (Info, bool) {
	copies := s.copies()
	if len(copies) == 0 {
		return Info{}, false
	}
	return copies[len(copies)-1], true
}

func (s Source) copyTraffic(ctx context.Context, dir string, now time.Time) (t Traffic, err error) {
	t.Taken = now
	if t.HoursSince, t.DaysSince, err = s.Traffic.CopyTraffic(ctx, dir, maxTrafficBytes, s.room()); err != nil {
		return t, err
	}
	t.Losses = s.Traffic.Losses() // Before the copy, it could miss a loss that the copy has.
	t.Bytes, err = sizeOf(dir)
	return t, err
}

// shareTraffic gives dir the files of another backup, as hard links if the disk has those.
func (s Source) shareTraffic(from Info, dir string) error {
	hasRoom := from.Traffic.Bytes <= s.room()
	if !hasRoom && !canLink(filepath.Join(from.Path, fileManifest), dir) {
		return fmt.Errorf("the disk has no hard links, and no room for the traffic of %s", from.Path)
	}
	return damage.Keep(filepath.Join(from.Path, backupfile.TrafficFolder), dir)
}

// canLink reports whether a file can get a hard link at an unused path.
func canLink(file, path string) bool { return os.Link(file, path) == nil && os.Remove(path) == nil }

// room returns the bytes that a copy of the traffic may take of the disk.
func (s Source) room() int64 {
	free, size, err := diskspace.Usage(s.Dir)
	if err != nil {
		return maxTrafficBytes
	}
	return roomOn(int64(free), int64(size))
}

func roomOn(free, size int64) int64 { return max(free-min(size/reserveParts, maxReserve), 0) / 2 }

// Has reports whether the backup has a folder.
func (i Info) Has(folder string) bool {
	_, err := os.Stat(filepath.Join(i.Path, folder))
	return !errors.Is(err, fs.ErrNotExist)
}
