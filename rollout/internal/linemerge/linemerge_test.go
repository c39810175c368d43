package linemerge

import (
	"strings"
	"testing"
)

func TestRebase(t *testing.T) {
	lines := func(letters string) string { return strings.Join(strings.Split(letters, ""), "\n") }
	f := func(text, before, after, want string) {
		t.Helper()
		got, err := Rebase(lines(text), lines(before), lines(after))
		if err != nil {
			got = err.Error()
		}
		if got = strings.ReplaceAll(got, "\n", ""); got != want {
			t.Errorf("Rebase(%s, %s, %s): got %s; want %s", text, before, after, got, want)
		}
	}
	f("abcde", "abcde", "aXcdY", "aXcdY")
	f("ZabcYe", "abcde", "aXcde", "ZaXcYe")
	f("aXcdZ", "abcde", "aXcde", "aXcdZ")
	f("acde", "abcde", "abcdeX", "acdeX")
	f("aYcZe", "abcde", "abXde", "aYXZe")
	f("aYcde", "abcde", "aXcde", "both have changed line 2")
	f("ae", "abcde", "abXde", "both have changed line 3")
	f("abY", "ab", "abX", "both have changed line 3")
}
