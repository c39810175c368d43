package changes

import (
	"fmt"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

func fileOf(identities ...string) *effective.File {
	f := &effective.File{}
	for _, identity := range identities {
		f.Endpoints = append(f.Endpoints, &effective.Endpoint{Name: identity, Identity: identity})
	}
	return f
}

func TestARemovedEndpointIsPairedAsTheRouterChooses(t *testing.T) {
	now := fileOf("GET /{}/{}", "GET /{}/b", "GET /a/{}", "GET /c/d/{}", "GET /{}/e/f", "GET /kept/{}")
	for was, want := range map[string]string{
		"GET /a/b": "GET /a/{}", "GET /x/b": "GET /{}/b", "GET /x/{}": "GET /{}/{}", "GET /c/e/f": "GET /{}/e/f",
		"GET /a/": "", "GET /a/*": "", "POST /a/b": "", "GET /a": "", "GET /kept/x": "",
	} {
		var got string
		if pairs := Pairs(fileOf("GET /kept/{}", was), now); len(pairs) == 2 {
			got = pairs[1].Is.Identity
		}
		if got != want {
			t.Errorf("%s: got the successor %q; want %q", was, got, want)
		}
	}
}

// TestManyRenamedEndpointsArePaired would take many minutes if each were compared with all.
func TestManyRenamedEndpointsArePaired(t *testing.T) {
	const count = 100_000
	var old, now []string
	for i := range count {
		old = append(old, fmt.Sprintf("GET /r%d/daily", i))
		now = append(now, fmt.Sprintf("GET /r%d/{}", i))
	}
	if got := len(Pairs(fileOf(old...), fileOf(now...))); got != count {
		t.Errorf("got %d pairs; want %d", got, count)
	}
}
