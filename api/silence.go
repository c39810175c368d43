package api

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Silence keeps receivers from hearing of the alerts and incidents that it matches.
type Silence struct {
	ID string `json:"id"`
	// Matchers must all match.
	Matchers []Matcher `json:"matchers"`
	StartsAt time.Time `json:"starts_at"`
	EndsAt   time.Time `json:"ends_at"`
	Author   string    `json:"author"`
	Reason   string    `json:"reason"`
	// State is pending also between the windows of a silence that repeats.
	State SilenceState `json:"state"`
	// Repeat limits it to some windows between its start and its end. Window is the present one, or else the next.
	Repeat *SilenceRepeat `json:"repeat,omitempty"`
	Window *SilenceWindow `json:"window,omitempty"`
	// Planned says that it counts as planned work, so reports give the harm that begins within it apart. That holds for
	// windows, for a silence of at most a day, and for one that was declared so.
	Planned bool `json:"planned,omitempty"`
	// Warnings name the matchers that can match nothing at present.
	Warnings []string `json:"warnings,omitempty"`
	// Preview is set only in the answer to its creation or its edit.
	Preview *SilencePreview `json:"preview,omitempty"`
	// EditedBy and EditedAt are those of the last edit.
	EditedBy string    `json:"edited_by,omitempty"`
	EditedAt time.Time `json:"edited_at,omitzero"`
	// Version changes with its matchers, its times, its reason and Planned. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// SilenceRepeat has the weekly windows of a silence.
type SilenceRepeat struct {
	// Weekdays are the days on which a window begins: mon to sun. A request may also have mon-fri or day.
	Weekdays []string `json:"weekdays"`
	// From and Until are times of day, such as 02:00. An Until before From is on the next day.
	From  string `json:"from"`
	Until string `json:"until"`
	// TimeZone is a name such as Europe/Berlin.
	TimeZone string `json:"time_zone"`
}

// String returns a text such as "every sun from 02:00 to 04:00 (Europe/Berlin)".
func (r SilenceRepeat) String() string {
	const week = 7

	days := strings.Join(r.Weekdays, ", ")
	if len(r.Weekdays) == week {
		days = "day"
	}
	return "every " + days + " from " + r.From + " to " + r.Until + " (" + r.TimeZone + ")"
}

// SilenceWindow is a time in which a silence holds.
type SilenceWindow struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// SilencePreview says what a silence would have held back, had it been in force.
type SilencePreview struct {
	// Total counts the incidents after Since, and Held those that it would have held back.
	Since time.Time `json:"since"`
	Total int       `json:"total"`
	Held  int       `json:"held"`
	// OutsideWindows counts those that fit its matchers, but did not lie wholly within its windows.
	OutsideWindows int `json:"outside_windows,omitempty"`
	// Incidents lists up to 20 of Held, the latest first.
	Incidents []SilencedIncident `json:"incidents"`
	// Warnings are as in a Silence. Notes say which endpoints a concrete path was read as.
	Warnings []string `json:"warnings,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// SilencedIncident is an incident in a SilencePreview. Its fields mean what those of Incident do.
type SilencedIncident struct {
	ID       string    `json:"id,omitempty"`
	Title    string    `json:"title"`
	Severity Severity  `json:"severity"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero"`
}

// SilenceState says whether a silence is in effect.
type SilenceState string

// The states of a silence.
const (
	SilencePending SilenceState = "pending"
	SilenceActive  SilenceState = "active"
	SilenceExpired SilenceState = "expired"
)

// Selector writes the matchers as in PromQL, without the braces.
func (s Silence) Selector() string {
	texts := make([]string, len(s.Matchers))
	for i, m := range s.Matchers {
		texts[i] = m.Name + m.Op + strconv.Quote(m.Value)
	}
	return strings.Join(texts, ", ")
}

// Matcher compares a label of an alert, or the service, environment, endpoint, kind, backend, node, group or
// incident_id of what it is about.
type Matcher struct {
	Name string `json:"name"`
	// Op is =, !=, =~ or !~, as in PromQL. The default is =.
	Op    string `json:"op,omitempty"`
	Value string `json:"value"`
}

var matcherForm = regexp.MustCompile(`^(\w+)(=~|!~|!=|=)([^=].*|)$`)

// ParseMatcher reads a matcher such as service=shop. The value may be in quotes.
func ParseMatcher(text string) (Matcher, error) {
	parts := matcherForm.FindStringSubmatch(text)
	if parts == nil {
		return Matcher{}, fmt.Errorf("matcher %.200q: want NAME=VALUE, such as service=shop or incident_id=ID", text)
	}
	if unquoted, err := strconv.Unquote(parts[3]); err == nil {
		parts[3] = unquoted
	}
	return Matcher{Name: parts[1], Op: parts[2], Value: parts[3]}, nil
}

// SilenceRequest is the body of POST /v1/silences, and of an edit. An edit keeps what it leaves out.
type SilenceRequest struct {
	Matchers []Matcher `json:"matchers,omitzero"`
	// StartsAt is now if it is not given. If it has passed, the silence still covers nothing before the save.
	StartsAt time.Time `json:"starts_at,omitzero"`
	// EndsAt or Duration is required. Duration has a form such as 2h or 1d. It counts from StartsAt, or else from the
	// save or a later start.
	EndsAt   time.Time `json:"ends_at,omitzero"`
	Duration string    `json:"duration,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	// Repeat limits it to weekly windows. It then needs no end, and lasts for a year.
	Repeat *SilenceRepeat `json:"repeat,omitempty"`
	// Planned declares a silence of up to seven days as planned work. That excuses no harm that has already begun.
	Planned bool `json:"planned,omitempty"`
}

// Acknowledgement says that somebody is working on an incident. Receivers get no repeats while it holds.
type Acknowledgement struct {
	By   string    `json:"by"`
	At   time.Time `json:"at"`
	Note string    `json:"note,omitempty"`
	// Severity is that of the incident at the time. A higher one ends the acknowledgement, and so does
	// an episode that is announced later.
	Severity Severity `json:"severity"`
	// Version changes with each acknowledgement. Send it as If-Match.
	Version string `json:"version,omitempty"`
}

// AcknowledgementRequest is the body of POST /v1/incidents/{id}/acknowledgement.
type AcknowledgementRequest struct {
	Note string `json:"note,omitempty"`
}

// Silences calls GET /v1/silences. The list has the latest end first.
func (c *Client) Silences(ctx context.Context) ([]Silence, error) {
	list, err := call[List[Silence]](ctx, c, http.MethodGet, "/v1/silences", nil)
	return list.Items, err
}

// CreateSilence calls POST /v1/silences.
func (c *Client) CreateSilence(ctx context.Context, r SilenceRequest) (Silence, error) {
	return call[Silence](ctx, c, http.MethodPost, "/v1/silences", r)
}

// PreviewSilence calls GET /v1/silences/preview. Only the matchers and the repetition of r count.
func (c *Client) PreviewSilence(ctx context.Context, r SilenceRequest) (SilencePreview, error) {
	q := url.Values{}
	for _, m := range r.Matchers {
		q.Add("match", m.Name+cmp.Or(m.Op, "=")+strconv.Quote(m.Value))
	}
	if r.Repeat != nil {
		q["weekday"] = r.Repeat.Weekdays
		q.Set("from", r.Repeat.From)
		q.Set("until", r.Repeat.Until)
		q.Set("time_zone", r.Repeat.TimeZone)
	}
	return call[SilencePreview](ctx, c, http.MethodGet, "/v1/silences/preview?"+q.Encode(), nil)
}

// EndSilence calls DELETE /v1/silences/{id}.
func (c *Client) EndSilence(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/silences/"+url.PathEscape(id), nil)
	return err
}

// Acknowledge calls POST /v1/incidents/{id}/acknowledgement.
func (c *Client) Acknowledge(ctx context.Context, id, note string) (Acknowledgement, error) {
	return call[Acknowledgement](ctx, c, http.MethodPost, "/v1/incidents/"+url.PathEscape(id)+"/acknowledgement", AcknowledgementRequest{Note: note})
}

// Unacknowledge calls DELETE /v1/incidents/{id}/acknowledgement.
func (c *Client) Unacknowledge(ctx context.Context, id string) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodDelete, "/v1/incidents/"+url.PathEscape(id)+"/acknowledgement", nil)
	return err
}

// ReplaceSilence calls PUT /v1/silences/{id}, which changes a silence in place.
func (c *Client) ReplaceSilence(ctx context.Context, id string, r SilenceRequest) (Silence, error) {
	return call[Silence](ctx, c, http.MethodPut, "/v1/silences/"+url.PathEscape(id), r)
}
