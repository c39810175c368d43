package spelling

import (
	"slices"
	"testing"
)

func TestAHeadIndexFindsAllPatternsThatMeet(t *testing.T) {
	segments := []string{"", "/a", "/A", "/ab", "/a%2Fb", "/b", "/{x}", "/a{x}"}
	var paths []string
	for _, first := range segments {
		for _, second := range segments {
			paths = append(paths, first+second, first+second+"/*", first+second+"/b")
		}
	}
	x := NewHeadIndex(paths, Parse)
	for _, path := range paths {
		near := x.Near(Parse(path))
		for i, other := range paths {
			if Parse(path).Meets(Parse(other)) && !slices.Contains(near, i) {
				t.Errorf("%s meets %s, which the index lacks", path, other)
			}
		}
	}
	if got := NewHeadIndex([]string{"/a/{x}", "/ab/{x}", "/{x}/b", "/a/b/c"}, Parse).Near(Parse("/a/b")); !slices.Equal(got, []int{0, 2, 3}) {
		t.Errorf("got the places %v; want all but that of /ab", got)
	}
}
