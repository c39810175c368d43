// Package secretfile reads small files that hold one secret, in the encodings in which people save them.
// Its errors hold no secret, also if one was given in place of a file's name.
package secretfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/binnacle-project/binnacle/internal/storage/fileowner"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// MaxBytes is far more than any URL or token needs.
const MaxBytes = 16 << 10

// botToken matches the token of a Telegram bot.
var botToken = regexp.MustCompile(`\d{5,}:[\w-]{30,}`)

// Word returns the one line of a file, which must have no spaces.
func Word(path string) (string, error) {
	text, err := Read(path)
	if err != nil {
		return "", err
	}
	words := strings.Fields(text)
	if len(words) != 1 || len(text) == MaxBytes {
		return "", fmt.Errorf("%s: want exactly one line, without spaces", path)
	}
	return words[0], nil
}

// Read returns up to MaxBytes of a file in UTF-8 or UTF-16, as UTF-8.
func Read(path string) (string, error) {
	if strings.Contains(path, "://") {
		return "", errors.New("want a file name, not a URL")
	}
	if botToken.MatchString(path) {
		return "", errors.New("want a file name, not a token")
	}
	f, err := os.Open(path)
	if err != nil {
		return "", fileowner.Explain(err)
	}
	defer f.Close()
	return ReadFrom(f)
}

// ReadFrom is Read for a file that is open, such as the standard input.
func ReadFrom(r io.Reader) (string, error) {
	b, err := io.ReadAll(io.LimitReader(textfile.NewReader(r), MaxBytes))
	return string(b), err
}
