package notify

import (
	"fmt"
	"log/slog"
	"strings"
	"unicode"

	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
)

// readPassword returns the one line of a file that is not blank. Unlike a token, it may have spaces.
func readPassword(path string) (string, error) {
	text, err := secretfile.Read(path)
	if err != nil {
		return "", err
	}
	var lines []string
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\r' || r == '\n' }) {
		if strings.TrimSpace(line) != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) != 1 || len(text) == secretfile.MaxBytes {
		return "", fmt.Errorf("%s: want exactly one line", path)
	}
	return lines[0], nil
}

// straySpaces describes the characters of a password that were probably copied by mistake, or returns "".
// They are still sent, because they may belong to the password.
func straySpaces(password string) string {
	isUnusual := func(r rune) bool { return r != ' ' && unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }
	switch {
	case strings.TrimSpace(password) != password:
		return "the password begins or ends with a space"
	case strings.ContainsFunc(password, isUnusual):
		return "the password has a tab, a no-break space or an invisible character"
	}
	return ""
}

// warnOfPassword logs the stray spaces of the password.
func (s EmailSettings) warnOfPassword(log *slog.Logger) {
	if len(s.To) == 0 || s.PasswordFile == "" {
		return
	}
	password, _ := readPassword(s.PasswordFile) // targets has reported the error
	if reason := straySpaces(password); reason != "" {
		log.Warn("the mail password has stray spaces; remove them unless they belong to it", "file", s.PasswordFile, "reason", reason)
	}
}
