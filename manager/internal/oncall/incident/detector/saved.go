package detector

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/format"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

const (
	formatVersion = 1
	savedFile     = "usual.gob"
)

// saved is the content of savedFile.
type saved struct {
	Time     time.Time
	Profiles []*profile
	// Failures has the last failed call of each route. An open circuit breaker allows no new one.
	Failures map[harm.Subject]tally.Key
}

func (j *judge) encode(now time.Time) ([]byte, error) {
	all := saved{Time: now, Failures: map[harm.Subject]tally.Key{}}
	for _, g := range j.groups {
		all.Profiles = append(all.Profiles, g.all...)
		for path, r := range g.routes {
			if r.lastFailure.Backend != "" {
				all.Failures[harm.Subject{Group: g.Subject.Group, Route: path}] = r.lastFailure
			}
		}
	}
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(all)
	return b.Bytes(), err
}

// decode adds the profiles of a file to a judge that has none.
func (j *judge) decode(b []byte, now time.Time) error {
	var all saved
	if err := gob.NewDecoder(bytes.NewReader(b)).Decode(&all); err != nil {
		return err
	}
	j.saved = all.Time
	for _, p := range all.Profiles[:min(len(all.Profiles), maxProfiles)] {
		for _, t := range p.Trackers {
			t.symptom = j.intern(t.Symptom)
		}
		p.blockStart = now
		p.Flowed = cmp.Or(p.Flowed, p.Last.Sub(p.First))
		p.Streak.restore(now.Sub(all.Time))
		if now.Sub(all.Time) > time.Hour { // the rate may be that of another time of day
			p.Volume = volume{Busy: p.Volume.Busy}
		}
		switch g := j.group(p.Subject.Group); {
		case p.Subject.IsGroup():
			*g.profile = *p
		case g.profiles[p.Subject] == nil:
			j.add(g, p)
		}
		if p.route != nil {
			p.route.lastFailure = all.Failures[harm.Subject{Group: p.Subject.Group, Route: p.Subject.Route}]
		}
	}
	return nil
}

// load reads what is usual. A damaged file costs only the time to learn that again.
func (d *Detector) load(now time.Time) error {
	if d.o.Dir == "" {
		return nil
	}
	if err := format.Check("usual traffic", d.o.Dir, formatVersion); err != nil {
		return err
	}
	b, err := os.ReadFile(filepath.Join(d.o.Dir, savedFile))
	if err == nil {
		err = d.judge.decode(b, now)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.o.Log.Warn("could not read what is usual for the traffic; it is learned again", "file", filepath.Join(d.o.Dir, savedFile), "err", err)
	}
	return nil
}

// Save writes what is usual to disk.
func (d *Detector) Save(now time.Time) error {
	if d.o.Dir == "" {
		return nil
	}
	d.mu.Lock()
	b, err := d.judge.encode(now)
	d.mu.Unlock()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(d.o.Dir, 0o700); err != nil {
		return err
	}
	return errors.Join(format.Write(d.o.Dir, formatVersion), atomicfile.Write(filepath.Join(d.o.Dir, savedFile), b, 0o600))
}
