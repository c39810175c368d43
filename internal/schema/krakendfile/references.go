package krakendfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Bounds of Resolve, so that a revision cannot fill a node's memory.
const (
	maxReferences   = 10_000
	maxSecretBytes  = 1 << 20
	maxResolveBytes = 16 << 20
)

// AllowList says which ${env:NAME} and ${file:PATH} references a node's owner
// allows revisions to use. The zero value allows none.
type AllowList struct {
	// Env lists names; a trailing * matches any rest ("API_*").
	Env []string
	// Files lists absolute paths of files and, with a trailing /, of folders
	// with all below them. A link must end inside too.
	Files []string
}

// reference matches one reference, with the dollar before it that takes its
// meaning away. It runs on raw JSON: braces and colons are never escaped
// there, and names with escapes are not worth supporting.
var reference = regexp.MustCompile(`\$?\$\{(env|file):([^{}"\\]*)\}`)

var envName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// Resolve replaces ${env:NAME} and ${file:PATH} inside the JSON strings of raw
// by their values on this node, within allow; a second dollar before one
// ($${env:NAME}) leaves it as text, with one dollar. References in examples stay.
// A file loses its byte order mark and the white space at its end. An empty value loosens no check.
// Without references raw is returned as it is. The error names every reference
// that failed and where it stands, never a value.
func Resolve(raw []byte, allow AllowList) ([]byte, error) {
	return ResolveBy(raw, allow.Lookup)
}

// ResolveBy replaces each reference by what lookup says.
func ResolveBy(raw []byte, lookup func(kind, name string) (string, error)) ([]byte, error) {
	found := reference.FindAllSubmatchIndex(raw, maxReferences+1)
	if len(found) == 0 {
		return raw, nil
	}
	if len(found) > maxReferences {
		return nil, fmt.Errorf("resolve references: more than %d in one configuration", maxReferences)
	}
	if f := CheckSyntax(raw); f != nil { // braces and quotes outside strings are impossible now
		return nil, fmt.Errorf("resolve references: %w", &Error{Faults: []api.Fault{*f}})
	}
	resolutions, err := lookUpAll(raw, outsideExamples(raw, found), lookup)
	if err != nil {
		return nil, fmt.Errorf("resolve references: %w", err)
	}
	tightenEmpty(raw, resolutions)
	var out bytes.Buffer
	last := 0
	for _, r := range resolutions {
		quoted, _ := json.Marshal(r.value) // a string always encodes
		out.Write(raw[last:r.start])
		out.Write(quoted[1 : len(quoted)-1])
		last = r.end
		if out.Len() > maxResolveBytes {
			return nil, fmt.Errorf("resolve references: %w", errResultTooLarge)
		}
	}
	out.Write(raw[last:])
	return out.Bytes(), nil
}

var errResultTooLarge = fmt.Errorf("the result exceeds %d MiB", maxResolveBytes>>20)

// lookUpAll returns the value of each match of reference in raw. That of an escaped one is its text.
func lookUpAll(raw []byte, matches [][]int, lookup func(kind, name string) (string, error)) (all []resolution, _ error) {
	var errs []error
	size := 0
	for _, m := range matches {
		if bytes.HasPrefix(raw[m[0]:], []byte("$$")) {
			all = append(all, resolution{m[0], m[1], string(raw[m[0]+1 : m[1]])})
			continue
		}
		kind, name := string(raw[m[2]:m[3]]), string(raw[m[4]:m[5]])
		value, err := lookup(kind, name)
		if err != nil {
			line, column := LineColumn(raw, m[0])
			errs = append(errs, fmt.Errorf("line %d column %d: ${%s:%s}: %w", line, column, kind, name, err))
			continue
		}
		size += len(value)
		if size > maxResolveBytes {
			return nil, errResultTooLarge
		}
		all = append(all, resolution{m[0], m[1], value})
	}
	return all, errors.Join(errs[:min(len(errs), MaxFaults)]...)
}

// ErrNotAllowed is wrapped by the errors for names that an AllowList does not cover.
var ErrNotAllowed error = Known("not in this node's allow-list; add it to allow.env or allow.files on the node")

// Lookup returns the value of one reference; kind is env or file.
func (a AllowList) Lookup(kind, name string) (string, error) {
	if kind == "env" {
		return a.env(name)
	}
	return a.file(name)
}

func (a AllowList) env(name string) (string, error) {
	if !envName.MatchString(name) {
		return "", errors.New("not a valid environment variable name")
	}
	if !a.AllowsEnv(name) {
		return "", ErrNotAllowed
	}
	v, ok := os.LookupEnv(name)
	if !ok {
		return "", errors.New("not set on this node")
	}
	if !utf8.ValidString(v) {
		return "", errors.New("its value is not UTF-8")
	}
	return v, nil
}

// AllowsEnv reports whether the list covers an environment variable, set or not.
func (a AllowList) AllowsEnv(name string) bool {
	for _, p := range a.Env {
		prefix, any := strings.CutSuffix(p, "*")
		if name == p || (any && strings.HasPrefix(name, prefix)) {
			return true
		}
	}
	return false
}

func (a AllowList) file(path string) (string, error) {
	f, err := a.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if st, err := f.Stat(); err != nil {
		return "", err
	} else if !st.Mode().IsRegular() {
		return "", errors.New("not a regular file")
	}
	b, err := io.ReadAll(io.LimitReader(f, maxSecretBytes+1))
	if err != nil {
		return "", err
	}
	if len(b) > maxSecretBytes {
		return "", fmt.Errorf("larger than %d MiB", maxSecretBytes>>20)
	}
	b = textfile.Decode(b)
	if !utf8.Valid(b) {
		return "", errors.New("its content is not UTF-8")
	}
	return strings.TrimRight(string(b), " \t\r\n"), nil
}

// FindFile follows the links of an allowed path, of a file or a folder, to
// where they lead. It refuses a path that is not in the list or leads out of it.
func (a AllowList) FindFile(path string) (string, error) {
	if !filepath.IsAbs(path) {
		return "", errors.New("not an absolute path")
	}
	if !a.allowsFile(filepath.Clean(path)) {
		return "", ErrNotAllowed
	}
	// A link inside an allowed folder must not lead out of it. The folder
	// itself may be reached by links, so both sides are resolved.
	real, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	if !a.resolved().allowsFile(real) {
		return "", fmt.Errorf("resolves to %s: %w", real, ErrNotAllowed)
	}
	return real, nil
}

// allowsFile expects a clean path.
func (a AllowList) allowsFile(path string) bool {
	for _, p := range a.Files {
		dir := strings.HasSuffix(p, "/")
		p = filepath.Clean(p)
		if path == p || dir && strings.HasPrefix(path, strings.TrimSuffix(p, "/")+"/") {
			return true
		}
	}
	return false
}

// resolved returns a with the links of its own paths followed.
func (a AllowList) resolved() AllowList {
	files := make([]string, 0, len(a.Files))
	for _, p := range a.Files {
		if real, err := filepath.EvalSymlinks(p); err == nil {
			if strings.HasSuffix(p, "/") {
				real += "/"
			}
			files = append(files, real)
		}
	}
	return AllowList{Env: a.Env, Files: files}
}

// HasReference reports whether s holds a reference.
func HasReference(s string) bool { return reference.MatchString(s) }

// ReplaceReferences replaces each reference in s, also an escaped one, by what replace returns for its text.
func ReplaceReferences(s string, replace func(string) string) string {
	return reference.ReplaceAllStringFunc(s, replace)
}

// Allows reports whether the list covers the name of a reference; kind is env or file.
func (a AllowList) Allows(kind, name string) bool {
	return kind == "env" && a.AllowsEnv(name) || kind == "file" && a.allowsFile(filepath.Clean(name))
}
