package truth

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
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
	message int
	// text has the title after the state, and all labelled lines.
	state, text string
	// These are from a chat. times has the line Since or Time. flaw says what is wrong with the form, if anything.
	title, impact, change, times, note, flaw string
	// rule and group are labels, which only a JSON webhook gets.
	rule, group string
	// key is that of an event for PagerDuty, whose action is the state.
	key      string
	severity api.Severity
}

var (
	stateAndTitle = regexp.MustCompile(`^(?:\S+ )?\*?([A-Z]{6,})\*? (.*)$`)
	labelAndText  = regexp.MustCompile(`^\*?([A-Z][a-z]+):\*? (.*)$`)
	labelOrder    = []string{"Impact", "Cause", "Change", "Since", "Time", "Note"}
)

// readMessage returns a line for each alert in the text of a chat's message.
func readMessage(text string, message int) (lines []line) {
	var lastLabel int
	for row := range strings.SplitSeq(text, "\n") {
		if m := stateAndTitle.FindStringSubmatch(row); m != nil {
			lines = append(lines, line{at: time.Now(), message: message, state: m[1], text: m[2], title: m[2]})
			lastLabel = -1
			continue
		}
		m := labelAndText.FindStringSubmatch(row)
		if m == nil || len(lines) == 0 {
			continue
		}
		l := &lines[len(lines)-1]
		if slices.Index(labelOrder, m[1]) <= lastLabel {
			l.flaw = "has the label " + m[1] + " out of order"
		}
		lastLabel = slices.Index(labelOrder, m[1])
		l.text += ". " + m[1] + ": " + m[2]
		if field := map[string]*string{"Impact": &l.impact, "Change": &l.change, "Since": &l.times, "Time": &l.times, "Note": &l.note}[m[1]]; field != nil {
			*field = m[2]
		}
	}
	return lines
}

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
	lines = append(lines, readMessage(body.Text, message)...)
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
	case l.has("per second before"), l.has("the gateways kept reporting") && !l.has("Also: "):
		return ofAbsence
	case l.has("no gateway report"), l.has("gateways report again"):
		return ofSilence
	case claimedRestarts.MatchString(l.text):
		return ofCrashLoop
	case l.has("disk"):
		return ofDisk
	}
	return ofRequests
}

var (
	claimedTimes    = regexp.MustCompile(`(\d\d:\d\d) UTC(?: to (\d\d:\d\d) UTC)?`)
	claimedLength   = regexp.MustCompile(`after (\d\w+)`)
	claimedRequests = regexp.MustCompile(`^(?:about |at least )?(\d+) `)
	claimedPart     = regexp.MustCompile(`^(\d+) of (\d+) `)
	claimedRestarts = regexp.MustCompile(`crash loop|restarted .*times|ke(pt|eps) restarting|without restarts`)
	claimedQuantity = regexp.MustCompile(`(?:^|: )(?:(about|at least) (\d+) % of|(half) of|(?:nearly )?all) (admitted )?requests`)
	claimedEndpoint = regexp.MustCompile(`(GET|POST) /[^ ,.:]*(:\w+)?`)
)

// A toldShare is the share that a headline or an impact gives.
type toldShare struct {
	share                      float64
	isLowerBound, isOfAdmitted bool
}

// sharesOf returns the shares in a headline and its impact.
func sharesOf(headline, impact string) (claims []toldShare) {
	number := func(digits string) float64 {
		n, _ := strconv.ParseFloat(digits, 64) // The patterns have only digits.
		return n
	}
	var isOfAdmitted bool
	if m := claimedQuantity.FindStringSubmatch(headline); m != nil {
		isOfAdmitted = m[4] != ""
		c := toldShare{1, m[1] == "at least", isOfAdmitted}
		if m[2] != "" {
			c.share = number(m[2]) / 100
		} else if m[3] != "" {
			c.share = 0.5
		}
		claims = append(claims, c)
	}
	if m := claimedPart.FindStringSubmatch(impact); m != nil {
		claims = append(claims, toldShare{share: number(m[1]) / number(m[2]), isOfAdmitted: isOfAdmitted})
	}
	return claims
}

// isNamedIn reports whether a text has an endpoint.
func (e *endpoint) isNamedIn(text string) bool {
	return slices.Contains(claimedEndpoint.FindAllString(text, -1), e.String())
}

// minute returns the start of the minute that a line of the same day names.
func (l line) minute(clock string) time.Time {
	sinceMidnight, _ := time.ParseDuration(strings.Replace(clock, ":", "h", 1) + "m") // The pattern has only digits.
	return l.at.Truncate(24 * time.Hour).Add(sinceMidnight)
}
