package detector

import (
	"cmp"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// An injury is a kind of harm, as far as paging tells them apart.
type injury string

const (
	failures  injury = "Failures"
	denials   injury = "Denials"
	redirects injury = "Redirects"
	absence   injury = "Missing requests"
	// nuisance never pages: slowness, and one consumer's mistakes or limit.
	nuisance injury = ""
)

// An extent measures harm.
type extent struct {
	// share is the harmed share of the requests at the harmed endpoints, beyond the usual one. For missing requests
	// it is their share of the group.
	share               float64
	requests, perSecond float64
	lasted              time.Duration
}

// pages lists the harm that is critical: what reaches all figures of a row. The manual has the same table.
var pages = []struct {
	injury
	extent
}{
	{failures, extent{share: 0.2, requests: 20}},
	{failures, extent{share: 0.1, requests: 20, lasted: 40 * time.Second}},
	{denials, extent{share: 0.5, requests: 20}},
	{denials, extent{share: 0.25, requests: 100, lasted: 40 * time.Second}},
	{redirects, extent{share: 0.8, requests: 100, perSecond: 1}},
	{absence, extent{share: 0.95, requests: 250, perSecond: 5}},
	{absence, extent{share: 0.95, requests: 1000}},
	{absence, extent{share: 0.95, requests: 250, lasted: 10 * time.Minute}},
	{absence, extent{share: 0.88, requests: 1000, perSecond: 5}}, // nine tenths, as exactly as a share is known
}

// beyond returns an extent with only the part of its share that is not usual.
func (e extent) beyond(usual float64) extent {
	e.share = (e.share - usual) / (1 - usual)
	return e
}

// soon adds the next requests to an outage. One that is about to be critical then begins so, and makes one message.
// All of them will be harmed, unlike those at the start of its first report.
func (e extent) soon() extent {
	if e.share >= outageShare {
		e.requests += harm.BlockLength.Seconds() * e.perSecond / min(e.share, 1)
	}
	return e
}

// later returns what harm will have reached after BlockLength. mayBeOutage says that its share is only that of the
// first report, which also has the time before it.
func (e extent) later(mayBeOutage bool) extent {
	if mayBeOutage && e.share > 0 {
		e.perSecond /= min(e.share, 1)
		e.share = 1
	}
	e.requests += harm.BlockLength.Seconds() * e.perSecond
	e.lasted += harm.BlockLength
	return e.soon()
}

// IsCritical applies the rows for failures or for denials to some requests that were harmed within a time.
func IsCritical(kind api.HarmKind, share, usual, requests float64, lasted time.Duration) bool {
	e := extent{share, requests, requests / max(lasted, harm.ExportInterval).Seconds(), lasted}
	if kind == api.HarmFailed {
		return failures.pages(e.beyond(usual).soon())
	}
	return denials.pages(e.soon())
}

func (i injury) pages(e extent) bool {
	for _, row := range pages {
		if row.injury == i && e.share >= row.share && e.requests >= row.requests && e.perSecond >= row.perSecond && e.lasted >= row.lasted {
			return true
		}
	}
	return false
}

func (c *cause) injury(g *group) injury {
	s := &c.Symptom
	// All requests of a group's only consumer are those of everybody, unless the status blames their content.
	ownMistake := s.MayBeMistake() && c.isOfOneConsumer() && c.Place.Revision == 0 && c.Place.Node == "" &&
		(c.Place.Consumer != "" || len(g.consumers) > 1 || s.Status == http.StatusConflict || s.Status == http.StatusUnprocessableEntity)
	switch {
	case s.Class == harm.Slow, c.isEarned(), ownMistake:
		return nuisance
	case s.Class == harm.Failed:
		return failures
	case s.Class == harm.Redirected:
		return redirects
	case s.Class == harm.Missing:
		return absence
	}
	return denials
}

func (c *cause) isOfOneConsumer() bool {
	for _, n := range c.consumers {
		if n >= harm.NearlyAll*c.harmed {
			return true
		}
	}
	return c.Place.Consumer != ""
}

// isHarmless reports whether a cause hits only those who have brought it about.
func (c *cause) isHarmless() bool {
	if c.flooder != nil {
		return c.harmed-c.consumers[c.flooder] < leastHarmed/2
	}
	return c.isEarned()
}

// isEarned reports whether the rejected clients are revoked, or one consumer over its limit. A stock gateway does not
// say whose limit a 429 is of.
func (c *cause) isEarned() bool {
	return c.Symptom.Reason == reason.TokenRevoked || (c.Symptom.IsEarned() && c.isOfOneConsumer())
}

// assess updates the share and the severity.
func (c *cause) assess(g *group) {
	c.Share = c.recent.Share()
	if c.least == 0 || c.served() < c.least {
		c.least = max(c.served(), harm.Tiny)
	}
	e := extent{c.Share * max(c.concentration(), c.onSomeNodes()), c.harmed, c.recent.Harmed / max(c.recentSeconds, 1), c.until.Sub(c.Onset) + harm.ExportInterval}
	if c.Symptom.Class == harm.Failed {
		e = e.beyond(c.Usual)
	}
	hasOneReport := c.last.Sub(c.firstEnd) < harm.ExportInterval
	c.isImminent = c.injury(g).pages(e.later(hasOneReport || e.share >= harm.Majority))
	e = e.soon()
	c.findFlooder()
	if c.subjects[c.flooder] != nil {
		c.flooder.flooded = c.until
		e.share = c.all.Minus(*c.subjects[c.flooder]).Share()
		e.requests = c.harmed - c.consumers[c.flooder]
	} else if !c.Symptom.OfCall() {
		e.requests = c.lostOf(g, e)
	}
	isShort := e.lasted <= harm.BlockLength+harm.Tick || c.all.Share()*max(1, c.onSomeNodes())*c.seconds < longClump.Seconds()
	c.mayBeClump = c.Share <= c.clumps && isShort
	c.Critical = c.Critical || (!c.mayBeClump && c.injury(g).pages(e))
}

// lostOf returns how many of the harmed requests clients have lost. Those that come on top of the usual
// ones take nothing away.
func (c *cause) lostOf(g *group, e extent) float64 {
	expected := c.before * c.seconds
	served := c.all.Requests - c.all.Harmed
	v := &cmp.Or(g.profiles[c.Place], g.profile).Volume
	switch missing := expected - served; {
	case expected == 0:
	case c.served() >= c.before*(1-c.Share/harm.ClearRatio):
		return 0
	case !c.mayBeStrangers():
	case c.all.Harmed > 2*missing && missing >= outageShare*expected: // beside strangers, only the missing requests are those of clients
		return missing
	case c.all.Harmed > 2*missing:
		return 0
	case e.share < harm.NearlyAll && len(c.consumers) == 0 && v.evidence(served, served, expected, c.seconds) < harm.AlarmEvidence: // a stranger may have come in a lull
		return 0
	}
	return e.requests
}

// findFlooder looks for the consumer that sends most requests to a shared limit, and far more than it used to.
func (c *cause) findFlooder() {
	if !c.Symptom.OfSharedLimit() || c.flooder != nil {
		return
	}
	for p := range c.consumers {
		r, v := c.subjects[p], &p.Volume
		if r == nil || r.Requests <= c.all.Requests/2 {
			continue
		}
		before := min(v.Day.perSecond(), max(0, v.Day.Count+v.block.Count-r.Requests)/max(v.Day.Seconds+v.block.Seconds-c.seconds, 1))
		if r.Requests >= 2*before*c.seconds || c.until.Sub(p.flooded) < time.Hour { // its last flood has raised its rate
			c.flooder = p
		}
	}
}

// assessSilence updates the severity of a silence.
func (c *cause) assessSilence(g *group) {
	e := extent{c.Share, c.harmed, c.Rate, c.until.Sub(c.Onset) + harm.ExportInterval}
	e.requests += c.earlier
	// After an hour, the rate before says little about this time of the day. A further loss is a cause of its own.
	isOutdated := c.absence.isRebased && e.lasted > time.Hour
	if c.isAbsence() && (c.isOfPart(g) || c.NeverBegan || isOutdated || !c.wasHabitual(g)) {
		return
	}
	c.Critical = c.Critical || c.injury(g).pages(e)
}

// wasHabitual reports whether the traffic that an absence lacks had flowed for an hour, or at this hour on earlier days.
// The end of a test has done neither.
func (c *cause) wasHabitual(g *group) bool {
	// Earlier days with less than this part of the rate have had only tests or probes.
	const leastEarlier = 0.1

	return g.Flowed >= time.Hour || g.Volume.usual >= leastEarlier*c.Rate
}

// noteFlow adds the time since the last request to that in which the traffic has flowed.
func (p *profile) noteFlow(now time.Time) {
	// Longer pauses do not count, and the traffic after an idle hour is new.
	const longestPause, newAfter = 2 * time.Minute, time.Hour

	pause := now.Sub(p.Last).Abs()
	p.Flowed += min(pause, longestPause)
	if pause > newAfter {
		p.Flowed = 1 // 0 is left to the files of earlier versions.
	}
}
