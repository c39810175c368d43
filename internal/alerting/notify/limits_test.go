package notify

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/internal/report/brief"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// inEachChat runs f in virtual time, for Telegram and for Discord. It fails if a rule of the service was broken.
func inEachChat(t *testing.T, f func(*testing.T, *chatService, Options)) {
	for _, format := range []string{formatTelegram, formatDiscord} {
		t.Run(format, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &chatService{format: format}
				o := Options{Dir: t.TempDir(), Transport: s, Labels: map[string]string{"cluster": "prod"}}
				o.Webhooks = []string{s.webhook()}
				o.PageURL = "https://page.invalid"
				f(t, s, o)
				if len(s.violations) > 0 {
					t.Errorf("the service refused: %q", s.violations)
				}
			})
		})
	}
}

// after lets time pass, and returns what the chat shows.
func (s *chatService) after(d time.Duration) []string {
	testkit.Step(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.shown
}

func (s *chatService) refuseOnce(refusal func(http.ResponseWriter, *http.Request)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refusal = refusal
}

func TestShortChatsHoldAConversation(t *testing.T) {
	inEachChat(t, func(t *testing.T, s *chatService, o Options) {
		o.Severities = []string{s.format + "=critical"}
		n, _ := start(t, o)
		n.tell(silencing("silenced"))
		alerts := down("@ann", "silenced", "minor")
		alerts[2].Labels["severity"] = "warning"
		n.Update(alerts)
		s.after(time.Minute)
		n.Update(nil)
		got := strings.Join(s.after(time.Minute), "\n---\n")
		want := `🔴 CRITICAL @ann is down
Since: 00:00 UTC
Note: Look at it
Binnacle prod · Open the alerts: https://page.invalid/alerts
---
🟢 RESOLVED the alert “@ann is down” has ended, after 1m0s
Time: 00:00 UTC to 00:01 UTC
Binnacle prod · Open the alerts: https://page.invalid/alerts`
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

func TestShortChatsGetAStormWithinTheirLimits(t *testing.T) {
	inEachChat(t, func(t *testing.T, s *chatService, o Options) {
		var nodes []string
		for i := range 130 {
			nodes = append(nodes, fmt.Sprintf("gw%d! %s", i, strings.Repeat("😀 /a ", i%50)))
		}
		n, _ := start(t, o)
		n.Update(down(nodes...))
		synctest.Wait()
		for range 3 {
			if outcome := n.Test(t.Context(), "ann")[0]; outcome.Error != "" {
				t.Errorf("a test during the storm: %s", outcome.Error)
			}
		}
		shown := s.after(5 * time.Minute)
		all := strings.Join(shown, "\n")
		for i := range nodes {
			if got := strings.Count(all, fmt.Sprintf("CRITICAL gw%d!", i)); got != 1 {
				t.Errorf("alert %d was shown %d times; want once", i, got)
			}
		}
		t.Logf("%d alerts took %d messages", len(nodes), len(shown))
	})
}

func TestShortChatsWaitAsTheyAreAsked(t *testing.T) {
	inEachChat(t, func(t *testing.T, s *chatService, o Options) {
		body := map[string]string{
			formatTelegram: `{"ok":false,"error_code":429,"parameters":{"retry_after":40}}`,
			formatDiscord:  `{"message":"You are being rate limited.","retry_after":39.5}`,
		}[s.format]
		s.refuseOnce(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusTooManyRequests)
			_, _ = io.WriteString(w, body)
		})
		s.header = http.Header{"X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset-After": {"20.5"}}
		n, _ := start(t, o)
		n.Update(down("a"))
		if early, late := len(s.after(39*time.Second)), len(s.after(time.Second)); early != 0 || late != 1 {
			t.Fatalf("got %d messages after 39 s and %d after 40 s; want 0 and 1", early, late)
		}
		if s.format != formatDiscord {
			return
		}
		n.Update(nil)
		if early, late := len(s.after(19*time.Second)), len(s.after(2*time.Second)); early != 1 || late != 2 {
			t.Errorf("got %d messages before the reset and %d after it; want 1 and 2", early, late)
		}
	})
}

func TestBotTokenIsNeverShown(t *testing.T) {
	inEachChat(t, func(t *testing.T, s *chatService, o Options) {
		var log testkit.Buffer
		o.Log, o.Metrics = slog.New(slog.NewTextHandler(&log, nil)), metrics.NewSet()
		n, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		for name, refusal := range map[string]func(http.ResponseWriter, *http.Request){
			"quote": func(w http.ResponseWriter, _ *http.Request) {
				http.Error(w, "unknown token "+botSecret, http.StatusUnauthorized)
			},
			"malformed redirect": func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Location", r.URL.Path+"%zz")
				w.WriteHeader(http.StatusFound)
			},
		} {
			s.refuseOnce(refusal)
			outcome := n.Test(t.Context(), "ann")[0]
			if shown := fmt.Sprint(outcome, n.Receivers(), log.String()); outcome.Error == "" || strings.Contains(shown, "s3cret") {
				t.Errorf("%s: got %s; want an error without the token", name, shown)
			}
		}
	})
	for _, s := range []Settings{
		{Webhooks: []string{"telegram=1234567:" + botSecret}},
		{Webhooks: []string{"telegram=" + strings.Split(telegramURL, "?")[0]}},
		{WebhookFiles: []string{"telegram=1234567:" + botSecret}},
		{WebhookFiles: []string{"telegram=" + passwordFile(t, "1234567:"+botSecret)}},
	} {
		if err := s.Validate(); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v; want an error without the token", s, err)
		}
	}
}

func TestTestMessageSaysThatItHasNoLink(t *testing.T) {
	inEachChat(t, func(t *testing.T, s *chatService, o Options) {
		for i, page := range []string{"", o.PageURL} {
			o.PageURL = page
			n, stop := start(t, o)
			notice := n.Test(t.Context(), "ann")[0].Notice
			stop()
			shown := s.after(time.Minute)[i]
			if strings.Contains(shown, "no link") != (page == "") || strings.Contains(shown, "--") || (notice != "") != (page == "") {
				t.Errorf("with the page %q: got %q and the notice %q", page, shown, notice)
			}
		}
	})
}

func FuzzShortChatsKeepText(f *testing.F) {
	for _, text := range []string{
		"GET /@everyone/<@123>/@ann", "[x](https://evil.example) evil.example tg://user?id=1", "`a` ||b|| **c** __d__ ~~e~~ \\* :smile: $USD #tag",
		"# title", "- item", "1. item", "> quote", "😀 /start", "a\nb\xff", strings.Repeat("*", 2000), strings.Repeat("@a b ", 200), "",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		a := down("")[0]
		a.Annotations = map[string]string{"summary": "x" + text, "description": text}
		a.Labels["cluster"] = text
		for _, format := range []string{formatTelegram, formatDiscord} {
			s := &chatService{format: format}
			_, address := splitFormat(s.webhook())
			o := Options{Transport: s, Log: slog.New(slog.DiscardHandler), Metrics: metrics.NewSet()}
			o.PageURL = "https://page.invalid"
			r := (&Notifier{opts: o}).newReceiver(format, target{format: format, url: address})
			if err := r.post(t.Context(), "", []notice{{entry{Alert: a}, stepStart}}); err != nil {
				t.Fatalf("%s: %v: %q", format, err, s.violations)
			}
			want := "🔴 CRITICAL " + strings.TrimSuffix(clip(brief.OfText(a.Summary()).Headline, 200), "…")
			if !strings.HasPrefix(s.shown[0], want) || !strings.HasSuffix(s.shown[0], "https://page.invalid/alerts") {
				t.Errorf("%s shows %q; want %q and the link", format, s.shown[0], want)
			}
		}
	})
}

func FuzzRequestedPause(f *testing.F) {
	for _, text := range []string{`{"retry_after":1e300}`, `{"parameters":{"retry_after":-1}}`, "NaN", "+Inf", "0.25"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		header := http.Header{"X-Ratelimit-Remaining": {"0"}, "X-Ratelimit-Reset-After": {text}}
		for _, got := range []time.Duration{retryAfterIn([]byte(text)), discordPause(header)} {
			if got < 0 || got > maxRetryAfter {
				t.Errorf("%q: got %v; want 0 to %v", text, got, maxRetryAfter)
			}
		}
	})
}
