package notify

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
)

// formatVersion is the format of Options.Dir: one JSON list of entries per receiver.
const formatVersion = 1

func (r *receiver) path() string { return filepath.Join(r.opts.Dir, r.target.id()+".json") }

// load reads the queue of the last run. A damaged file is put aside.
func (r *receiver) load() error {
	path := r.path()
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	q, err := decodeQueue(b, r.target.format, time.Now().Add(restartGrace))
	if err != nil {
		aside := path + ".damaged"
		r.opts.Damaged.Report(r.log, damage.Report{
			Store: "alerts", File: filepath.Base(path), KeptAt: aside, Lost: r.name + " will receive the firing alerts again", Err: err,
		})
		return os.Rename(path, aside)
	}
	for _, e := range q {
		e.Shared = e.Shared && !r.private(e) // An earlier version has shared more conversations.
	}
	r.queue, r.saved = q, b
	return nil
}

// save writes the queue if it has changed. Alerts go out also when that fails, since
// a full disk is one of the things they report.
func (r *receiver) save() {
	r.mu.Lock()
	b, err := r.queue.encode()
	r.mu.Unlock()
	if err == nil && !bytes.Equal(b, r.saved) {
		err = errors.Join(os.MkdirAll(r.opts.Dir, 0o700), atomicfile.Write(r.path(), b, 0o600))
	}
	if err == nil {
		r.saved = b
	} else if !r.unsaved {
		r.log.Warn("could not save the alert queue; a restart may send alerts again", "err", err)
	}
	r.unsaved = err != nil
}

func (q queue) encode() ([]byte, error) {
	list := make([]*entry, 0, len(q))
	for _, key := range slices.Sorted(maps.Keys(q)) {
		list = append(list, q[key])
	}
	return json.Marshal(list)
}

func decodeQueue(b []byte, format string, heldUntil time.Time) (queue, error) {
	var list []entry
	if err := json.Unmarshal(b, &list); err != nil {
		return nil, err
	}
	q := queue{}
	for i, e := range list[:min(len(list), maxQueued)] {
		if e.Name() == "" {
			return nil, fmt.Errorf("alert %d has no name", i+1)
		}
		e.heldUntil = heldUntil
		e.Worst = cmp.Or(e.Worst, e.Severity()) // earlier versions did not write it
		q[keyOf(e.Alert, format)] = &e
	}
	return q, nil
}
