package notify

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
)

func TestWeeklyTime(t *testing.T) {
	f := func(text, now, want string) {
		t.Helper()
		w, err := parseWeeklyTime(text)
		at, _ := time.Parse(time.RFC3339, now)
		got := fmt.Sprint(err)
		if err == nil {
			got = w.last(at).UTC().Format(time.RFC3339)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q at %s: got %s; want %s", text, now, got, want)
		}
	}
	f("mon 09:00 Europe/Berlin", "2026-03-23T08:00:00Z", "2026-03-23T08:00:00Z")
	f("Monday 9:00 Europe/Berlin", "2026-03-30T06:59:59Z", "2026-03-23T08:00:00Z")
	f("mon 09:00 Europe/Berlin", "2026-03-30T07:00:00Z", "2026-03-30T07:00:00Z")
	f("sun 02:30 Europe/Berlin", "2026-03-29T12:00:00Z", "2026-03-29T01:30:00Z")
	f("mon 00:15 Pacific/Auckland", "2026-06-07T12:30:00Z", "2026-06-07T12:15:00Z")
	f("mon 09:00", "", "want a weekday, a time and a zone")
	f("s 09:00 UTC", "", "no weekday")
	f("mon 24:00 UTC", "", "no time of day")
	f("mon 09:00 Local", "", "no time zone")
}

func FuzzWeeklyTime(f *testing.F) {
	f.Add("sun 00:00 America/Santiago", uint32(1788667200))
	f.Add("fri 23:59 UTC", uint32(0))
	f.Fuzz(func(t *testing.T, text string, seconds uint32) {
		w, err := parseWeeklyTime(text)
		if err != nil {
			return
		}
		now := time.Unix(int64(seconds), 0)
		last := w.last(now)
		if last.After(now) || now.Sub(last) > 8*24*time.Hour || !w.last(last).Equal(last) {
			t.Errorf("%v at %v: got %v", w, now, last)
		}
	})
}

func TestOnlyChatsAndMailboxesGetTheWeeklyMessage(t *testing.T) {
	for receiver, isAllowed := range map[string]bool{"slack": true, "slack-1": true, "slack-2": false, "pagerduty": false, "pagerduty-1": false, "json": false} {
		s := Settings{
			Webhooks: []string{"slack=https://chat.test/a", "https://hook.test"}, Weekly: []string{receiver + "=mon 09:00 UTC"},
			PagerDutyKeyFiles: []string{passwordFile(t, strings.Repeat("k", routingKeyLength))}, PagerDutyURL: "https://pager.test",
		}
		if err := s.Validate(); (err == nil) != isAllowed {
			t.Errorf("%s: got %v; want it allowed: %v", receiver, err, isAllowed)
		}
	}
}

// weeklyOptions has a message each Saturday at 00:10 UTC, which is ten minutes after the start of a bubble.
func weeklyOptions(t *testing.T, s *recorder, webhook string, lines ...string) Options {
	o := s.options(t, webhook)
	format, _, _ := strings.Cut(webhook, "=")
	o.Weekly = []string{format + "=sat 00:10 UTC"}
	o.Store = statetest.Memory(t)
	o.WriteWeekly = func(_ context.Context, _ Audience, until time.Time) ([]string, error) {
		return append([]string{"to " + until.Format("Jan 2 15:04")}, lines...), nil
	}
	return o
}

func TestWeeklyMessageIsSentOnce(t *testing.T) {
	const week = 7 * 24 * time.Hour
	synctest.Test(t, func(t *testing.T) {
		var status atomic.Int32
		var follows atomic.Bool
		s := &recorder{respond: func(w http.ResponseWriter, _ *http.Request, body string) string {
			if code := int(status.Load()); code != 0 {
				w.WriteHeader(code)
			}
			return body
		}}
		o := weeklyOptions(t, s, "slack=https://chat.test/a", "<!channel> *shop*")
		o.Leads = func() bool { return !follows.Load() }
		want := func(after time.Duration, count int, text string) {
			t.Helper()
			if got := s.after(after); len(got) != count || count > 0 && !strings.Contains(got[0], text) {
				t.Fatalf("got %q; want %d messages with %q", got, count, text)
			}
		}
		_, stop := start(t, o)
		restartAt := func(d time.Duration) {
			stop()
			time.Sleep(time.Until(time.Date(2000, time.January, 1, 0, 10, 0, 0, time.UTC).Add(d)))
			_, stop = start(t, o)
		}
		want(9*time.Minute, 0, "")
		want(2*time.Minute, 1, `"mrkdwn":false,"text":"to Jan 1 00:08\n\u0026lt;!channel`)
		restartAt(5 * time.Minute)
		want(2*time.Minute, 0, "")

		// A follower leaves it to the leader, and a manager that was down makes up for it within a day.
		follows.Store(true)
		restartAt(week + 20*time.Hour)
		want(2*time.Minute, 0, "")
		follows.Store(false)
		want(time.Minute, 1, "to Jan 8 00:08")
		restartAt(2*week + 25*time.Hour)
		want(2*time.Minute, 0, "")

		status.Store(http.StatusInternalServerError)
		restartAt(3 * week)
		want(30*time.Second, 1, "")
		status.Store(0)
		want(5*time.Minute, 1, "to Jan 22 00:08")

		status.Store(http.StatusGatewayTimeout)
		restartAt(4 * week)
		want(20*time.Minute, maxWeeklyCopies, "to Jan 29 00:08")
	})
}

func TestALongWeeklyMessageLosesNoLine(t *testing.T) {
	var lines []string
	for i := range 40 {
		lines = append(lines, fmt.Sprint("service", i, "x ", strings.Repeat("has many words ", 10)))
	}
	for _, webhook := range []string{
		"teams=https://chat.test/a", "discord=https://chat.test/a", "ntfy=https://chat.test/a", "telegram=https://chat.test/botT/sendMessage?chat_id=1",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &recorder{respond: func(_ http.ResponseWriter, _ *http.Request, body string) string { return body }}
			start(t, weeklyOptions(t, s, webhook, lines...))
			got := s.after(12 * time.Minute)
			isMissing := func(line string) bool { return strings.Count(strings.Join(got, ""), strings.TrimSpace(line)) != 1 }
			if len(got) < 2 || slices.ContainsFunc(lines, isMissing) {
				t.Errorf("%s: got %q; want each line once, in several messages", webhook, got)
			}
		})
	}
}

func TestWeeklyMail(t *testing.T) {
	o, server := mailOptions(t, schemeInsecure)
	n, _ := start(t, o)
	r := n.receivers[0]
	parts := r.weeklyParts([]string{"The first line.", "The second line."}, time.Date(2026, time.November, 2, 9, 0, 0, 0, time.UTC))
	if err := r.send(t.Context(), parts[0]); err != nil || len(server.Mails) != 1 {
		t.Fatalf("got %d mails, %v; want one", len(server.Mails), err)
	}
	got := fmt.Sprintf("%+v", <-server.Mails)
	if !strings.Contains(got, "[Binnacle prod] The week to Nov 2, 2026") || !strings.Contains(got, "The second line.") {
		t.Errorf("got the mail %s", got)
	}
}
