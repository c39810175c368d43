package audit

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/binnacle-project/binnacle/api"
)

// A record is a line of JSON whose last field is its own hash:
//
//	{"seq":7,…,"prev":"<hash of record 6>","hash":"<SHA-256 of all before this field>"}
const hashField = `,"hash":"`

// maxLine bounds a line that is read. Records are written with less.
const maxLine = 1 << 20

// seal returns the line of r, its newline included, and its hash. r.Prev and
// r.Seq are set.
func seal(r api.AuditRecord) (line []byte, hash string, err error) {
	r.Hash = ""
	b, err := json.Marshal(r)
	if err != nil {
		return nil, "", err
	}
	body, ok := bytes.CutSuffix(b, []byte(hashField+`"}`))
	if !ok {
		return nil, "", errors.New("BUG: hash is not the last field of a record")
	}
	hash = hashOf(body)
	return fmt.Appendf(body, "%s%s\"}\n", hashField, hash), hash, nil
}

func hashOf(body []byte) string {
	sum := sha256.Sum256(body)
	return hex.EncodeToString(sum[:])
}

// open reads one line, without its newline, and checks its own hash.
func open(line []byte) (api.AuditRecord, error) {
	var r api.AuditRecord
	at := bytes.LastIndex(line, []byte(hashField))
	if at < 0 {
		return r, errors.New("it has no hash")
	}
	if err := json.Unmarshal(line, &r); err != nil {
		return r, fmt.Errorf("it is not JSON: %w", err)
	}
	if !bytes.Equal(line[at:], []byte(hashField+r.Hash+`"}`)) || r.Hash != hashOf(line[:at]) {
		return r, errors.New("its content does not match its hash")
	}
	return r, nil
}

// Verify reads records as JSON lines and checks the chain. The first record may have
// predecessors that are no longer kept. It returns an error only if reading fails; the
// verdict describes faulty records.
func Verify(in io.Reader) (api.AuditVerdict, error) { return verify(in) }

// verify also insists on the records that are known to have been written.
func verify(in io.Reader, known ...Head) (api.AuditVerdict, error) {
	c := checker{known: known}
	copies := map[string]*checker{} // by the ID of a log
	lines := bufio.NewScanner(in)
	lines.Buffer(make([]byte, 0, 64<<10), maxLine)
	for lines.Scan() {
		line := bytes.TrimSuffix(lines.Bytes(), []byte("\r")) // an export that passed through Windows
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		line, manager, id := cutOrigin(line)
		if id == "" {
			if !c.add(line) {
				return c.verdict, nil
			}
			continue
		}
		if copies[id] == nil {
			copies[id] = &checker{}
		}
		if len(copies) > maxCopies || !copies[id].add(line) {
			c.fail("in the log of manager %q, %s", manager, cmp.Or(copies[id].verdict.Fault, "there are more logs than a group can have"))
			return c.verdict, nil
		}
		c.verdict.Records++
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		c.fail("the line after %s is longer than any record", c.place())
		return c.verdict, nil
	}
	if lines.Err() != nil {
		return c.verdict, lines.Err()
	}
	c.verdict.OK = true
	for _, k := range known {
		if k.Seq > c.verdict.Last {
			c.fail("the log ends at %s, but record %d was written: the log was truncated", c.place(), k.Seq)
		}
	}
	return c.verdict, nil
}

// checker follows a chain of lines.
type checker struct {
	known   []Head
	verdict api.AuditVerdict
	begun   bool
}

func (c *checker) place() string {
	if !c.begun {
		return "the beginning"
	}
	return fmt.Sprintf("record %d", c.verdict.Last)
}

func (c *checker) fail(format string, args ...any) bool {
	c.verdict.OK = false
	c.verdict.Fault = fmt.Sprintf(format, args...)
	return false
}

// add checks the next line and reports whether the chain is still intact.
func (c *checker) add(line []byte) bool {
	r, err := open(line)
	v := &c.verdict
	switch {
	case err != nil && c.begun:
		return c.fail("record %d was changed: %v", v.Last+1, err)
	case err != nil:
		return c.fail("the first record was changed: %v", err)
	case !c.begun:
		c.begun, v.First = true, r.Seq
	case r.Seq != v.Last+1:
		return c.fail("record %d is followed by record %d: records were removed, added or moved", v.Last, r.Seq)
	case r.Prev != v.Head:
		return c.fail("record %d does not follow the record %d before it: one of them was replaced", r.Seq, v.Last)
	}
	for _, k := range c.known {
		if k.Seq == r.Seq && k.Hash != r.Hash {
			return c.fail("record %d is not the one that was written: it and all before it may have been rewritten", r.Seq)
		}
	}
	v.Records++
	v.Last, v.Head = r.Seq, r.Hash
	return true
}
