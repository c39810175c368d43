// Package backupfile frames a backup with the cluster key and the counts:
//
//	+----------------+
//	| "BNSTATE2"     |  8 bytes
//	| length of keys |  4 bytes, big endian
//	| keys           |  an age file
//	| SHA-256        |  32 bytes, of keys
//	+----------------+
//	| snapshot       |  see package state
//	+----------------+
//	| "BNCOUNT1"     |  8 bytes
//	| counts         |  folders of the data directory (see package tardir), in gzip
//	+----------------+
//
// The first and the last part are optional. The package does not decrypt anything,
// so the command line can verify a backup.
package backupfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

const (
	magic = "BNSTATE2"
	// maxKeysBytes is far more than the few PEM files of a manager need.
	maxKeysBytes = 8 << 20
)

// Header returns what precedes the snapshot in a backup with these encrypted keys.
func Header(keys []byte) []byte {
	sum := sha256.Sum256(keys)
	return slices.Concat(binary.BigEndian.AppendUint32([]byte(magic), uint32(len(keys))), keys, sum[:])
}

// Split returns the encrypted keys of a backup, or nil if it has none, and a reader of its
// snapshot. It verifies the keys' checksum. The caller verifies the snapshot.
func Split(r io.Reader) (keys []byte, snapshot io.Reader, err error) {
	head, err := io.ReadAll(io.LimitReader(r, int64(len(magic)+4)))
	if err != nil {
		return nil, nil, err
	}
	length, ok := bytes.CutPrefix(head, []byte(magic))
	if !ok {
		return nil, io.MultiReader(bytes.NewReader(head), r), nil
	}
	if len(length) < 4 || binary.BigEndian.Uint32(length) > maxKeysBytes {
		return nil, nil, errors.New("the header of the backup is damaged")
	}
	n := binary.BigEndian.Uint32(length)
	b := make([]byte, n+sha256.Size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, nil, fmt.Errorf("the keys in the backup are truncated: %w", err)
	}
	if sha256.Sum256(b[:n]) != [sha256.Size]byte(b[n:]) {
		return nil, nil, errors.New("the keys in the backup have a wrong checksum")
	}
	return b[:n], r, nil
}
