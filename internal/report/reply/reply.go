// Package reply reads what a chat, a pager, a watchdog or a remote engine has answered: whether it has refused, and
// why. Some of them refuse with the status 200, and so does a proxy that shows its login page.
package reply

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A Reply is a response that has been read.
type Reply struct {
	// Status is that of the response. StatedStatus is the one that its body names, or else the same.
	Status, StatedStatus int
	// IsWebPage is set if the body is an HTML document.
	IsWebPage bool
	// IsRefusal is set if the status is not 2xx, or if the body is a known refusal.
	IsRefusal bool
	// words is the part of the body that is meant for people.
	words string
}

var (
	webPage = regexp.MustCompile(`(?is)^\x{FEFF}?\s*(<\?xml.*?>\s*|<!--.*?-->\s*)*<(!doctype\s+html|html|head|body)\b`)
	// refusingText matches the refusals of Teams's connectors, Healthchecks and Slack. It is anchored, because a relay
	// may repeat a message that has such words.
	refusingText = regexp.MustCompile(`^(Webhook message delivery failed|Microsoft Teams endpoint returned HTTP error|OK \((not found|rate limited)\)|` +
		`(channel_is_archived|channel_not_found|no_service|no_team|no_active_hooks|no_text|team_disabled|invalid_token|invalid_payload|` +
		`action_prohibited|posting_to_general_channel_denied|rate_limited)$)`)
	statusOfTeams = regexp.MustCompile(`HTTP error (\d{3})\b`)
)

// Read interprets the status and the body of a response.
func Read(status int, body []byte) Reply {
	r := Reply{Status: status, IsWebPage: webPage.Match(body)}
	var isDenial bool
	var doc document
	switch {
	case r.IsWebPage:
	case json.Unmarshal(body, &doc) == nil:
		isDenial = doc.isDenial()
		r.StatedStatus = doc.status()
		r.words = cmp.Or(doc.words(), string(body))
	default:
		r.words = strings.TrimSpace(string(body))
		isDenial = refusingText.MatchString(r.words)
		if found := statusOfTeams.FindStringSubmatch(r.words); isDenial && found != nil {
			r.StatedStatus, _ = strconv.Atoi(found[1]) // It has three digits.
		}
	}
	isSuccess := status/100 == 2
	r.IsRefusal = !isSuccess || isDenial
	if !isSuccess || r.StatedStatus == 0 {
		r.StatedStatus = status
	}
	return r
}

// A document is a JSON object. Services give one name to values of different types.
type document map[string]any

func (d document) text(name string) string {
	text, _ := d[name].(string)
	return text
}

// inner returns the object in which Google and Microsoft describe an error, or nil.
func (d document) inner() document {
	object, _ := d["error"].(map[string]any)
	return object
}

// status returns the failing status that ntfy, Telegram or Google names, or 0.
func (d document) status() int {
	for _, value := range []any{d["http"], d["error_code"], d.inner()["code"]} {
		if n, _ := value.(float64); n >= 400 && n < 600 {
			return int(n)
		}
	}
	return 0
}

// isDenial knows the forms of Slack, Telegram, Uptime Kuma, Rocket.Chat, Zulip, PagerDuty and Prometheus.
func (d document) isDenial() bool {
	hasFailingState := slices.Contains([]string{"error", "invalid event", "throttle exceeded"}, cmp.Or(d.text("status"), d.text("result")))
	_, asksForPause := d["retry_after"].(float64) // Discord
	isThrottled := asksForPause && d.text("message") != ""
	return d["ok"] == false || d["success"] == false || hasFailingState || isThrottled || d.status() != 0
}

func (d document) words() string {
	parts := []string{cmp.Or(d.text("description"), d.text("error"), d.inner().text("message"), d.text("message"), d.text("msg"))}
	details, _ := d["errors"].([]any) // PagerDuty
	for _, detail := range details {
		if text, isText := detail.(string); isText {
			parts = append(parts, text)
		}
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ": ")
}

// Explain says why a reply counts as a refusal. quote returns what may be shown of the server's own words. If it
// is nil, only a reason that is recognized is given.
func (r Reply) Explain(quote func(words string) string) string {
	text := strings.TrimSpace(fmt.Sprintf("the response was %d %s", r.Status, http.StatusText(r.Status)))
	switch class := r.Status / 100; {
	case class == 3:
		return text + ": redirects are not followed, so use the final URL, or exempt it from your proxy's login"
	case class == 2 && r.IsWebPage:
		return text + " with a web page, such as a proxy's login: check the URL, or exempt it from that login"
	case class == 2:
		text += ", but a refusal"
	}
	var quoted string
	if quote != nil {
		quoted = quote(r.words)
	}
	if reason := cmp.Or(quoted, reasonOf(r.words)); reason != "" {
		return text + ": " + reason
	}
	if r.StatedStatus != r.Status {
		return text + ": " + strings.TrimSpace(fmt.Sprintf("%d %s", r.StatedStatus, http.StatusText(r.StatedStatus)))
	}
	return text
}
