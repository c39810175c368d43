package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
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
	// Text must occur in actor, action, target, token, address, reason or description,
	// whatever its case.
	Text string
	// Refused chooses refused and failed calls.
	Refused bool
	// Limit bounds the number of records; 0 means 100.
	Limit int
	// Describe returns the description of a record. It may be nil.
	Describe func(api.AuditRecord) string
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
	all := strings.Join([]string{r.Actor, r.Action, r.Target, r.Token, r.From, r.Reason, r.Description}, "\n")
	return strings.Contains(strings.ToLower(all), strings.ToLower(f.Text))
}

// List returns the newest records that f chooses, newest first.
func (l *Log) List(f Filter) ([]api.AuditRecord, error) {
	return collect(l.Records(context.Background(), f), f.Limit)
}

func collect(records iter.Seq2[api.AuditRecord, error], limit int) (found []api.AuditRecord, _ error) {
	if limit <= 0 {
		limit = defaultLimit
	}
	for r, err := range records {
		if err != nil {
			return nil, err
		}
		found = append(found, r)
		if len(found) == limit {
			break
		}
	}
	return found, nil
}

// Records yields all records that f chooses, whatever its limit, newest first. An error ends them.
// A record that does not decode is left out: Verify names it.
func (l *Log) Records(ctx context.Context, f Filter) iter.Seq2[api.AuditRecord, error] {
	return func(yield func(api.AuditRecord, error) bool) {
		files, _ := l.extent()
		for _, first := range slices.Backward(files) {
			if f.Before > 0 && first >= f.Before {
				continue
			}
			b, err := os.ReadFile(l.path(first))
			if errors.Is(err, fs.ErrNotExist) {
				return // deleted as too old since
			}
			err = cmp.Or(err, ctx.Err())
			if err != nil {
				yield(api.AuditRecord{}, fmt.Errorf("read the audit log: %w", err))
				return
			}
			for end := len(b); end > 0; {
				begin := bytes.LastIndexByte(b[:end-1], '\n') + 1
				r, err := open(bytes.TrimSuffix(b[begin:end], []byte("\n")))
				end = begin
				if err != nil {
					continue
				}
				if f.Describe != nil {
					r.Description = f.Describe(r)
				}
				if f.chooses(r) && !yield(r, nil) {
					return
				}
			}
		}
	}
}

// ChangeText says what a call changed, or why it was refused.
func ChangeText(r api.AuditRecord) string {
	text := r.Reason
	if text == "" {
		all := map[string]string{}
		maps.Copy(all, r.Before)
		maps.Copy(all, r.After)
		var parts []string
		for _, k := range slices.Sorted(maps.Keys(all)) {
			sides := slices.DeleteFunc([]string{r.Before[k], r.After[k]}, func(s string) bool { return s == "" })
			parts = append(parts, k+" "+strings.Join(sides, " → "))
		}
		text = strings.Join(parts, ", ")
	}
	if r.Repeated > 0 {
		text += fmt.Sprintf(" (and %d more times)", r.Repeated)
	}
	return text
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
