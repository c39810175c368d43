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

func FuzzRebase(f *testing.F) {
	f.Add("a\nb\nZ", "a\nb\nc", "X\nb\nc")
	f.Fuzz(func(t *testing.T, text, before, after string) {
		_, _ = Rebase(text, before, after) // It must not panic.
		for _, c := range [][4]string{{before, before, after, after}, {after, before, after, after}, {text, before, before, text}} {
			if got, err := Rebase(c[0], c[1], c[2]); got != c[3] || err != nil {
				t.Errorf("Rebase(%q): got %q, %v; want %q", c[:3], got, err, c[3])
			}
		}
	})
}
