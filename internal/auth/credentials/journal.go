package credentials

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// Journal keeps a list in a file. Changes are appended, and the file is rewritten when most of
// it is outdated. Each line is
//
//	<CRC-32 of the JSON, 8 hex digits> <JSON of an api.CredentialPage>\n
//
// so damage costs only the lines that it touches. A Journal is not safe for concurrent use.
type Journal struct {
	Path string

	intact  bool // the file is known to hold all that was saved
	records int  // lines and entries in the file
}

// Read calls add with the entries of each line, oldest first, and returns the last position.
// A missing file is empty. After damage the position names the list but has serial 0, and an error says
// what was skipped.
func (j *Journal) Read(add func([]api.Credential)) (at api.CredentialPosition, err error) {
	text, err := os.ReadFile(j.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return at, nil
	} else if err != nil {
		return at, err
	}
	damaged := 0
	for line := range bytes.Lines(text) {
		var page api.CredentialPage
		sum, body, _ := bytes.Cut(line, []byte(" "))
		if string(sum) != checksum(body) || json.Unmarshal(body, &page) != nil {
			damaged++
			continue
		}
		add(page.Items)
		j.records += 1 + len(page.Items)
		at = page.Position
		if page.More {
			at.Serial = 0 // unless the rest of this change follows
		}
	}
	if j.intact = damaged == 0; !j.intact {
		at.Serial = 0
		return at, fmt.Errorf("%s: skipped %d damaged lines", j.Path, damaged)
	}
	return at, nil
}

func checksum(b []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(b)) }

// Save writes a change to disk. size is the number of entries that the list has after the
// change, and all returns them.
func (j *Journal) Save(change []api.Credential, at api.CredentialPosition, size int, all func() []api.Credential) error {
	if j.intact && j.records+len(change) <= 2*size+PageSize && j.append(encode(change, at)) == nil {
		j.records += 1 + len(change)
		return nil
	}
	// A rewrite also repairs the file after a failed append.
	err := os.MkdirAll(filepath.Dir(j.Path), 0o700)
	if err == nil {
		err = atomicfile.Write(j.Path, encode(all(), at), 0o600)
	}
	j.intact, j.records = err == nil, size
	return err
}

func (j *Journal) append(lines []byte) error {
	f, err := os.OpenFile(j.Path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Sync(), f.Close())
}

func encode(entries []api.Credential, at api.CredentialPosition) (lines []byte) {
	pages := Pages(entries)
	for i, items := range pages {
		body, _ := json.Marshal(api.CredentialPage{Position: at, Items: items, More: i < len(pages)-1}) // plain data cannot fail
		body = append(body, '\n')
		lines = append(append(lines, checksum(body)+" "...), body...)
	}
	return lines
}

// Pages splits entries into messages. There is always at least one.
func Pages(entries []api.Credential) [][]api.Credential {
	if len(entries) == 0 {
		return [][]api.Credential{nil}
	}
	return slices.Collect(slices.Chunk(entries, PageSize))
}
