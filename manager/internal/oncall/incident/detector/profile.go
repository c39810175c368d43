package detector

import (
	"time"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// A profile is what is usual for a group, or for one of its endpoints, nodes, backends, revisions or
// consumers. Its exported fields outlive a restart.
type profile struct {
	Subject harm.Subject
	// Seen has all requests. A tracker begins with it.
	Seen     moments
	Trackers []*tracker
	Volume   volume
	Latency  *latency // of an endpoint
	// First and Last are the times of the first and the latest request, and Admitted that of the latest that got in.
	First, Last, Admitted time.Time
	// Flowed is for how long its traffic has flowed since its last idle hour.
	Flowed time.Duration
	// Changed is the onset of the last loss that was accepted. The days before it do not show what is usual.
	Changed time.Time
	// Served is the end of the latest report in which an endpoint has served a request.
	Served time.Time
	Streak streak

	earlier hourRate
	name    string      // of a consumer
	route   *routeCalls // of an endpoint

	step       flow       // since the last tick
	dry        float64    // seconds since it last admitted a request
	seconds    float64    // that a node's reports cover since then
	block      float64    // requests since blockStart
	blockStart time.Time  // zero before the first block
	displaced  harm.Ratio // its recent requests, and the rejections among them that a cause owns
	flooded    time.Time  // when a consumer last used up a shared limit
	harmed     time.Time  // when a cause last owned one of its requests
	// lost is the last silence of an endpoint, and unmatchedBefore the count of its group at its last request.
	lost            lostRequests
	unmatchedBefore float64
}

// maxTrackers bounds the symptoms that are tested at one subject.
const maxTrackers = 64

// tracker returns the tracker of a symptom, or nil.
func (p *profile) tracker(s *harm.Symptom) *tracker {
	for _, t := range p.Trackers {
		if t.symptom == s {
			return t
		}
	}
	return nil
}

// newTracker returns the tracker of a symptom that has not occurred yet.
func (p *profile) newTracker(s *harm.Symptom) *tracker {
	return &tracker{Symptom: *s, Usual: p.Seen, symptom: s}
}

// usual returns what is known of a symptom here.
func (p *profile) usual(s *harm.Symptom) *tracker {
	if t := p.tracker(s); t != nil {
		return t
	}
	return p.newTracker(s)
}

// failedCalls returns the tracker with most of a backend's usual calls that fail as those of a symptom
// do, or nil. Such a call fails one request, and leaves another incomplete.
func (p *profile) failedCalls(s *harm.Symptom) (most *tracker) {
	for _, t := range p.Trackers {
		if t.Symptom.SameCall(s) && (most == nil || t.Usual.Single.Harmed > most.Usual.Single.Harmed) {
			most = t
		}
	}
	return most
}

// excuses reports whether strangers cause a symptom here at present.
func (p *profile) excuses(s *harm.Symptom) bool {
	if p == nil || s == nil || !s.Class.MayBeStrangers() {
		return false
	}
	t := p.tracker(s)
	return t != nil && t.excused > 0
}

// suspects reports whether a symptom here looks like the work of strangers so far: they are known to
// be here, or it has come on top of the usual requests.
func (p *profile) suspects(s *harm.Symptom) bool {
	const (
		// The requests must exceed the usual ones by more than their rate varies.
		onTopFactor   = 1.5
		onTopRequests = 10
	)

	if p == nil || !s.Class.MayBeStrangers() {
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
	} else if t.like == nil && p.Subject.IsEndpoint() && r.backend != nil {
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
