package membership

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/membership/gossip"
)

// In a manager group each node talks to one manager at a time. The managers exchange
// their contacts with nodes, so that each of them decides by the same signs of life.

const (
	// silentGrace is how long the nodes of a manager that went silent keep their state.
	// They need up to a minute to notice it and to move.
	silentGrace = 75 * time.Second
	// contactsPerPage bounds one answer to about a megabyte.
	contactsPerPage = 1000
	// maxReportText bounds each text of a report that is kept for other managers.
	maxReportText = 4096
)

// Report is a status with its position in its agent's sequence of reports.
type Report struct {
	Status api.Status `json:"status"`
	// Order is the header api.HeaderReport.
	Order string `json:"order,omitempty"`
}

// compare orders two reports, if one run of an agent numbered both.
func (r Report) compare(other *Report) (order int, ok bool) {
	if other == nil {
		return 0, false
	}
	run, n, _ := strings.Cut(r.Order, ".")
	otherRun, otherN, _ := strings.Cut(other.Order, ".")
	if run == "" || run != otherRun {
		return 0, false
	}
	return cmp.Or(cmp.Compare(len(n), len(otherN)), cmp.Compare(n, otherN)), true
}

// The most certificates of a report that are kept, and the most names of each.
const (
	maxReportCertificates = 32
	maxReportNames        = 5
)

// bounded returns a copy that is small whatever the node sent.
func (r Report) bounded() *Report {
	st := &r.Status
	st.Overridden = nil // no manager keeps it
	texts := []*string{&r.Order, &st.Process, &st.GossipKeyID, &st.RestartDone, &st.Commit, &st.Exemption, &st.ClusterKey, &st.Kept, &st.Unsaved, &st.UnlistedProxy}
	for _, e := range []**api.LedgerEntry{&st.Attempted, &st.Applied, &st.LastGood} {
		if *e != nil {
			*e = new(**e)
			texts = append(texts, &(*e).Error, &(*e).SHA256)
		}
	}
	if st.Credentials != nil {
		st.Credentials = new(*st.Credentials)
		texts = append(texts, &st.Credentials.Position.List, &st.Credentials.Unsupported, &st.Credentials.Unsaved)
	}
	st.Certificates = slices.Clone(st.Certificates[:min(len(st.Certificates), maxReportCertificates)])
	for i := range st.Certificates {
		c := &st.Certificates[i]
		c.Names = slices.Clone(c.Names[:min(len(c.Names), maxReportNames)])
		texts = append(texts, &c.Use, &c.File, &c.Issuer, &c.Serial, &c.Problem)
		for j := range c.Names {
			texts = append(texts, &c.Names[j])
		}
	}
	for _, text := range texts {
		if len(*text) > maxReportText {
			*text = strings.Clone((*text)[:maxReportText])
		}
	}
	return &r
}

// contact says where a node polled and reported last.
type contact struct {
	polledAt, reportedAt string // ids of managers; empty is this one
	polled, reported     time.Time
	report               *Report // never changed
	silent               bool    // polledAt does not answer
	sequence             uint64  // numbers this manager's latest direct contact
}

// Contact is one manager's first-hand information about a node.
type Contact struct {
	Node binnacle.NodeID `json:"node"`
	// Sequence rises with each contact that a running manager has.
	Sequence uint64     `json:"sequence"`
	Peer     netip.Addr `json:"peer,omitzero"`
	// Polled is when the last poll began. The others are as in Signs.
	Polled    Age    `json:"polled,omitempty"`
	LastPoll  Age    `json:"last_poll,omitempty"`
	Broken    Age    `json:"broken,omitempty"`
	Answered  Age    `json:"answered,omitempty"`
	Refused   Age    `json:"refused,omitempty"`
	Copied    Age    `json:"copied,omitempty"`
	CopyCause string `json:"copy_cause,omitempty"`
	// Report is nil if the newest one went to another manager.
	Report   *Report `json:"report,omitempty"`
	Reported Age     `json:"reported,omitempty"`
}

// Age says how long ago something happened; zero means never. Ages need no common
// clock.
type Age time.Duration

func ageOf(t, now time.Time) Age {
	if t.IsZero() {
		return 0
	}
	return Age(max(now.Sub(t), 1))
}

func (a Age) before(now time.Time) time.Time {
	if a <= 0 {
		return time.Time{}
	}
	return now.Add(-time.Duration(a))
}

// Contacts returns this manager's own contacts after a sequence number, oldest first,
// and whether there are more.
func (r *Registry) Contacts(after uint64) (page []Contact, more bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var news []*node
	for _, n := range r.nodes {
		if n.contact.sequence > after {
			news = append(news, n)
		}
	}
	slices.SortFunc(news, func(a, b *node) int { return cmp.Compare(a.contact.sequence, b.contact.sequence) })
	now := time.Now()
	for _, n := range news[:min(len(news), contactsPerPage)] {
		c, s := Contact{Node: n.rec.ID, Sequence: n.contact.sequence, Peer: n.peer}, &n.signs
		if n.contact.polledAt == "" {
			c.Polled, c.LastPoll, c.Broken = ageOf(n.contact.polled, now), ageOf(s.LastPoll, now), ageOf(s.PollBroken, now)
			c.Answered, c.Refused = ageOf(s.Answered, now), ageOf(s.Refused, now)
			c.Copied, c.CopyCause = ageOf(s.Copied, now), s.CopyCause
		}
		if n.contact.reportedAt == "" {
			c.Report, c.Reported = n.contact.report, ageOf(n.contact.reported, now)
		}
		page = append(page, c)
	}
	return page, len(news) > len(page)
}

// Merge applies a contact from another manager. asked is the time at which it was
// requested. It reports whether the contact's report is the newest of its node.
func (r *Registry) Merge(from string, c Contact, asked time.Time) (newest bool) {
	r.sign(c.Node, func(n *node) {
		have, s := &n.contact, &n.signs
		was := *s
		if newest = have.isOlder(from, c, asked); newest {
			have.report, have.reported, have.reportedAt = c.Report, c.Reported.before(asked), from
			n.peer = cmp.Or(c.Peer, n.peer)
			r.tracker.reportedLocked(n, c.Report.Status, have.reported)
		}
		// The clock of a poll is uncertain by the time that the answer took.
		if at := c.Polled.before(asked); c.Polled > 0 && (have.polledAt == from || at.Add(time.Since(asked)).After(have.polled)) {
			r.tracker.polledLocked(n, c.Peer, at)
			have.polledAt, have.silent = from, false
			s.LastPoll, s.PollBroken = c.LastPoll.before(asked), c.Broken.before(asked)
			s.Answered, s.Refused = c.Answered.before(asked), c.Refused.before(asked)
			if !n.isCopied(asked) {
				s.CopiedSince = c.Copied.before(asked)
			}
			s.Copied, s.CopyCause = c.Copied.before(asked), c.CopyCause
			for _, p := range n.polls {
				p.ask() // if the node is still here, its next poll says so
			}
		}
		s.LastPoll = timerange.Later(s.LastPoll, was.LastPoll)
		if !s.LastPoll.After(timerange.Later(was.LostBefore, was.DownBefore)) { // an old contact does not revive a node
			s.LostBefore, s.DownBefore = was.LostBefore, was.DownBefore
		}
	})
	return newest
}

// isOlder reports whether c brings a newer report.
func (have *contact) isOlder(from string, c Contact, asked time.Time) bool {
	if c.Report == nil {
		return false
	}
	if order, ok := c.Report.compare(have.report); ok {
		return order > 0
	}
	return have.reportedAt == from || c.Reported.before(asked).After(have.reported)
}

// ManagerSilent gives the nodes of an unresponsive manager time to fail over. Gossip
// may still find them dead.
func (r *Registry) ManagerSilent(id string) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nodes {
		if n.contact.polledAt != id || n.contact.silent {
			continue
		}
		n.contact.silent = true
		if isPresent(lifeOf(n.signs, now, r.o.Periods).State) {
			n.signs.Resumed = now.Add(silentGrace - r.o.Periods.PollWithin)
		}
	}
}

// Rejoined discards the verdicts that this manager reached while it was paused or cut
// off from its group. It may have mistaken its own absence for the nodes'.
func (r *Registry) Rejoined() {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range r.nodes {
		s := &n.signs
		if n.presentForLeader() {
			s.Resumed, s.PollBroken = timerange.Later(s.Resumed, now), time.Time{}
			if s.Gossip == gossip.Dead || s.Gossip == gossip.Suspect {
				s.Gossip = ""
			}
		}
	}
}

// NodesByManager counts the present nodes by the id of the manager that they poll.
// This manager's are under the empty id.
func (r *Registry) NodesByManager() map[string]int {
	now, counts := time.Now(), make(map[string]int)
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, n := range r.nodes {
		if n.rec.Revoked.IsZero() && !n.contact.polled.IsZero() && isPresent(lifeOf(n.signs, now, r.o.Periods).State) {
			counts[n.contact.polledAt]++
		}
	}
	return counts
}
