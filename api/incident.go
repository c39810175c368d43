package api

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
)

// IncidentKind says what an incident is about.
type IncidentKind string

// The kinds of incidents. The first three are found in the traffic.
const (
	// IncidentFailing means that unusually many requests are not served in full.
	IncidentFailing IncidentKind = "failing"
	// IncidentSlow means that requests take much longer than usual.
	IncidentSlow IncidentKind = "slow"
	// IncidentNoTraffic means that requests have stopped arriving, or that gateways have stopped reporting them.
	IncidentNoTraffic IncidentKind = "no_traffic"
	// IncidentBurn means that an error budget burns fast, and no other incident explains that.
	IncidentBurn IncidentKind = "burn"
	// IncidentAlert is an alert that fired.
	IncidentAlert IncidentKind = "alert"
	// IncidentOther is any other line of the summary, such as a node that is down.
	IncidentOther IncidentKind = "other"
)

// Incident is one problem, now or in the past. If it has several episodes, its title and its cause are those of
// the worst that lasts, or of the worst of all after its end. Its summary begins with that one.
type Incident struct {
	// ID is the same on all managers, and stays when the incident is reopened. It is empty until
	// the leader has stored the incident.
	ID string `json:"id,omitempty"`
	// Title says in a few words what is wrong and where.
	Title string `json:"title,omitempty"`
	// Key is the key of its Trouble. A later incident may have the same key.
	Key      string       `json:"key"`
	Kind     IncidentKind `json:"kind"`
	Severity Severity     `json:"severity"`
	// Summary is a sentence that says what is wrong, since when and why.
	Summary []Phrase `json:"summary"`
	// Change is a sentence that names the change just before the incident, or says that
	// there was none. It begins with a space. Only incidents of the traffic have one.
	Change []Phrase `json:"change,omitempty"`
	// Since is the start, and Until the end. Until is zero while the incident lasts.
	Since time.Time `json:"since"`
	Until time.Time `json:"until,omitzero"`

	// Cause is the part of Summary that says why, and Reason is the value of
	// binnacle.reason behind it. Reason is empty if the gateways do not report one.
	Cause  string `json:"cause,omitempty"`
	Reason string `json:"reason,omitempty"`
	// TracedCause is the text of the reason that Cause has from spans, if the counts of the gateways lack it.
	TracedCause string `json:"traced_cause,omitempty"`
	// Origins says where the traces of the affected requests lead, if backends send spans. Summary tells it too.
	Origins []IncidentOrigin `json:"origins,omitempty"`
	// Requests counts the requests that were affected. For IncidentNoTraffic it
	// estimates those that did not arrive.
	Requests uint64 `json:"requests,omitempty"`
	// Counts has those requests by what has happened to them.
	Counts HarmCounts `json:"counts,omitempty"`
	// Estimated says that Requests is an estimate, because the count has the affected requests among usual ones.
	Estimated bool `json:"estimated,omitempty"`
	// AtLeast says that the counts lack requests, because a gateway's last export was lost.
	AtLeast bool `json:"at_least,omitempty"`
	// ReportedUsers counts the users that the traced requests name, if gateways report them. More can be affected.
	ReportedUsers int `json:"reported_users,omitempty"`
	// UserLinks are the paths on the page that list those users, without a range. The users of slow
	// requests have a path of their own, which comes last.
	UserLinks []string `json:"user_links,omitempty"`
	// ConsumerCount counts the known consumers that were harmed, and Consumers lists up to five
	// of them, the worst hit first. Readers without the right to see consumers do not get that list.
	ConsumerCount int                `json:"consumer_count,omitempty"`
	Consumers     []IncidentConsumer `json:"consumers,omitempty"`
	// CausedBy is the consumer whose flood has used up a shared limit. It is shown as Consumers is.
	CausedBy string `json:"caused_by,omitempty"`
	// Episodes tells an incident of the traffic in order.
	Episodes []IncidentEpisode `json:"episodes,omitempty"`
	// UsualSince is set if it has ended because its level became usual, and not by a recovery.
	UsualSince time.Time `json:"usual_since,omitzero"`
	// Declared says who has declared its level usual, while it lasted or afterwards.
	Declared *IncidentDeclaration `json:"declared,omitempty"`
	// Ending is a sentence that says why it has ended, if nothing shows a recovery.
	Ending string `json:"ending,omitempty"`
	// Returns counts how often the cause came back within ten minutes of its end.
	Returns int `json:"returns,omitempty"`
	// AllClear is when a chat was last due to hear that it is over, or only a warning. Relapsed is when it was
	// last found to be critical after that. Each ends an acknowledgement.
	AllClear time.Time `json:"all_clear,omitzero"`
	Relapsed time.Time `json:"relapsed,omitzero"`
	// CriticalBecause names the objective whose burn has made it critical while it lasts. Summary tells it too.
	CriticalBecause string `json:"critical_because,omitempty"`
	// Marked is set if a mark has set its severity. Summary tells it too.
	Marked MarkEffect `json:"marked,omitzero"`
	// Acknowledged is set while an acknowledgement holds. SilencedBy has the ids of the silences that match it now.
	Acknowledged *Acknowledgement `json:"acknowledged,omitempty"`
	SilencedBy   []string         `json:"silenced_by,omitempty"`

	// Groups and Backends list what is affected or to blame.
	Groups   []binnacle.Group     `json:"groups,omitempty"`
	Backends []binnacle.BackendID `json:"backends,omitempty"`
	// BackendNames has the names of the services at Backends, if each has one.
	BackendNames []string `json:"backend_names,omitempty"`
	// BackendAddress is the host and the port that spans blame, if a stock KrakenD counts several ports as its one backend.
	BackendAddress binnacle.BackendID `json:"backend_address,omitempty"`
	// Nodes is set if only some nodes of the group are affected.
	Nodes []binnacle.NodeID `json:"nodes,omitempty"`
	// Revision is set if only the requests of one revision are affected.
	Revision binnacle.Revision `json:"revision,omitempty"`
	// UserAgent is a product in the User-Agent header, such as Shop/5.2, if the affected requests
	// share it and the others do not.
	UserAgent string `json:"user_agent,omitempty"`
	// Program is what they share as a value of RequestQuery.Program. It is UserAgent, unless only a platform tells
	// them from the others, as in "Shop (Android)". UserAgent is then empty.
	Program string `json:"program,omitempty"`
	// Endpoints lists up to 20 of EndpointCount affected endpoints, the worst first.
	Endpoints     []IncidentEndpoint `json:"endpoints,omitempty"`
	EndpointCount int                `json:"endpoint_count,omitempty"`
	// Rollout is the id of the rollout that Change names.
	Rollout string `json:"rollout,omitempty"`
	// BackendDeploy is the id of the deploy of a backend that Change ends with. It coincides in time, and need not be the cause.
	BackendDeploy uint64 `json:"backend_deploy,omitempty"`
	// Objectives lists those whose budgets it has burned fast.
	Objectives []ObjectiveID `json:"objectives,omitempty"`
	// Alert is the name of the rule, for IncidentAlert.
	Alert string `json:"alert,omitempty"`

	// Link is the path of the view on the page that shows most about it. Examples is the
	// path of the search for requests with its cause, if there can be any. Card links to all affected ones.
	Link     string `json:"link,omitempty"`
	Examples string `json:"examples,omitempty"`
	// DisplayNames has what people call each of Groups, such as "shop (staging)". It is set in responses, and is not stored.
	DisplayNames []string `json:"display_names,omitempty"`
	// Card is what every view shows beside Title. It is set in responses, and is not stored.
	Card IncidentCard `json:"card,omitzero"`
	// Brief is what its messages say. It is set in responses, and is not stored.
	Brief Brief `json:"brief,omitzero"`
}

// IncidentDeclaration says that somebody has declared the level of an incident usual.
type IncidentDeclaration struct {
	By string    `json:"by"`
	At time.Time `json:"at"`
}

// IncidentEpisode is a part of an incident with one cause and one extent. Episodes can overlap.
// Its fields mean what those of Incident do.
type IncidentEpisode struct {
	Kind     IncidentKind `json:"kind"`
	Severity Severity     `json:"severity"`
	Summary  []Phrase     `json:"summary"`
	Change   []Phrase     `json:"change,omitempty"`
	Since    time.Time    `json:"since"`
	Until    time.Time    `json:"until,omitzero"`
	Cause    string       `json:"cause,omitempty"`
	Reason   string       `json:"reason,omitempty"`
	Rollout  string       `json:"rollout,omitempty"`
	Ending   string       `json:"ending,omitempty"`
	Marked   MarkEffect   `json:"marked,omitzero"`

	// Groups is set only if the gateways of several groups have fallen silent together. Each group then has an episode.
	Groups []binnacle.Group `json:"groups,omitempty"`

	Origins []IncidentOrigin `json:"origins,omitempty"`
	// Backends has those that are to blame.
	Backends      []binnacle.BackendID `json:"backends,omitempty"`
	Endpoints     []IncidentEndpoint   `json:"endpoints,omitempty"`
	EndpointCount int                  `json:"endpoint_count,omitempty"`
	Counts        HarmCounts           `json:"counts,omitempty"`
	// BackendAddress is the port of its one backend that spans blame, with the host.
	BackendAddress binnacle.BackendID `json:"backend_address,omitempty"`
	// Failed counts the requests that were not served in full, and Slow those that were served late.
	// Missing estimates those that did not arrive.
	Failed  uint64 `json:"failed"`
	Slow    uint64 `json:"slow"`
	Missing uint64 `json:"missing,omitempty"`
	// Certainty is set unless its counts are exact.
	Certainty Certainty `json:"certainty,omitempty"`
	// Harm has Counts with their doubts and links.
	Harm []HarmCount `json:"harm,omitempty"`
	// Announced is when it was found to be another cause or much wider harm. That ends an
	// acknowledgement, and receivers are told. It is zero for the first episode, and for one that repeats another.
	Announced time.Time `json:"announced,omitzero"`
	// Joined is when its cause was found, if the incident has several causes that began together. Key is then the one
	// that a further cause would have as an incident of its own. It is empty for the first.
	Joined time.Time `json:"joined,omitzero"`
	Key    string    `json:"key,omitempty"`
	// Returns counts how often it came back, and Paused is the time between those.
	Returns int     `json:"returns,omitempty"`
	Paused  float64 `json:"paused_seconds,omitempty"`
	// Relapsed is when one of several causes was last found again after its own all-clear.
	Relapsed time.Time `json:"relapsed,omitzero"`
	// Title is set for the one episode that an incident with several has its sentence from.
	Title string `json:"title,omitempty"`

	BackendDeploy uint64 `json:"backend_deploy,omitempty"`
	Brief         Brief  `json:"brief,omitzero"`
}

// Sentence writes Summary and Change as one text; moment writes times.
func (e IncidentEpisode) Sentence(moment func(time.Time) string) string {
	return (&Incident{Summary: e.Summary, Change: e.Change}).Sentence(moment)
}

// News returns the episode that was announced last, or zero.
func (i *Incident) News() (last IncidentEpisode) {
	for _, e := range i.Episodes {
		if e.Announced.After(last.Announced) {
			last = e
		}
	}
	return last
}

// InHarm returns for how long it has lasted up to its end or a time, without its pauses.
func (i *Incident) InHarm(now time.Time) time.Duration {
	return cmp.Or(i.Until, now).Sub(i.Since) - time.Duration(i.Card.Paused*float64(time.Second))
}

// InHarm is that of Incident.
func (e IncidentEpisode) InHarm(now time.Time) time.Duration {
	return (&Incident{Since: e.Since, Until: e.Until, Card: IncidentCard{Paused: e.Paused}}).InHarm(now)
}

// IncidentConsumer is a consumer that an incident has harmed.
type IncidentConsumer struct {
	Name     string `json:"name"`
	Requests uint64 `json:"requests"`
	// Estimated says that Requests may follow from the consumer's usual rate, because requests that
	// are missing or have an unknown credential carry no name.
	Estimated bool `json:"estimated,omitempty"`
}

// IncidentEndpoint names an endpoint.
type IncidentEndpoint struct {
	Group  binnacle.Group `json:"group"`
	Method string         `json:"method"`
	Route  string         `json:"route"`
}

// Sentence writes Summary and Change as one text; moment writes times.
func (i *Incident) Sentence(moment func(time.Time) string) string {
	return (&Health{Summary: slices.Concat(i.Summary, i.Change)}).Sentence(moment)
}

// WhyCritical returns the sentence of Summary that tells CriticalBecause, or "".
func (i *Incident) WhyCritical() string {
	if i.CriticalBecause == "" {
		return ""
	}
	return "Critical, because " + i.CriticalBecause + "."
}

// Incidents calls GET /v1/incidents. It lists the incidents that overlap the time range,
// the latest first. A zero time leaves that end of the range open.
func (c *Client) Incidents(ctx context.Context, since, until time.Time) ([]Incident, error) {
	q := url.Values{}
	for name, t := range map[string]time.Time{"since": since, "until": until} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339))
		}
	}
	list, err := call[List[Incident]](ctx, c, http.MethodGet, "/v1/incidents?"+q.Encode(), nil)
	return list.Items, err
}
