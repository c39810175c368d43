// Package keyset carries a manager's private keys from its data directory into a
// backup and back: the cluster key, the local license issuer's key and the page's
// certificate authority. It encrypts them with age, and does not interpret them.
package keyset

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// folders are the folders of keys below a data directory.
var folders = []string{"ca", "license", "tls"}

// Set holds the contents of key files by folder and name.
type Set map[string]map[string][]byte

// Read returns the keys below dir, which is a data directory or a scheduled backup.
func Read(dir string) (Set, error) {
	s := Set{}
	for _, folder := range folders {
		entries, err := os.ReadDir(filepath.Join(dir, folder))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			path := filepath.Join(dir, folder, e.Name())
			// Stat follows links, which the files of a mounted Kubernetes Secret are.
			info, err := os.Stat(path)
			if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() || strings.HasSuffix(path, ".new") {
				continue
			}
			if s[folder] == nil {
				s[folder] = map[string][]byte{}
			}
			if s[folder][e.Name()], err = os.ReadFile(path); err != nil {
				return nil, err
			}
		}
	}
	return s, nil
}

// Write creates the folders of s below dir, which must be missing or empty. The caller can
// take that back with undo, also after an error.
func (s Set) Write(dir string) (undo func() error, err error) {
	var written []string
	undo = func() (err error) {
		for _, path := range written {
			err = errors.Join(err, os.RemoveAll(path))
		}
		return err
	}
	for folder, files := range s {
		path := filepath.Join(dir, folder)
		_ = os.Remove(path) // an empty folder; WriteFolder reports any other
		if err := atomicfile.WriteFolder(path, files); err != nil {
			return undo, err
		}
		written = append(written, path)
	}
	return undo, nil
}

// ParseRecipients parses age public keys. Its error does not quote them, because one may be
// a private key that was given by mistake.
func ParseRecipients(keys []string) ([]age.Recipient, error) {
	recipients, err := age.ParseRecipients(strings.NewReader(strings.Join(keys, "\n")))
	if err != nil {
		return nil, errors.New("want public keys that begin with age1, as `age-keygen -y` prints them")
	}
	if _, err := age.Encrypt(io.Discard, recipients...); err != nil {
		return nil, err // some kinds cannot be mixed
	}
	return recipients, nil
}

// Encrypt returns s as an age file that each of the recipients can decrypt.
func (s Set) Encrypt(recipients []age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, recipients...)
	if err != nil {
		return nil, err
	}
	err = errors.Join(json.NewEncoder(w).Encode(s), w.Close())
	return out.Bytes(), err
}

// Decrypt reverses Encrypt with the private keys in an age identity file.
func Decrypt(encrypted []byte, identityFile string) (Set, error) {
	f, err := os.Open(identityFile)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	identities, err := age.ParseIdentities(textfile.NewReader(f))
	if err != nil { // it may quote a secret
		return nil, fmt.Errorf("%s is not an age identity file: want a line that begins with AGE-SECRET-KEY-, as age-keygen writes it", identityFile)
	}
	r, err := age.Decrypt(bytes.NewReader(encrypted), identities...)
	if _, ok := errors.AsType[*age.NoIdentityMatchError](err); ok {
		return nil, fmt.Errorf("%s cannot decrypt the cluster key: use the identity of a --backup-recipient that the manager had when the backup was taken", identityFile)
	} else if err != nil {
		return nil, fmt.Errorf("decrypt the cluster key: %w", err)
	}
	plain, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("decrypt the cluster key: %w", err)
	}
	return decode(plain)
}

// decode checks all names, because anyone can encrypt to a public key.
func decode(b []byte) (Set, error) {
	var s Set
	if json.Unmarshal(b, &s) != nil {
		return nil, errors.New("the keys in the backup have an unknown format")
	}
	for folder, files := range s {
		for name := range files {
			if !filepath.IsLocal(name) || filepath.Base(name) != name {
				return nil, fmt.Errorf("the keys in the backup include the invalid file name %q", name)
			}
		}
		if !slices.Contains(folders, folder) {
			return nil, fmt.Errorf("the keys in the backup include the unknown folder %q", folder)
		}
	}
	return s, nil
}
