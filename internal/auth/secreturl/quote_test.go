package secreturl

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestQuoteHasNoSecret(t *testing.T) {
	req := httptest.NewRequest(http.MethodPost, "https://ann:pass%21word@chat.test/spaces/hidden/messages?token=sig%2Bned", nil)
	for text, want := range map[string]string{
		"channel_is_archived\n":                 "channel_is_archived",
		"too many messages":                     "too many messages",
		"no hook 'hidden' here":                 "no hook … here",
		"bad: sig+ned or sig%2Bned":             "bad: … or …",
		"unknown routed":                        "unknown …",
		"got YW5uOnBhc3Mhd29yZA== pass!word":    "got …",
		"limit reached, see https://ntfy.sh/ab": "limit reached, see …",
		"<b>no</b>":                             "",
	} {
		if got := Quote(text, req, "routed"); got != want {
			t.Errorf("%q: got %q; want %q", text, got, want)
		}
	}
}
