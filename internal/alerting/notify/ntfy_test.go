package notify

import (
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A recorder is a receiver without a socket. It keeps what respond returns for each request, unless that is empty.
type recorder struct {
	respond func(w http.ResponseWriter, r *http.Request, body string) string

	mu  sync.Mutex
	got []string
}

func (s *recorder) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	w := httptest.NewRecorder()
	s.mu.Lock()
	defer s.mu.Unlock()
	if text := s.respond(w, r, string(body)); text != "" {
		s.got = append(s.got, text)
	}
	return w.Result(), err
}

// after lets time pass, and returns what has arrived since the last call.
func (s *recorder) after(d time.Duration) (got []string) {
	testkit.Step(d)
	s.mu.Lock()
	defer s.mu.Unlock()
	got, s.got = s.got, nil
	return got
}

func (s *recorder) options(t *testing.T, webhook string) Options {
	return Options{Settings: Settings{Webhooks: []string{webhook}}, Dir: t.TempDir(), Transport: s}
}

func TestNtfyGetsWhatChatsGet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &recorder{respond: func(_ http.ResponseWriter, r *http.Request, body string) string {
			if len(body) >= 4096 {
				t.Errorf("a message of %d bytes becomes an attachment", len(body))
			}
			title, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("X-Title"))
			return strings.Join([]string{r.URL.Path, r.Header.Get("X-Priority"), r.Header.Get("X-Tags"), title, body}, "|")
		}}
		o := s.options(t, "ntfy=http://ntfy.invalid/topic")
		o.Labels = map[string]string{"cluster": "Köln"}
		n, _ := start(t, o)
		covered := down("covered")[0]
		covered.Redundant = true
		n.Update(append(down("a"), covered))
		got := s.after(time.Minute)
		n.Update(nil)
		got = append(got, s.after(time.Minute)...)
		want := []string{
			"/topic|urgent|red_circle|CRITICAL a is down|Since: 00:00 UTC\nNote: Look at it\nBinnacle Köln",
			"/topic|default|green_circle|RESOLVED the alert “a is down” has ended, after 1m0s|Time: 00:00 UTC to 00:01 UTC\nBinnacle Köln",
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}

		var storm []api.Alert
		for i := range 40 {
			storm = append(storm, down(fmt.Sprint(i, strings.Repeat("ä", 200)))...)
		}
		n.Update(storm)
		if got := strings.Count(strings.Join(s.after(time.Minute), "\n"), "CRITICAL"); got != len(storm) {
			t.Errorf("%d of %d alerts have arrived", got, len(storm))
		}
	})
}

func TestABatchShrinksUntilItIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &recorder{respond: func(w http.ResponseWriter, _ *http.Request, body string) string {
			if len(body) > 2000 {
				w.WriteHeader(http.StatusRequestEntityTooLarge)
				return ""
			}
			return body
		}}
		n, _ := start(t, s.options(t, hookURL))
		n.Update(down(strings.Split("abcdefghijklmnopqrstuvwxyz", "")...))
		if got := strings.Count(strings.Join(s.after(time.Second), ""), "fingerprint"); got != 26 {
			t.Errorf("%d of 26 alerts have arrived", got)
		}
	})
}
