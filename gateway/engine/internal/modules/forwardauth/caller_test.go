package forwardauth

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func FuzzCaller(f *testing.F) {
	f.Add(strings.Repeat("a=e30.e30.x; ", 20))
	f.Add("..bnVsbA. .bnVsbA.")
	f.Fuzz(func(t *testing.T, cookie string) {
		who := callerOf(http.Header{"Authorization": {"Bearer e30.eyJleHAiOjF9.x"}, "Cookie": {cookie}}) // {"exp":1}
		if len(who) > maxTokens || !who.expired(time.Now()) {
			t.Errorf("with the cookie %q: got %v; want the expired token among at most %d", cookie, who, maxTokens)
		}
	})
}
