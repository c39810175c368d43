package reply

import (
	"strings"
	"testing"
)

func TestWhatCountsAsTaken(t *testing.T) {
	for _, body := range []string{
		"", "ok", "1", "Accepted", "null", "[]", "<p>Thanks</p>", `{"ok":true}`, `{"ok":null}`, `{"error":null}`, `{"error":false,"code":200}`,
		`{"status":"success","message":"Event processed"}`, `{"id":"a1","event":"message","message":"channel_is_archived"}`,
		`{"echo":{"ok":false}}`, "Received: Webhook message delivery failed", "invalid_token was in the alert",
	} {
		if got := Read(200, []byte(body)); got.IsRefusal || got.IsWebPage {
			t.Errorf("%q: got %+v; want no refusal", body, got)
		}
	}
}

func TestRefusals(t *testing.T) {
	f := func(status int, body string, wantStatus int, wantWords, wantReason string) {
		t.Helper()
		r := Read(status, []byte(body))
		if !r.IsRefusal && !r.IsWebPage || r.StatedStatus != wantStatus {
			t.Errorf("%q: got %+v; want a refusal as %d", body, r, wantStatus)
		}
		if got := r.Explain(func(words string) string { return words }); !strings.HasSuffix(got, wantWords) {
			t.Errorf("%q: got %q; want it to end with %q", body, got, wantWords)
		}
		if got := r.Explain(nil); !strings.HasSuffix(got, wantReason) {
			t.Errorf("%q, from a stranger: got %q; want it to end with %q", body, got, wantReason)
		}
	}
	const throttled = "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429"
	f(200, throttled, 429, "but a refusal: "+throttled, "it gets too many messages")
	f(200, "Microsoft Teams endpoint returned HTTP error 413", 413, "HTTP error 413", "a refusal: 413 Request Entity Too Large")
	f(200, `{"ok":false,"error":"not_authed"}`, 200, ": not_authed", "the token or the login is missing or wrong")
	f(200, `{"success":false}`, 200, `: {"success":false}`, "200 OK, but a refusal")
	f(200, "OK (not found)", 200, ": OK (not found)", "does not know this check")
	f(200, "\ufeff<!-- proxy -->\n<!DOCTYPE html><title>Sign in</title>", 200, "from that login", "from that login")
	f(410, "channel_is_archived\n", 410, "410 Gone: channel_is_archived", "410 Gone: the channel is archived")
	f(429, `{"code":42908,"http":429,"error":"limit reached: daily message quota reached","link":"https://ntfy.sh/docs"}`,
		429, "daily message quota reached", "the quota of the day is used up")
	f(400, `{"error":{"code":400,"message":"Unknown name \"mrkdwn\""}}`, 400, `Unknown name "mrkdwn"`, "it does not read this format")
	f(400, `{"status":"invalid event","message":"Event object is invalid","errors":["Invalid routing key"]}`,
		400, "Event object is invalid: Invalid routing key", "the integration key is wrong")
	f(403, `{"ok":false,"error_code":403,"description":"Forbidden: bot was kicked"}`, 403, "bot was kicked", "removed from the chat")
	f(500, "db.internal is down", 500, ": db.internal is down", "500 Internal Server Error")
	f(502, "<html>nginx</html>", 502, "502 Bad Gateway", "502 Bad Gateway")
	f(302, "", 302, "proxy's login", "proxy's login")
}

func FuzzRead(f *testing.F) {
	f.Add(200, `{"ok":null}`)
	f.Add(404, `{"ok":true,"error":{"code":1e99},"errors":[1,"a"]}`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		const marker = "of the network"

		r := Read(status, []byte(body))
		if status/100 != 2 && (!r.IsRefusal || r.StatedStatus != status) {
			t.Errorf("status %d with %q: got %+v; want a refusal with that status", status, body, r)
		}
		if got := Read(status, []byte(body+marker)).Explain(nil); strings.Contains(got, marker) {
			t.Errorf("got %q; want none of a stranger's words", got)
		}
	})
}
