package usage

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/binnacle-project/binnacle"
)

// MaxShownName bounds the result of NameOf, in bytes.
const MaxShownName = 128

// NameOf returns an identity as one short line of valid text. The result can be the identity itself.
func NameOf(identity string) string {
	const hashBytes = 8

	text := binnacle.Line(identity)
	if len(identity) <= MaxShownName && text == identity {
		return identity
	}
	// The hash keeps apart the identities that differ only in what is cut off or written out.
	sum := sha256.Sum256([]byte(identity))
	suffix := "~" + hex.EncodeToString(sum[:hashBytes])
	return strings.ToValidUTF8(text[:min(len(text), MaxShownName-len(suffix))], "") + suffix
}
