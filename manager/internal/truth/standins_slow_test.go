//go:build slow && !race

package truth

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/pagerduty"
)

// This file has stand-ins that refuse what the documents of each service say, in the way that they say.

// An answer is a status with a body.
type answer struct {
	status int
	body   string
}

// A kind describes one service. Each NAME in its URL stands for the name of a receiver.
type kind struct {
	url string
	// read returns the text of a request, or "" if the service cannot read it.
	read func(r *http.Request, body []byte) string
	// maxLength is that of a text, and pause the least time between two requests.
	maxLength int
	pause     time.Duration

	taken, invalid, throttled, removed answer
	// reason is a part of what it says once it is removed.
	reason string
}

// field returns a reader for a text in a JSON object. If known is set, any other field is a fault.
func field(name string, known ...string) func(*http.Request, []byte) string {
	return func(r *http.Request, body []byte) string {
		var object map[string]any
		if json.Unmarshal(body, &object) != nil || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
			return ""
		}
		for key := range object {
			if known != nil && !slices.Contains(known, key) {
				return ""
			}
		}
		text, _ := object[name].(string)
		return text
	}
}

func readCard(_ *http.Request, body []byte) string {
	var message struct {
		Type        string
		Attachments []struct {
			ContentType string
			Content     struct {
				Body []struct{ Inlines []struct{ Text string } }
			}
		}
	}
	if json.Unmarshal(body, &message) != nil || message.Type != "message" || len(message.Attachments) != 1 ||
		message.Attachments[0].ContentType != "application/vnd.microsoft.card.adaptive" {
		return ""
	}
	var text strings.Builder
	for _, block := range message.Attachments[0].Content.Body {
		for _, run := range block.Inlines {
			text.WriteString(run.Text)
		}
		text.WriteString("\n")
	}
	return text.String()
}

func readTopic(r *http.Request, body []byte) string {
	title, err := new(mime.WordDecoder).DecodeHeader(r.Header.Get("X-Title"))
	if err != nil {
		return ""
	}
	return title + "\n" + string(body)
}

var kinds = map[string]kind{
	"slack": {
		url: "https://hooks.slack.com/services/T0/NAME/s3cret", read: field("text"), maxLength: 40_000,
		taken: answer{200, "ok"}, invalid: answer{400, "invalid_payload"}, throttled: answer{429, "rate_limited"},
		removed: answer{410, "channel_is_archived"}, reason: "channel_is_archived",
	},
	"teams": {
		url: "https://corp.webhook.office.com/webhookb2/NAME/s3cret", read: readCard, maxLength: 28_000,
		taken: answer{200, "1"}, invalid: answer{400, "Summary or Text is required."},
		throttled: answer{200, "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429"},
		removed:   answer{200, "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 403"}, reason: "HTTP error 403",
	},
	"discord": {
		url: "https://discord.com/api/webhooks/1/NAME-s3cret", read: field("content"), maxLength: 2000, pause: 400 * ms,
		taken: answer{200, `{"id":"1","type":0}`}, invalid: answer{400, `{"message":"Cannot send an empty message","code":50006}`},
		throttled: answer{429, `{"message":"You are being rate limited.","retry_after":1.5,"global":false}`},
		removed:   answer{404, `{"message":"Unknown Webhook","code":10015}`}, reason: "Unknown Webhook",
	},
	"telegram": {
		url: "https://api.telegram.org/bot1:NAME-s3cret/sendMessage?chat_id=-1", read: field("text"), maxLength: 4096, pause: 3 * sec,
		taken: answer{200, `{"ok":true,"result":{}}`}, invalid: answer{400, `{"ok":false,"error_code":400,"description":"Bad Request: message text is empty"}`},
		throttled: answer{429, `{"ok":false,"error_code":429,"description":"Too Many Requests: retry after 7","parameters":{"retry_after":7}}`},
		removed:   answer{403, `{"ok":false,"error_code":403,"description":"Forbidden: bot was kicked from the group chat"}`}, reason: "bot was kicked",
	},
	"googlechat": {
		url: "https://chat.googleapis.com/v1/spaces/NAME/messages?key=s3cret&token=s3cret%3D", read: field("text", "text", "cardsV2", "thread"),
		maxLength: 4096, pause: sec, taken: answer{200, `{"name":"spaces/A/messages/B"}`},
		invalid:   answer{400, `{"error":{"code":400,"message":"Invalid JSON payload received.","status":"INVALID_ARGUMENT"}}`},
		throttled: answer{429, `{"error":{"code":429,"message":"Resource has been exhausted","status":"RESOURCE_EXHAUSTED"}}`},
		removed:   answer{403, `{"error":{"code":403,"message":"The caller does not have permission","status":"PERMISSION_DENIED"}}`}, reason: "not have permission",
	},
	"ntfy": {
		url: "https://ntfy.sh/NAME-s3cret", read: readTopic, maxLength: 4096,
		taken: answer{200, `{"id":"a1","event":"message"}`}, invalid: answer{400, `{"code":40014,"http":400,"error":"invalid request"}`},
		throttled: answer{429, `{"code":42901,"http":429,"error":"limit reached: too many requests","link":"https://ntfy.sh/docs/publish/#limitations"}`},
		removed:   answer{403, `{"code":40301,"http":403,"error":"forbidden","link":"https://ntfy.sh/docs/publish/#authentication"}`}, reason: ": forbidden",
	},
	"pagerduty": {
		url:       "https://events.pagerduty.com/NAME/v2/enqueue",
		throttled: answer{429, `{"status":"throttle exceeded","message":"Requests for this service are arriving too quickly."}`},
		removed:   answer{400, "Invalid routing key"}, reason: "Invalid routing key",
	},
	"json": {
		url: "http://pager.internal/NAME/s3cret", taken: answer{200, "<!DOCTYPE html><p>Thanks"}, invalid: answer{400, "invalid state"},
		throttled: answer{429, ""}, removed: answer{401, "unauthorized at db.internal"}, reason: "the token or the login is missing or wrong",
	},
}

// A standIn is one channel of a service.
type standIn struct {
	name, format string

	mu sync.Mutex
	// isRemoved makes it refuse all requests, and throttles the next ones.
	isRemoved bool
	throttles int
	calls     []time.Time
	lines     []line
	faults    []string
	events    pagerduty.Service
	// pages has those that are open, by the keys of PagerDuty, Grafana OnCall and GoAlert.
	pages map[string]string
}

func (s *standIn) settings() api.ReceiverSettings {
	address := strings.ReplaceAll(kinds[s.format].url, "NAME", s.name)
	switch s.format {
	case "pagerduty":
		return api.ReceiverSettings{Name: s.name, Key: pagerduty.Key, Server: address}
	case "json":
		return api.ReceiverSettings{Name: s.name, URL: address, Format: s.format}
	}
	return api.ReceiverSettings{Name: s.name, URL: address} // The URL must tell the format.
}

func (s *standIn) serve(r *http.Request) answer {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := kinds[s.format]
	isEarly := len(s.calls) > 0 && time.Since(s.calls[len(s.calls)-1]) < k.pause
	s.calls = append(s.calls, time.Now())
	switch {
	case s.isRemoved:
		return k.removed
	case isEarly:
		s.faults = append(s.faults, "a request comes too soon")
		return k.throttled
	case s.throttles > 0:
		s.throttles--
		return k.throttled
	case s.format == "pagerduty":
		return s.takeEvent(r)
	}
	body, _ := io.ReadAll(r.Body) // It is in memory.
	if s.format == "json" {
		return s.takeWebhook(body)
	}
	text := k.read(r, body)
	if text == "" || utf8.RuneCountInString(text) > k.maxLength {
		s.faults = append(s.faults, "cannot read "+string(body))
		return k.invalid
	}
	plain := strings.NewReplacer("*", "", `\`, "").Replace(text)
	s.lines = append(s.lines, readMessage(plain, 0)...)
	return k.taken
}

func (s *standIn) takeEvent(r *http.Request) answer {
	w := httptest.NewRecorder()
	s.events.ServeHTTP(w, r)
	if w.Code != http.StatusAccepted {
		s.faults = append(s.faults, fmt.Sprint("an event has got ", w.Code))
		return answer{w.Code, `{"status":"invalid event"}`}
	}
	e := s.events.Events()[len(s.events.Events())-1]
	if e.Action != "acknowledge" {
		s.page(e.Action == "trigger", e.Payload.Severity, e.Payload.Summary, e.DedupKey)
	}
	return answer{w.Code, `{"status":"success","message":"Event processed"}`}
}

// takeWebhook reads only the top of a request, as Grafana OnCall and GoAlert do.
func (s *standIn) takeWebhook(body []byte) answer {
	var m struct {
		Status, GroupKey               string
		GroupLabels, CommonAnnotations map[string]string
	}
	if json.Unmarshal(body, &m) != nil || m.GroupKey == "" || m.GroupLabels["alertname"] == "" || m.Status != "firing" && m.Status != "resolved" {
		s.faults = append(s.faults, "cannot read "+string(body))
		return kinds["json"].invalid
	}
	summary := m.CommonAnnotations["summary"]
	s.page(m.Status == "firing", m.GroupLabels["severity"], summary, "OnCall "+m.GroupKey, "GoAlert "+summary)
	return kinds["json"].taken
}

func (s *standIn) page(isOpen bool, severity, summary string, keys ...string) {
	state := strings.ToUpper(severity)
	for _, key := range keys {
		if isOpen {
			s.pages[key] = summary
		} else {
			state = "RESOLVED"
			delete(s.pages, key)
		}
	}
	s.lines = append(s.lines, line{at: time.Now(), state: state, text: summary})
}

func (s *standIn) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// heard returns its lines that have some words.
func (s *standIn) heard(words string) (lines []line) {
	s.set(func() { lines = only(s.lines, func(l line) bool { return l.has(words) }) })
	return lines
}

func (s *standIn) openPages() (summaries []string) {
	s.set(func() { summaries = slices.Sorted(maps.Values(s.pages)) })
	return summaries
}

// An internet has the stand-ins and a watchdog.
type internet struct {
	standIns []*standIn

	mu    sync.Mutex
	beats []time.Time
}

const watchdogURL = "https://hc-ping.com/s3cret"

func (n *internet) add(format string) *standIn {
	s := &standIn{name: fmt.Sprintf("r%02d", len(n.standIns)), format: format, pages: map[string]string{}}
	n.standIns = append(n.standIns, s)
	return s
}

// RoundTrip finds a stand-in by its name in the path.
func (n *internet) RoundTrip(r *http.Request) (*http.Response, error) {
	got := answer{http.StatusOK, "OK"}
	if r.URL.String() == watchdogURL {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.beats = append(n.beats, time.Now())
	} else if i := slices.IndexFunc(n.standIns, func(s *standIn) bool { return strings.Contains(r.URL.Path, s.name) }); i >= 0 {
		got = n.standIns[i].serve(r)
	} else {
		return nil, fmt.Errorf("no stand-in is at %s", r.URL.Host)
	}
	return &http.Response{StatusCode: got.status, Body: io.NopCloser(strings.NewReader(got.body))}, nil
}

func (n *internet) beatsIn(from, until time.Time) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(only(n.beats, func(at time.Time) bool { return !at.Before(from) && at.Before(until) }))
}
