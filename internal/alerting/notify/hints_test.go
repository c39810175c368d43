package notify

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestTelegramFollowsItsGroup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &recorder{respond: func(w http.ResponseWriter, _ *http.Request, body string) string {
			if strings.Contains(body, `"chat_id":-100200`) {
				w.WriteHeader(http.StatusBadRequest)
				_, _ = io.WriteString(w, `{"ok":false,"parameters":{"migrate_to_chat_id":-1009007199254740993}}`)
				return "refused"
			}
			return body[:strings.Index(body, ",")]
		}}
		file := passwordFile(t, telegramURL)
		n, _ := start(t, Options{Settings: Settings{WebhookFiles: []string{"telegram=" + file}}, Dir: t.TempDir(), Transport: s})
		n.Update(down("a"))
		got := s.after(time.Minute)
		n.Update(nil)
		got = append(got, s.after(time.Minute)...)
		const followed = `{"chat_id":-1009007199254740993`
		if want := "refused " + followed + " " + followed; strings.Join(got, " ") != want {
			t.Errorf("got %q; want %s", got, want)
		}
		if r := n.Receivers()[0]; r.Error != "" || !strings.Contains(r.Hint, "out of date") || !strings.Contains(r.Hint, "-1009007199254740993") {
			t.Errorf("got %+v; want a hint with the new id", r)
		}
		if err := os.WriteFile(file, []byte(strings.Replace(telegramURL, "-100200", "-300", 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		n.Update(down("b"))
		if got := s.after(time.Minute); len(got) != 1 || got[0] != `{"chat_id":-300` || n.Receivers()[0].Hint != "" {
			t.Errorf("with another chat in the file: got %q and the hint %q", got, n.Receivers()[0].Hint)
		}
	})
}

func TestDiscordIsCalledWithAVersion(t *testing.T) {
	for webhook, want := range map[string]string{
		"discord=https://discord.invalid/api/webhooks/1/a?thread_id=7": "/api/v10/webhooks/1/a?thread_id=7&wait=true",
		"discord=https://discord.invalid/api/v6/webhooks/1/a":          "/api/v10/webhooks/1/a?wait=true",
		"discord=https://discord.invalid/api/v11/webhooks/1/a":         "/api/v11/webhooks/1/a?wait=true",
		"slack=https://discord.invalid/api/webhooks/1/a/slack":         "/api/v10/webhooks/1/a/slack",
		"json=https://other.invalid/api/webhooks/1/a":                  "/api/webhooks/1/a",
	} {
		format, text := splitFormat(webhook)
		r := &receiver{target: target{format: format, url: text}}
		if u, err := r.address(); err != nil || u.RequestURI() != want {
			t.Errorf("%s: got %v, %v; want %s", webhook, u, err, want)
		}
	}
}

func TestHintsAboutURLs(t *testing.T) {
	for webhook, want := range map[string]string{
		hookURL:                                "",
		"discord=" + discordURL:                "",
		"slack=" + discordURL:                  "write discord=",
		discordURL:                             "write discord=",
		telegramURL:                            "write telegram=",
		"https://ntfy.invalid/t":               "write ntfy=",
		"https://push.invalid/t?tpl=yes&m=a":   "remove tpl, t and m",
		"slack=https://a.invalid/?a=1&amp;b=2": "write & in its place",
	} {
		format, text := splitFormat(webhook)
		got := strings.Join(target{format: format, url: text}.hints(), " ")
		if !strings.Contains(got, want) || (want == "" && got != "") || strings.Contains(got, botSecret) {
			t.Errorf("%s: got %q; want %q", webhook, got, want)
		}
	}
	for webhook, want := range map[string]string{
		"telegram=https://t.invalid/bot1:a/sendMessage?message_thread_id=7&amp;chat_id=1": "in place of &amp;",
		"ntfy=https://ntfy.invalid/":          "URL of a topic",
		"ntfy=https://ntfy.invalid/t?tpl=yes": "needs no template",
	} {
		if err := (Settings{Webhooks: []string{webhook}}).Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", webhook, err, want)
		}
	}
}

// FuzzRefusal checks that whatever a chat answers gives a valid id and a bounded pause.
func FuzzRefusal(f *testing.F) {
	f.Add([]byte(`{"parameters":{"migrate_to_chat_id":-100,"retry_after":3}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if id := newChatIn(body); strings.Trim(id, "-0123456789") != "" || retryAfterIn(body) > maxRetryAfter {
			t.Errorf("%q: got the chat %q and the pause %v", body, id, retryAfterIn(body))
		}
	})
}
