// Package declared reads credentials that an operator has put into files, and derives
// what managers and nodes need from their secrets. Managers keep these credentials in
// memory only, so the files alone decide which are valid. Packages access and
// membership check them.
package declared

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Kind says what a credential allows. It is the first part of its file's name.
type Kind string

// The kinds.
const (
	Admin          Kind = "admin"
	Reader         Kind = "reader"
	OTLP           Kind = "otlp"
	Join           Kind = "join"
	JoinShortLived Kind = "join-short-lived"
)

// Joins reports whether credentials of this kind enroll nodes.
func (k Kind) Joins() bool { return k == Join || k == JoinShortLived }

// Credential is the content of one file.
type Credential struct {
	// Name is the file's name without the suffix .token.
	Name string
	Kind Kind
	// Group is set for a join secret.
	Group  binnacle.Group
	Secret Secret
	// Modified is the file's time.
	Modified time.Time
}

var errName = errors.New("the name must be admin, reader or otlp, each with an optional .LABEL, or join.GROUP or join-short-lived.GROUP, each with an optional .old or .new")

// parseName returns the credential that a file's name describes, without its secret.
func parseName(file string) (Credential, error) {
	c := Credential{Name: strings.TrimSuffix(file, ".token")}
	if binnacle.CheckName("file", strings.TrimPrefix(c.Name, string(JoinShortLived)+".")) != nil {
		return c, errName
	}
	kind, _, _ := strings.Cut(c.Name, ".")
	switch c.Kind = Kind(kind); c.Kind {
	case Admin, Reader, OTLP:
		return c, nil
	case Join, JoinShortLived:
		name, ok := strings.CutSuffix(c.Name, ".old")
		if !ok {
			name = strings.TrimSuffix(name, ".new")
		}
		c.Group = binnacle.DefaultGroup
		if _, group, ok := strings.Cut(name, "."); ok {
			c.Group = binnacle.Group(group)
		}
		return c, binnacle.CheckName("group", string(c.Group))
	}
	return c, errName
}

// Secret is a random string that anybody can make before a cluster exists.
type Secret string

const (
	minLength = 32
	maxLength = 1024
	// minDistinct catches placeholders such as a row of zeros. 32 random hex digits have
	// fewer distinct ones about once in ten billion times.
	minDistinct = 7
)

// joinToken matches the start of a token that a manager has issued, even if it was cut off.
var joinToken = regexp.MustCompile(`^[jm]-[0-9a-z]+\.`)

// IsJoinToken reports whether text is meant as a join token, and not as a secret.
func IsJoinToken(text string) bool { return joinToken.MatchString(text) }

// ParseSecret checks the text of a secret. Its errors never repeat the text.
func ParseSecret(text string) (Secret, error) {
	distinct := make(map[rune]bool)
	for _, r := range text {
		distinct[r] = true
	}
	var problem string
	switch {
	case text == "":
		problem = "is empty"
	case IsJoinToken(text):
		problem = "is a join token"
	case strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }):
		problem = "has spaces, several lines or characters outside ASCII"
	case len(text) < minLength:
		problem = fmt.Sprintf("has only %d characters", len(text))
	case len(text) > maxLength:
		problem = fmt.Sprintf("has more than %d characters", maxLength)
	case len(distinct) < minDistinct || strings.Contains(text[1:], text[:minLength/2]):
		problem = "is not random"
	default:
		return Secret(text), nil
	}
	return "", fmt.Errorf("the secret %s: want one line of at least %d random characters, as from `binnacle token generate`", problem, minLength)
}

// ReadText reads a short file as any editor or shell saves it, without surrounding space.
func ReadText(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(textfile.NewReader(io.LimitReader(f, 4*maxLength)))
	return strings.TrimSpace(string(b)), err
}

// ID returns the public name of the secret. It is the same at every manager.
func (s Secret) ID() string { return "d-" + hex.EncodeToString(mac(string(s), "id")[:6]) }

// Proof returns what a node uses in place of a join token's secret. The declared secret
// itself is never sent.
func (s Secret) Proof() string { return base64.RawURLEncoding.EncodeToString(mac(string(s), "proof")) }

// Claim is a manager's statement that a fingerprint is that of its cluster key. A node that has
// checked the claim's voucher can trust the fingerprint as if it came from a join token.
//
// Nonce or Expires keeps a voucher from being replayed after the key was replaced.
type Claim struct {
	Fingerprint string
	// Nonce is chosen by the node that asks a manager.
	Nonce string
	// Expires is that of the bootstrap bundle that carries the voucher.
	Expires time.Time
}

// Voucher returns the value that only a holder of the secret with this Proof can compute.
func (c Claim) Voucher(proof string) []byte {
	return mac(proof, fmt.Sprintf("voucher %q %q %d", c.Fingerprint, c.Nonce, c.Expires.Unix()))
}

// Verify reports whether voucher is the Voucher of c.
func (c Claim) Verify(voucher []byte, proof string) bool {
	return hmac.Equal(voucher, c.Voucher(proof))
}

func mac(key, purpose string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	h.Write([]byte("binnacle declared credential v1\n" + purpose))
	return h.Sum(nil)
}
