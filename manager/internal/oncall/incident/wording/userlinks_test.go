package wording

import (
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func TestUserLinksFindAllThatWasCounted(t *testing.T) {
	f := func(want string, searches ...api.RequestQuery) {
		t.Helper()
		if got := strings.Join(UserLinks(searches), " "); got != want {
			t.Errorf("UserLinks(%+v):\n got %q\nwant %q", searches, got, want)
		}
	}
	a := api.RequestQuery{Method: "GET", Route: "/a", Status: "500"}
	b := api.RequestQuery{Method: "PUT", Route: "/b", Status: "503"}
	f("")
	f("/requests?route=GET+%2Fa&route=PUT+%2Fb&show=callers&status=500&status=503", b, a, a)
	f("/requests?group=eu&show=callers&status=404", api.RequestQuery{Group: "eu", Method: "GET", Status: "404"})
	f("/requests?failed=true&route=GET+%2Fa&show=callers", a, api.RequestQuery{Method: "GET", Route: "/a", Reason: "incomplete"})
	f("/requests?route=GET+%2Fa&show=callers&status=500 /requests?min=250ms&route=GET+%2Fc&show=callers",
		api.RequestQuery{Method: "GET", Route: "/c", MinDuration: 250 * time.Millisecond}, a)
}
