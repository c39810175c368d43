// Package words writes numbers, counts and lists for people. Callers choose the unit. JSON and
// metrics keep the exact values.
package words

import (
	"fmt"
	"strconv"
	"strings"
)

// Integer is the type of a count.
type Integer interface{ ~int | ~int64 | ~uint64 }

// Agree returns the form of a word that goes with n.
func Agree[N Integer](n N, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}

// Count returns "1 node" or "1200 nodes", for events and commands, which programs also read.
func Count[N Integer](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, Agree(n, noun, noun+"s"))
}

// Plural is Count with grouped digits, "1,200 nodes", for the summary.
func Plural(n int, noun string) string { return Exact(n) + " " + Agree(n, noun, noun+"s") }

// Exact groups the digits of a count.
func Exact(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// And joins names: "a", "a and b", "a, b and c".
func And(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Argument writes s as one argument of a command that people may copy into a shell.
func Argument(s string) string {
	if s != "" && strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.@/-") == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Clip cuts a text after a number of bytes, and marks the cut.
func Clip(text string, bytes int) string {
	if len(text) > bytes {
		return strings.ToValidUTF8(text[:bytes], "") + "…"
	}
	return text
}
