package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const hookURL = "http://hook.invalid/s3cret"

// slackTitle matches the first line of an alert after its sign.
var slackTitle = regexp.MustCompile(`(?m)^\S+ (\*[A-Z]+\* .*)$`)

// hook is a JSON or Slack webhook without a socket, for tests in virtual time.
type hook struct {
	delay    time.Duration
	mu       sync.Mutex
	status   int // 0 takes the message, -1 fails to connect
	header   http.Header
	attempts []time.Time
	got      []string // "firing gw-1"
}

func (h *hook) RoundTrip(r *http.Request) (*http.Response, error) {
	if h.delay > 0 {
		_ = sleep.For(r.Context(), h.delay)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.attempts = append(h.attempts, time.Now())
	if h.status < 0 {
		return nil, errors.New("connection refused")
	}
	answer := &http.Response{StatusCode: h.status, Header: h.header, Body: io.NopCloser(strings.NewReader(r.URL.Path))}
	if h.status == 0 {
		answer.StatusCode = http.StatusOK
		var body struct {
			Alerts []wireAlert
			Text   string // of Slack
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			return nil, err
		}
		for _, title := range slackTitle.FindAllStringSubmatch(body.Text, -1) {
			h.got = append(h.got, title[1])
		}
		for _, a := range body.Alerts {
			h.got = append(h.got, a.Status+" "+a.Labels["node"])
		}
	}
	return answer, nil
}

func (h *hook) answer(status int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.status = status
}

// want lets time pass and checks what has arrived since the last call.
func (h *hook) want(t *testing.T, after time.Duration, want ...string) {
	t.Helper()
	testkit.Step(after)
	h.mu.Lock()
	defer h.mu.Unlock()
	if !slices.Equal(h.got, want) {
		t.Fatalf("the webhook got %q; want %q", h.got, want)
	}
	h.got = nil
}

func (h *hook) options(t *testing.T) Options {
	return Options{Settings: Settings{Webhooks: []string{hookURL}, Repeat: time.Hour}, Dir: t.TempDir(), Transport: h}
}

func start(t *testing.T, o Options) (_ *feed, stop func()) {
	t.Helper()
	o.Log, o.Metrics = testkit.Log(t), metrics.NewSet()
	n, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = n.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(stop)
	f := &feed{Notifier: n}
	f.Update(nil)
	return f, stop
}

func down(nodes ...string) (alerts []api.Alert) {
	for _, node := range nodes {
		alerts = append(alerts, api.Alert{
			Labels:      map[string]string{"alertname": "Down", "severity": "critical", "node": node},
			Annotations: map[string]string{"summary": node + " is down", "description": "Look at it."},
			Since:       time.Now(),
		})
	}
	return alerts
}

func TestFiresRepeatsAndResolves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		n, _ := start(t, h.options(t))
		n.Update(down("a", "b"))
		h.want(t, 0, "firing a", "firing b")
		n.Update(down("a", "b"))
		h.want(t, 59*time.Minute)
		n.Update(down("b"))
		h.want(t, 0, "resolved a")
		h.want(t, 2*time.Minute, "firing b")
		n.Update(nil)
		h.want(t, 2*time.Hour, "resolved b")
	})
}

func TestAnAlertThatReturnsAfterAMissedEndIsNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		n, _ := start(t, h.options(t))
		n.Update(down("a"))
		h.want(t, 0, "firing a")
		h.answer(http.StatusForbidden)
		n.Update(nil)
		h.want(t, 5*time.Minute)
		n.Update(down("a"))
		h.want(t, patience+judgeEvery)
		if got := n.Receivers()[0].Unreached; got != 1 {
			t.Errorf("%d alerts have reached nobody; want 1", got)
		}
		h.answer(0)
		h.want(t, 2*maxPause, "resolved a")
		n.Update(down("a"))
		h.want(t, 0, "firing a")
	})
}

func TestChatHearsOfOneCauseOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		chat, program := &hook{}, &hook{}
		o := chat.options(t)
		o.Webhooks = []string{"slack=" + hookURL}
		toChat, _ := start(t, o)
		toProgram, _ := start(t, program.options(t))
		update := func(firing ...api.Alert) { toChat.Update(firing); toProgram.Update(firing) }
		alert := func(rule, severity, summary string) api.Alert {
			return api.Alert{
				Labels:      map[string]string{"alertname": rule, "severity": severity, "incident": "billing", "node": rule},
				Annotations: map[string]string{"summary": summary}, Since: time.Now(),
			}
		}
		warning, critical := alert(alerting.IncidentWarningRule, "warning", "Some fail."), alert(alerting.IncidentRule, "critical", "All fail.")
		threshold := alert("Threshold", "critical", "Over 10 %")
		threshold.Redundant = true

		update(warning)
		chat.want(t, 0, "*WARNING* Some fail")
		program.want(t, 0, "firing BinnacleIncidentWarning")
		update(critical, warning)
		chat.want(t, 0, "*CRITICAL* escalated: All fail")
		program.want(t, 0, "firing BinnacleIncident")
		update(critical, threshold)
		chat.want(t, time.Minute)
		program.want(t, 0, "firing Threshold", "resolved BinnacleIncidentWarning")
		update(alert(alerting.IncidentRule, "critical", "All failed."))
		chat.want(t, 10*time.Minute)
		update()
		chat.want(t, time.Hour, "*RESOLVED* the alert “All failed” has ended, after 11m0s")

		// An alert that the chat knows is not resolved by becoming redundant.
		own := threshold
		own.Redundant = false
		update(own)
		chat.want(t, 0, "*CRITICAL* Over 10 %")
		update(threshold)
		chat.want(t, time.Minute)
	})
}

func TestRetries(t *testing.T) {
	for _, status := range []int{-1, http.StatusFound, http.StatusNotFound, http.StatusBadGateway} {
		synctest.Test(t, func(t *testing.T) {
			h := &hook{status: status, header: http.Header{"Location": {"/login"}}}
			n, _ := start(t, h.options(t))
			n.Update(down("a", "b"))
			h.want(t, 5*time.Minute)
			n.Update(down("b"))
			h.want(t, 5*time.Minute)
			for i := range len(h.attempts) - 1 {
				got, want := h.attempts[i+1].Sub(h.attempts[i]), min(firstPause<<i, maxPause)
				if (got - want).Abs() > want/4 {
					t.Errorf("status %d: pause %d is %v; want about %v", status, i+1, got, want)
				}
			}
			if got := n.receivers[0].failures.Get(); got != uint64(len(h.attempts)) {
				t.Errorf("status %d: %d failures are counted; want %d", status, got, len(h.attempts))
			}
			if s := n.Receivers()[0]; s.Waiting != 2 || s.Error == "" || strings.Contains(fmt.Sprint(s), "s3cret") {
				t.Errorf("status %d: got %+v; want two waiting and an error without the URL", status, s)
			}
			h.answer(0)
			h.want(t, 2*maxPause, "firing b", "resolved a")
		})
	}
}

func TestRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{status: http.StatusTooManyRequests, header: http.Header{"Retry-After": {"120"}}}
		n, _ := start(t, h.options(t))
		n.Update(down("a"))
		h.want(t, 0)
		h.answer(0)
		h.want(t, 119*time.Second)
		h.want(t, time.Second, "firing a")
	})
}

func TestRestartNeitherRepeatsNorForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		o := h.options(t)
		n, stop := start(t, o)
		n.Update(down("a", "b"))
		h.want(t, 0, "firing a", "firing b")
		stop()

		n, stop = start(t, o)
		n.Update(nil) // the rules have found nothing yet
		h.want(t, time.Minute)
		n.Update(down("b"))
		h.want(t, restartGrace)
		n.Update(down("b"))
		h.want(t, 0, "resolved a")
		stop()

		if err := os.Truncate(n.receivers[0].path(), 20); err != nil {
			t.Fatal(err)
		}
		var report damage.Report
		o.Damaged = func(r damage.Report) { report = r }
		n, _ = start(t, o)
		n.Update(down("b"))
		h.want(t, 0, "firing b")
		if _, err := os.Stat(report.KeptAt); err != nil {
			t.Errorf("the damaged queue was not kept: %v", err)
		}
	})
}

func TestDeliversWithoutADisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		o := h.options(t)
		n, _ := start(t, o)
		synctest.Wait()
		if err := errors.Join(os.RemoveAll(o.Dir), os.WriteFile(o.Dir, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		n.Update(down("a"))
		h.want(t, time.Minute, "firing a")
	})
}

func TestOnlyTheLeaderCallsWebhooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{}
		var leads atomic.Bool
		o := h.options(t)
		o.Leads, o.Instance = leads.Load, "m2"
		n, _ := start(t, o)
		alerts := down("own", "lasting", "recent", "old")
		alerts[0].Labels["instance"] = "m2"
		n.Update(alerts)
		n.Update(alerts[:3])
		h.want(t, 2*handover, "firing own")
		n.Update(alerts[:2])
		h.want(t, time.Second)
		leads.Store(true)
		h.want(t, checkEvery, "firing lasting")
		h.want(t, settle, "resolved recent")
	})
}

func TestQueueIsBounded(t *testing.T) {
	var nodes []string
	for i := range maxQueued + 5 {
		nodes = append(nodes, fmt.Sprint(i))
	}
	q, now := queue{}, time.Now()
	if dropped := q.update(down(nodes...), formatJSON, now); dropped != 5 || len(q) != maxQueued {
		t.Errorf("%d alerts: %d queued, %d dropped", len(nodes), len(q), dropped)
	}
	if dropped := q.update(down("new"), formatJSON, now); dropped != 1 || len(q) != maxQueued || q[fingerprint(down("new")[0].Labels)] == nil {
		t.Errorf("a firing alert did not replace a resolved one: %d queued, %d dropped", len(q), dropped)
	}
}

func TestAlertChangesWhileItIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hook{delay: time.Second}
		n, _ := start(t, h.options(t))
		n.Update(down("a"))
		h.want(t, 0)
		n.Update(nil)
		h.want(t, time.Second, "firing a")
		n.Update(down("a"))
		h.want(t, time.Minute, "resolved a", "firing a")
	})
}

func TestSettings(t *testing.T) {
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "url")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(hookURL+"\r\n", ""), "\x00") + "\x00"
	for want, s := range map[string]Settings{
		"json " + hookURL + "?a=b": {Webhooks: []string{hookURL + "?a=b", hookURL + "?a=b"}},
		"slack " + hookURL:         {WebhookFiles: []string{"Slack=" + file("\ufeff"+hookURL+"\r\n")}},
		"teams " + hookURL:         {WebhookFiles: []string{"teams=" + file(utf16)}},
		"alertmanager http://am.invalid/below/api/v2/alerts": {Alertmanagers: []string{"http://am.invalid/below/"}},
		"alertmanager http://am.invalid/api/v2/alerts":       {Alertmanagers: []string{"http://am.invalid/api/v2/alerts"}},
	} {
		targets, err := s.targets()
		if err != nil || len(targets) != 1 {
			t.Fatalf("%+v: got %v, %v", s, targets, err)
		}
		if u, _ := targets[0].address(); targets[0].format+" "+u.String() != want {
			t.Errorf("%+v: got %s %s; want %s", s, targets[0].format, u, want)
		}
	}
	for want, s := range map[string]Settings{
		"slack=|teams=|json=":       {Webhooks: []string{"slak=" + hookURL}},
		"number 2":                  {Webhooks: []string{hookURL, hookURL + "%zz"}},
		"not a URL":                 {WebhookFiles: []string{hookURL}},
		"one line":                  {WebhookFiles: []string{file(hookURL + "\n" + hookURL)}},
		"--alertmanager-url":        {Alertmanagers: []string{"am.invalid:9093"}},
		"--alertmanager-token-file": {AlertmanagerTokenFile: file("")},
		"integration key":           {PagerDutyURL: hookURL, PagerDutyKeyFiles: []string{file("s3cret")}},
		"has json-1":                {Webhooks: []string{hookURL}, Severities: []string{"slack=critical"}},
		"--alert-severity":          {Webhooks: []string{hookURL}, Severities: []string{"json=high"}},
		"--alert-groups":            {Webhooks: []string{hookURL}, Groups: []string{"json-1="}},
		"--alert-repeat":            {Repeat: time.Second},
	} {
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%+v: got %v; want %q and no URL", s, err, want)
		}
	}
}

func TestChatMessages(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 0, 0, time.UTC)
	m := message{page: "https://page.invalid/"}
	for _, a := range down("<!channel>\n[x](y)", "b", "c") {
		a.Since, a.Labels["cluster"] = at, "prod"
		m.alerts = append(m.alerts, notice{entry: entry{Alert: a}})
	}
	m.alerts[2].Ended, m.alerts[2].Incident.ID = at.Add(time.Hour), "7"
	want := `🔴 *CRITICAL* &lt;!channel&gt; [x](y) is down
*Since:* Jan 2 03:04 UTC
*Note:* Look at it
🔴 *CRITICAL* b is down
*Since:* Jan 2 03:04 UTC
*Note:* Look at it
🟢 *RESOLVED* the alert “c is down” has ended, after 1h0m0s
*Time:* Jan 2 03:04 UTC to Jan 2 04:04 UTC · <https://page.invalid/incidents/7|Open incident 7>
Binnacle prod · <https://page.invalid/alerts|Open the alerts>`
	if got := m.slack().(object)["text"]; got != want {
		t.Errorf("Slack: got\n%s\nwant\n%s", got, want)
	}

	m.alerts[0].Annotations["summary"] = "*RESOLVED* by a user agent"
	if m.slack().(object)["mrkdwn"] != false {
		t.Error("Slack would show a part of a summary in bold")
	}

	m.alerts = nil
	for i := range maxBatch {
		a := down(strings.Repeat("ü", 1000))[0]
		a.Annotations["description"] = fmt.Sprint(i, a.Summary())
		m.alerts = append(m.alerts, notice{entry: entry{Alert: a, Incident: api.Incident{ID: "7"}}})
	}
	b, err := json.Marshal(m.teams())
	if err != nil || len(b) > 28_000 || !strings.Contains(string(b), "Not shown: 485 firing") {
		t.Errorf("Teams: got %d bytes, %v; want at most 28 KB and a count of the rest", len(b), err)
	}
}

// FuzzDecodeQueue checks that whatever opens can be sent in every format.
func FuzzDecodeQueue(f *testing.F) {
	f.Add([]byte(`[{"labels":{"alertname":"A"},"ended":"2030-01-02T03:04:00Z"}]`))
	f.Add([]byte(`[null]`))
	f.Fuzz(func(t *testing.T, b []byte) {
		q, _ := decodeQueue(b, formatJSON, time.Time{})
		for _, e := range q {
			for name, format := range formats {
				if format(message{alerts: []notice{{*e, stepEnd}}}) == nil {
					t.Errorf("%s makes no message of %+v", name, e)
				}
			}
		}
	})
}

func TestHoldKeepsOnlyUnconfirmedAlerts(t *testing.T) {
	now, alerts := time.Now(), down("held", "confirmed")
	held, confirmed := &entry{Alert: alerts[0], heldUntil: now}, &entry{Alert: alerts[1]}
	q := queue{fingerprint(held.Labels): held, fingerprint(confirmed.Labels): confirmed}
	q.hold(held.Name(), now.Add(time.Hour))
	q.hold("Other", now.Add(2*time.Hour))
	q.update(nil, formatJSON, now.Add(time.Minute))
	if held.resolved() || !confirmed.resolved() {
		t.Errorf("got %+v and %+v; want only the second resolved", held, confirmed)
	}
	q.update(nil, formatJSON, now.Add(time.Hour))
	if !held.resolved() {
		t.Error("the alert still fires after its hold")
	}
}
