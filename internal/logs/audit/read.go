package audit

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

const defaultLimit = 100

// Filter chooses records. Zero fields choose all.
type Filter struct {
	// Before is a record's number: only older ones are chosen.
	Before uint64
	// Since and Until bound the time.
	Since, Until time.Time
	// Text must occur in actor, action, target, token, address or reason,
	// whatever its case.
	Text string
	// Refused chooses refused and failed calls.
	Refused bool
	// Limit bounds the number of records; 0 means 100.
	Limit int
}

func (f Filter) chooses(r api.AuditRecord) bool {
	switch {
	case f.Before > 0 && r.Seq >= f.Before,
		!f.Since.IsZero() && r.Time.Before(f.Since),
		!f.Until.IsZero() && r.Time.After(f.Until),
		f.Refused && r.Status < 400 && r.Reason == "": // a failed browser login is a redirect
		return false
	case f.Text == "":
		return true
	}
	all := strings.Join([]string{r.Actor, r.Action, r.Target, r.Token, r.From, r.Reason}, "\n")
	return strings.Contains(strings.ToLower(all), strings.ToLower(f.Text))
}

// List returns the newest records that f chooses, newest first. A record that
// does not decode is left out: Verify names it.
func (l *Log) List(f Filter) ([]api.AuditRecord, error) {
	if f.Limit <= 0 {
		f.Limit = defaultLimit
	}
	l.mu.Lock()
	files := slices.Clone(l.files)
	l.mu.Unlock()
	var found []api.AuditRecord
	for _, first := range slices.Backward(files) {
		if f.Before > 0 && first >= f.Before {
			continue
		}
		b, err := os.ReadFile(l.path(first))
		if errors.Is(err, fs.ErrNotExist) {
			break // deleted as too old since
		} else if err != nil {
			return nil, fmt.Errorf("read the audit log: %w", err)
		}
		for end := len(b); end > 0; {
			begin := bytes.LastIndexByte(b[:end-1], '\n') + 1
			r, err := open(bytes.TrimSuffix(b[begin:end], []byte("\n")))
			end = begin
			if err != nil || !f.chooses(r) {
				continue
			}
			if found = append(found, r); len(found) == f.Limit {
				return found, nil
			}
		}
	}
	return found, nil
}

// Export writes all records as JSON lines, oldest first, as they are stored.
func (l *Log) Export(w io.Writer) error {
	files, size := l.extent()
	for i, first := range files {
		f, err := os.Open(l.path(first))
		if errors.Is(err, fs.ErrNotExist) && i < len(files)-1 {
			continue // deleted as too old since
		} else if err != nil {
			return fmt.Errorf("export the audit log: %w", err)
		}
		var in io.Reader = f
		if i == len(files)-1 {
			in = io.LimitReader(f, size) // whole records only
		}
		_, err = io.Copy(w, in)
		if err = errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("export the audit log: %w", err)
		}
	}
	return nil
}

// Verify checks the whole chain, and that no record known to be written is missing.
func (l *Log) Verify() (api.AuditVerdict, error) { return l.verifyExport(l.Export) }

// verifyExport checks an export that begins with this log.
func (l *Log) verifyExport(export func(io.Writer) error) (api.AuditVerdict, error) {
	head := l.Head()
	r, w := io.Pipe()
	go func() { w.CloseWithError(export(w)) }()
	v, err := verify(r, l.known, head)
	return v, errors.Join(err, r.Close()) // ends the export where the check stopped early
}
