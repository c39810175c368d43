package truth

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// chatHost is that of the Slack webhook which gets all alerts.
const chatHost = "chat.test"

// inboxes are Slack and JSON webhooks, and PagerDuty, without sockets.
type inboxes struct {
	mu    sync.Mutex          // guards what follows
	lines map[string][]line   // by host
	texts map[string][]string // of whole messages
}

// A line is what a message says of one alert.
type line struct {
	at time.Time
	// message numbers the message that has the line.
	message     int
	state, text string
	// rule and group are labels, which only a JSON webhook gets.
	rule, group string
	// key is that of an event for PagerDuty, whose action is the state.
	key      string
	severity api.Severity
}

var stateAndText = regexp.MustCompile(`(?m)^\*?([A-Z]{6,})\*? (.*)$`)

// RoundTrip takes a message.
func (in *inboxes) RoundTrip(req *http.Request) (*http.Response, error) {
	defer req.Body.Close()
	var body struct {
		Text   string
		Alerts []struct {
			Status              string
			Labels, Annotations map[string]string
		}
		Action  string `json:"event_action"`
		Key     string `json:"dedup_key"`
		Payload struct {
			Summary  string
			Severity api.Severity
		}
	}
	if err := json.NewDecoder(req.Body).Decode(&body); err != nil {
		return nil, err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	lines := in.lines[req.URL.Host]
	message := len(lines)
	for _, m := range stateAndText.FindAllStringSubmatch(body.Text, -1) {
		lines = append(lines, line{at: time.Now(), message: message, state: m[1], text: m[2]})
	}
	for _, a := range body.Alerts {
		state := a.Status
		if state == "firing" {
			state = a.Labels["severity"]
		}
		l := line{at: time.Now(), message: message, state: strings.ToUpper(state), text: a.Annotations["summary"]}
		l.rule = a.Labels["alertname"]
		l.group = a.Labels["group"]
		lines = append(lines, l)
	}
	if body.Action != "" {
		lines = append(lines, line{at: time.Now(), message: message, state: body.Action, text: body.Payload.Summary, key: body.Key, severity: body.Payload.Severity})
	}
	if in.lines == nil {
		in.lines = map[string][]line{}
		in.texts = map[string][]string{}
	}
	in.texts[req.URL.Host] = append(in.texts[req.URL.Host], body.Text)
	in.lines[req.URL.Host] = lines
	return httptest.NewRecorder().Result(), nil
}

func (in *inboxes) read(host string) []line {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.lines[host])
}

func (l line) String() string {
	return fmt.Sprintf("%s %s %s", l.at.UTC().Format(time.TimeOnly), l.state, l.text)
}

func (l line) has(words string) bool { return strings.Contains(l.text, words) }

func (l line) isEnd() bool { return l.state == "RESOLVED" || l.state == "CLOSED" }

// A topic is what a line is about.
type topic string

const (
	ofRequests  topic = "harmed requests"
	ofUsual4xx  topic = "a backend's usual 4xx"
	ofAbsence   topic = "missing requests"
	ofSilence   topic = "silent gateways"
	ofCrashLoop topic = "a crash loop"
	ofDisk      topic = "the disk"
)

func (l line) topic() topic {
	switch {
	case l.has("return_error_code"):
		return ofUsual4xx
	case l.has("per second before"):
		return ofAbsence
	case l.has("No gateway"):
		return ofSilence
	case claimedRestarts.MatchString(l.text):
		return ofCrashLoop
	case l.has("disk"):
		return ofDisk
	}
	return ofRequests
}

var (
	// claimedTimes matches the start and the end in a sentence. The time of a deploy follows another verb.
	claimedTimes    = regexp.MustCompile(`(?:since|from|at|until) (\d\d:\d\d) UTC(?: to (\d\d:\d\d) UTC)?`)
	claimedLength   = regexp.MustCompile(`It lasted (\w+)`)
	claimedRequests = regexp.MustCompile(`Affected: (?:about )?([\d,]+) (?:\w+ )?request`)
	claimedPercent  = regexp.MustCompile(`(About|At least) (\d+) % of`)
	claimedPart     = regexp.MustCompile(`(\d+) of (\d+) (?:admitted )?requests`)
	claimedRestarts = regexp.MustCompile(`crash loop|restarted .*times|kept restarting|restarted again`)
	presentTense    = regexp.MustCompile(`\b(have|has|is|are|does|take|shows?|begins?|refuses|says|waits|fails?)\b`)
	// ofThePresent matches what a closing may say in the present tense: a quoted alert, and why it is no recovery.
	ofThePresent = regexp.MustCompile(`“.*”|(No request has come|It has not recovered|Too few requests have|The \w+ have not returned|Its gateways no longer)[^.]*\.|may not have seen|The endpoints are`)
)

// minute returns the start of the minute that a line of the same day names.
func (l line) minute(clock string) time.Time {
	sinceMidnight, _ := time.ParseDuration(strings.Replace(clock, ":", "h", 1) + "m") // The pattern has only digits.
	return l.at.Truncate(24 * time.Hour).Add(sinceMidnight)
}
