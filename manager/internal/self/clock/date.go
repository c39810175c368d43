// Package clock keeps a wrong date from deleting data, and names the clocks that are wrong.
//
// The manager cannot tell a long stop from a jump of its clock. So after either, the time by which data
// expires goes on from where it was, and advances only while the manager runs. It catches up once nodes, other
// managers or an operator confirm the date. Package intake measures and corrects the clocks of gateways.
package clock

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/format"
)

const (
	// File is the name of a Date's file in the data directory.
	File          = "clock.json"
	formatVersion = 1
	// tolerance is the largest jump that needs no confirmation. It covers a restart.
	tolerance = 10 * time.Minute
)

// A reading is what the file has.
type reading struct {
	Version int `json:"version"`
	// Trusted is the time that has passed for certain, and Wall what the clock showed then.
	Trusted time.Time `json:"trusted"`
	Wall    time.Time `json:"wall"`
	// BeforeJump is what the clock showed before its last jump forward, unless that was confirmed.
	BeforeJump time.Time `json:"before_jump,omitzero"`
}

// Date is the manager's date. It is safe for concurrent use.
type Date struct {
	path string
	log  *slog.Logger
	// wall returns the time of day without a monotonic reading. Tests replace it.
	wall func() time.Time

	mu   sync.Mutex // guards what follows
	last reading
	read time.Time // when last was taken, by the monotonic clock
	// wrong has the times in which the clock has turned out to be ahead, until they are taken.
	wrong [][2]time.Time
}

// Open reads the date of the last run. It must come before anything else in the data directory is written.
func Open(dataDir string, log *slog.Logger) (*Date, error) {
	return open(dataDir, log, func() time.Time { return time.Now().Round(0).UTC() })
}

func open(dataDir string, log *slog.Logger, wall func() time.Time) (*Date, error) {
	d := &Date{path: filepath.Join(dataDir, File), log: log, wall: wall, read: time.Now()}
	data, err := os.ReadFile(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the date of the last run: %w", err)
	}
	if json.Unmarshal(data, &d.last) != nil || d.last.Trusted.IsZero() {
		at := lastWrite(dataDir, wall())
		d.last = reading{Trusted: at, Wall: at}
	}
	if d.last.Version > formatVersion {
		return nil, format.Newer("date", d.path, d.last.Version, formatVersion)
	}
	return d, nil
}

// lastWrite stands in for a file that is damaged, or that an older version has not written. It returns when
// the control state was last changed, or now if there is none.
func lastWrite(dataDir string, now time.Time) (last time.Time) {
	for _, folder := range []string{"state", "metrics"} {
		_ = filepath.WalkDir(filepath.Join(dataDir, folder), func(_ string, e fs.DirEntry, err error) error { // What cannot be read has no time.
			if err != nil || e.IsDir() {
				return nil
			}
			if info, err := e.Info(); err == nil && info.ModTime().After(last) {
				last = info.ModTime().UTC()
			}
			return nil
		})
	}
	if last.IsZero() || last.After(now) {
		return now
	}
	return last
}

// advanceLocked takes a new reading.
func (d *Date) advanceLocked() {
	now := time.Now()
	running := now.Sub(d.read)
	d.read = now
	wall := d.wall()
	r := &d.last
	switch jump := wall.Sub(r.Wall.Add(running)); {
	case jump > tolerance:
		d.log.Info("the clock has moved on while the manager was not running; expiry waits until the date is confirmed", "by", jump.Round(time.Second))
		r.BeforeJump = r.Wall
	case jump < -tolerance:
		d.log.Warn("the clock was set back", "by", -jump.Round(time.Second))
		if !r.BeforeJump.IsZero() && r.BeforeJump.Before(wall) {
			d.wrong = append(d.wrong, [2]time.Time{r.BeforeJump, wall})
		}
		r.BeforeJump = time.Time{}
	}
	r.Wall = wall
	r.Trusted = r.Trusted.Add(running)
	if wall.Sub(r.Trusted).Abs() <= tolerance {
		r.Trusted = wall
	}
}

// Aged returns the time by which data expires. It is never ahead of the clock.
func (d *Date) Aged() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked()
	if d.last.Trusted.Before(d.last.Wall) {
		return d.last.Trusted
	}
	return d.last.Wall
}

// Doubt returns how far the clock is ahead of the time that has passed for certain. It is negative if the
// clock was set back, and 0 if the date is not in doubt.
func (d *Date) Doubt() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked()
	return d.last.Wall.Sub(d.last.Trusted)
}

// Confirm says that the clock is right.
func (d *Date) Confirm() error {
	d.mu.Lock()
	d.advanceLocked()
	d.last.Trusted = d.last.Wall
	d.last.BeforeJump = time.Time{}
	d.mu.Unlock()
	return d.Save()
}

// takeWrongTimes returns the times in which the clock has turned out to be ahead, each once.
func (d *Date) takeWrongTimes() [][2]time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked()
	wrong := d.wrong
	d.wrong = nil
	return wrong
}

// Save writes the file.
func (d *Date) Save() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.advanceLocked()
	d.last.Version = formatVersion
	data, err := json.Marshal(d.last)
	if err == nil {
		err = atomicfile.Write(d.path, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the date: %w", err)
	}
	return nil
}
