package peering

import (
	"strings"
	"testing"
)

// Each manager is NAME:LIST if it answers, and NAME if it is silent. Lists are letters.
func TestDeclaredMembers(t *testing.T) {
	for _, c := range []struct {
		name, managers, atStart, surplus string
		shrunk                           bool
	}{
		{"two have left", "a:a b c", "abc", "cb", true},
		{"they still run with the old list", "a:a b:abc c", "abc", "", false},
		{"they run with the new list", "a:a b:a c", "abc", "cb", false},
		{"one runs without a list", "a:a b: c", "abc", "c", false},
		{"declared members are down", "a:abc b c", "abc", "", false},
		{"they joined after the list was read", "a:a b c", "a", "cb", false},
		{"the others have moved", "a:axy b c", "abc", "cb", false},
		{"the rest can reach a quorum", "a:abc b c d e", "abcde", "ed", false},
		{"the rest cannot", "a:abc b:abc c d e f g", "abcdefg", "gfed", true},
	} {
		var all []view
		for manager := range strings.FieldsSeq(c.managers) {
			name, list, answers := strings.Cut(manager, ":")
			all = append(all, view{Peer{ID: name, Addr: name}, heard{answers: answers, beat: heartbeat{Members: strings.Split(list, "")}}, true})
		}
		var atStart []member
		for id := range strings.SplitSeq(c.atStart, "") {
			atStart = append(atStart, member{Peer: Peer{ID: id}})
		}
		due, names := surplus(all), ""
		for _, v := range due {
			names += v.ID
		}
		if got := shrunk(all, due, atStart, all[0].beat.Members); names != c.surplus || got != c.shrunk {
			t.Errorf("%s: got surplus %q, shrunk %v; want %q, %v", c.name, names, got, c.surplus, c.shrunk)
		}
	}
}
