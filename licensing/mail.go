package licensing

import (
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// unwrapped restores a token that a mail program or an editor has wrapped, quoted or
// marked. Nothing else in it changes, and its signature is checked afterwards.
func unwrapped(token string) string {
	if len(token) > 2*maxToken { // more than marks can add
		return token
	}
	text := string(textfile.Decode([]byte(token)))
	lines := strings.Split(strings.TrimSpace(text), "\n")
	for i, line := range lines {
		line = strings.TrimSpace(strings.TrimLeft(line, "> \t"))
		if i < len(lines)-1 {
			line = strings.TrimSuffix(line, "=") // a soft line break of quoted-printable text
		}
		lines[i] = line
	}
	return strings.Join(lines, "")
}
