package backendnames

import (
	"strings"
	"testing"
)

func TestLengthsCountCharacters(t *testing.T) {
	for length, want := range map[int][2]bool{0: {false, false}, 63: {true, true}, 64: {false, true}, 253: {false, true}, 254: {false, false}} {
		text := strings.Repeat("é", length)
		if got := [2]bool{isValidName(text), isValidHost(text)}; got != want {
			t.Errorf("%d characters: got the validity %v as a name and a host; want %v", length, got, want)
		}
	}
}
