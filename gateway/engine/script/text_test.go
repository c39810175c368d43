package script

import (
	"strings"
	"testing"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/pm"
)

// TestRehearse has searches end when the request does.
func TestRehearse(t *testing.T) {
	over := make(chan struct{})
	close(over)
	a := strings.Repeat("a", 40)
	for _, c := range []struct {
		text, pattern string
		want          error
	}{
		{a, strings.Repeat("a?", 40) + a, errOver},
		{a, strings.Repeat("a*", 20) + "b", errOver},
		{strings.Repeat("a", 20_000), ".-.-b", errOver},
		{strings.Repeat("a", 2*maxHeld), "(.*)b", errOver},
		{"key=value", "(%w+)=(%w+)", nil},
		{"a", "%", nil}, // the library's own error says what is wrong
		{"a", "(", nil},
		{"a", "[a", nil},
	} {
		if got := rehearse(c.text, c.pattern, 1, over); got != c.want {
			t.Errorf("rehearse(%.20q, %.20q) = %v; want %v", c.text, c.pattern, got, c.want)
		}
	}
	if got := rehearse(strings.Repeat("a", 2*maxHeld), "(.*)b", 1, nil); got != errTooLong {
		t.Errorf("a text of two million characters: got %v; want %v", got, errTooLong)
	}
}

// TestTextFunctions finds what the library finds.
func TestTextFunctions(t *testing.T) {
	state := lua.NewState()
	defer state.Close()
	boundText(state, make(chan struct{}))
	if err := state.DoString(`
		local long = string.rep("key=value; ", 2000)
		assert(select(2, long:gsub("(%w+)=(%w+)", "%2=%1")) == 2000)
		assert(select(2, long:gsub("(%w+)=(%w+)", "%2=%1", 3)) == 3)
		local n = 0
		for k, v in long:gmatch("(%w+)=(%w+)") do assert(k == "key" and v == "value"); n = n + 1 end
		assert(n == 2000)
		assert(long:find("; *$") == #long - 1)
		assert(long:match("^%w+") == "key")
		assert(long:find("value; key", 1, true) == 5)
		assert(not pcall(string.rep, "a", 1e12))
		assert(#string.rep("ab", 3) == 6)
	`); err != nil {
		t.Error(err)
	}
}

// FuzzSearch compares ends of matches with the library's.
func FuzzSearch(f *testing.F) {
	for _, c := range [][2]string{
		{"key=value", "(%w+)=(%w+)"}, {"a(b(c)d)e", "%b()"}, {"hello hello", "(%w+) %1"}, {"x-1", "[%a-]+%d$"}, {"aaab", "a-b"},
		{"abc", "()b()"}, {"a]b", "[]]"}, {"a^b", "[%^a]+"}, {"tab\tx", "%s%S"}, {"a\x00b", "%z"}, {"AbC", "%u%l%U?"}, {"f00", "%x+"},
	} {
		f.Add(c[0], c[1])
	}
	f.Fuzz(func(t *testing.T, text, pattern string) {
		if len(text) > 20 || len(pattern) > 8 {
			return
		}
		found, err := pm.Find(pattern, []byte(text), 0, 1)
		if err != nil {
			return
		}
		want := [2]int{-1, -1}
		if len(found) > 0 {
			want = [2]int{found[0].Capture(0), found[0].Capture(1)}
		}
		if got := firstMatch(text, pattern); got != want {
			t.Errorf("%q in %q: got %v; want %v", pattern, text, got, want)
		}
	})
}

// firstMatch returns where it begins and ends.
func firstMatch(text, pattern string) [2]int {
	s := search{text: text, pattern: strings.TrimPrefix(pattern, "^")}
	for at := 0; at <= len(text); at++ {
		if end := s.match(at, 0); end >= 0 {
			return [2]int{at, end}
		}
		s.level = 0
		if strings.HasPrefix(pattern, "^") {
			break
		}
	}
	return [2]int{-1, -1}
}
