package demo

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestChatPrintsAMessageWithItsLink(t *testing.T) {
	var out strings.Builder
	c := &chat{posted: make(chan string, 1)}
	post := func(body string) int {
		w := httptest.NewRecorder()
		say := func(format string, args ...any) { fmt.Fprintf(&out, format, args...) }
		c.handler(say)(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", strings.NewReader(body)))
		return w.Code
	}
	post(`{"text": "*CRITICAL* 100 % of &lt;a|b&gt; failed\n<http://m/incidents/1?a&amp;b|Binnacle>", "mrkdwn": true}`)
	if want := "| CRITICAL 100 % of <a|b> failed\n    | Binnacle: http://m/incidents/1?a&b"; !strings.HasSuffix(out.String(), want) {
		t.Errorf("got %q, want it to end with %q", out.String(), want)
	}
	if status := post(`{"text": "Nobody reads this one."}`); status != http.StatusOK {
		t.Errorf("a message after the story: got status %d, want 200", status)
	}
	if status := post(`<html>`); status != http.StatusBadRequest {
		t.Errorf("no JSON: got status %d, want 400", status)
	}
}

func TestStorySaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		s := story{chat: &chat{posted: make(chan string, 2)}, say: func(format string, args ...any) { fmt.Fprintf(&out, format+"\n", args...) }}
		s.chat.posted <- "RESOLVED backend orders works again, after 1m0s\nImpact: 90 failed requests · GET /account"
		time.AfterFunc(20*time.Second, func() { s.chat.posted <- "A rollout of default failed" })
		// The second message that it asks for has come first.
		if err := errors.Join(s.awaitMessage(t.Context(), "news", namesRollout), s.awaitMessage(t.Context(), "the end", allClear)); err != nil {
			t.Fatal(err)
		}
		want := "waiting     for the chat to get news\nwaiting     for the chat to get news (15s so far)\n"
		if out.String() != want {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	})
}

func TestStoryLeavesTheVisitorsIncidentAlone(t *testing.T) {
	s := story{options: Options{Dir: t.TempDir()}, scene: new(scene), playing: redis}
	s.scene.incident.Store(outage)
	if err := s.play(noIncident); !errors.Is(err, errInterrupted) {
		t.Errorf("got %v, want %v", err, errInterrupted)
	}
}
