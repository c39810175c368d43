package incident

import (
	"cmp"
	"time"

	"github.com/binnacle-project/binnacle"
)

const (
	// tick is the time between two verdicts.
	tick = 2 * time.Second
	// exportInterval is how often nodes report by default.
	exportInterval = 10 * time.Second
	// reportDelay is how long before a tick the requests may lie that it sees first.
	reportDelay = exportInterval + tick
	day         = 24 * time.Hour
	// blockLength is the time within which requests are not taken to be independent.
	blockLength = 30 * time.Second
)

// A subject selects the requests of a group that match all its other fields. Those of a backend are
// the requests to the endpoints that call it.
type subject struct {
	Group    binnacle.Group     `json:"group,omitempty"`
	Method   string             `json:"method,omitempty"`
	Route    string             `json:"route,omitempty"`
	Node     binnacle.NodeID    `json:"node,omitempty"`
	Backend  binnacle.BackendID `json:"backend,omitempty"`
	Revision binnacle.Revision  `json:"revision,omitempty"`
	// Consumer is a keyed digest, so that files and events hold no name.
	Consumer string `json:"consumer,omitempty"`
}

func (s subject) isEndpoint() bool { return s.Route != "" }
func (s subject) isGroup() bool    { return s == subject{Group: s.Group} }

// and returns the subject of the requests that both select. s takes precedence.
func (s subject) and(o subject) subject {
	return subject{
		s.Group, cmp.Or(s.Method, o.Method), cmp.Or(s.Route, o.Route), cmp.Or(s.Node, o.Node),
		cmp.Or(s.Backend, o.Backend), cmp.Or(s.Revision, o.Revision), cmp.Or(s.Consumer, o.Consumer),
	}
}

func (s subject) compare(o subject) int {
	return cmp.Or(cmp.Compare(s.Group, o.Group), cmp.Compare(s.Route, o.Route), cmp.Compare(s.Method, o.Method), cmp.Compare(s.Node, o.Node),
		cmp.Compare(s.Backend, o.Backend), cmp.Compare(s.Revision, o.Revision), cmp.Compare(s.Consumer, o.Consumer))
}

// A profile is what is usual for a group, or for one of its endpoints, nodes, backends, revisions or
// consumers. Its exported fields outlive a restart.
type profile struct {
	Subject subject
	// Seen has all requests. A tracker begins with it.
	Seen     moments
	Trackers []*tracker
	Volume   volume
	Latency  *latency // of an endpoint
	// First and Last are the times of the first and the latest request, and Admitted that of the latest that got in.
	First, Last, Admitted time.Time
	// Changed is the onset of the last loss that was accepted. The days before it do not show what is usual.
	Changed time.Time
	// Served is the end of the latest report in which an endpoint has served a request.
	Served time.Time

	servedSince time.Time // the start of that report
	streak      streak

	earlier hourRate
	name    string      // of a consumer
	route   *routeCalls // of an endpoint

	step       flow      // since the last tick
	dry        float64   // seconds since it last admitted a request
	seconds    float64   // that a node's reports cover since then
	block      float64   // requests since blockStart
	blockStart time.Time // zero before the first block
	displaced  ratio     // its recent requests, and the rejections among them that a cause owns
	flooded    time.Time // when a consumer last used up a shared limit
	harmed     time.Time // when a cause last owned one of its requests
}

// maxTrackers bounds the symptoms that are tested at one subject.
const maxTrackers = 64

// tracker returns the tracker of a symptom, or nil.
func (p *profile) tracker(s *symptom) *tracker {
	for _, t := range p.Trackers {
		if t.symptom == s {
			return t
		}
	}
	return nil
}

// newTracker returns the tracker of a symptom that has not occurred yet.
func (p *profile) newTracker(s *symptom) *tracker {
	return &tracker{Symptom: *s, Usual: p.Seen, symptom: s}
}

// usual returns what is known of a symptom here.
func (p *profile) usual(s *symptom) *tracker {
	if t := p.tracker(s); t != nil {
		return t
	}
	return p.newTracker(s)
}

// failedCalls returns the tracker with most of a backend's usual calls that fail as those of a symptom
// do, or nil. Such a call fails one request, and leaves another incomplete.
func (p *profile) failedCalls(s *symptom) (most *tracker) {
	for _, t := range p.Trackers {
		if t.Symptom.sameCall(s) && (most == nil || t.Usual.Single.Harmed > most.Usual.Single.Harmed) {
			most = t
		}
	}
	return most
}

// excuses reports whether strangers cause a symptom here at present.
func (p *profile) excuses(s *symptom) bool {
	if p == nil || s == nil || !s.Class.mayBeStrangers() {
		return false
	}
	t := p.tracker(s)
	return t != nil && t.excused > 0
}

// suspects reports whether a symptom here looks like the work of strangers so far: they are known to
// be here, or it has come on top of the usual requests.
func (p *profile) suspects(s *symptom) bool {
	const (
		// The requests must exceed the usual ones by more than their rate varies.
		onTopFactor   = 1.5
		onTopRequests = 10
	)

	if p == nil || !s.Class.mayBeStrangers() {
		return false
	}
	t := p.tracker(s)
	if t == nil || t.excursion == nil {
		return p.excuses(s)
	}
	c := t.excursion.highest()
	return c.Requests > onTopFactor*(c.rate+c.rejected)*c.whole.seconds+onTopRequests && p.Volume.displaced(c) < 2 && !p.isShutOut(t, c)
}

// count adds requests with a symptom to this step.
func (p *profile) count(r *row, g *profile) {
	// The votes are bounded, so that another endpoint can soon take the lead.
	const maxVotes = 20

	t := p.tracker(r.symptom)
	if t == nil {
		if len(p.Trackers) >= maxTrackers {
			return
		}
		t = p.newTracker(r.symptom)
		p.Trackers = append(p.Trackers, t)
	}
	t.step += r.n
	if t.like == nil && (p.Subject.Node != "" || p.Subject.Consumer != "") {
		t.like = g.tracker(r.symptom)
	} else if t.like == nil && p.Subject.isEndpoint() && r.backend != nil {
		t.like = r.backend.tracker(r.symptom)
	}
	if t.excursion == nil && t.step == r.n {
		t.votes = 0
	}
	if r.endpoint == t.lead {
		t.votes = min(t.votes+r.n, maxVotes)
	} else {
		t.spread = t.spread + min(r.n, t.votes+1)
		t.votes -= r.n
		if t.votes < 0 {
			t.lead, t.votes = r.endpoint, -t.votes
		}
	}
	if r.consumer != nil {
		t.known += r.n
	}
}
