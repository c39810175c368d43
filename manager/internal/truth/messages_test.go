package truth

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// TestMessagesAreTrue plays scenes to small teams, and compares each message with the log of their world.
func TestMessagesAreTrue(t *testing.T) {
	if testing.Short() { // The race detector is slow, so it gets one outage.
		playTeams(t, 1, 1)
		return
	}
	playTeams(t, *firstSeed, *seedCount)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		t.Run(fmt.Sprint("marks of seed ", seed), func(t *testing.T) { playMarked(t, seed) })
	}
}

func playTeams(t *testing.T, first, count uint64) {
	var told repeats
	t.Cleanup(func() { told.check(t) })
	for seed := first; seed < first+count; seed++ {
		switch runOf(seed) {
		case runOfSeveralFaults:
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { playSeveral(t, seed) })
			continue
		case runOfRelatedFaults:
			setup, s := drawRelated(seed)
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { playRelated(t, seed, setup, s) })
			continue
		}
		setup, s := drawTeam(seed)
		setup = drawOnCall(seed, setup, s)
		setup.deploySeed = seed + 1
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			readChat(t, seed, setup, s, func(r *reading) {
				r.checkAll()
				r.checkReport()
				r.accountOf(severalFaults{}, "").checkNoFailureIsUntold()
				told.count(r)
			})
		})
	}
}

func playSeveral(t *testing.T, seed uint64) {
	setup, s := drawSeveral(seed)
	setup.deploySeed = seed + 1
	readChat(t, seed, setup, s, func(r *reading) { r.checkAccounts(s) })
}

func playTeam(t *testing.T, seed uint64, setup teamSetup, s scene) {
	readChat(t, seed, setup, s, (*reading).checkAll)
}

// readChat plays a scene, and checks what the chat has got.
func readChat(t *testing.T, seed uint64, setup teamSetup, s scene, check func(*reading)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(10 * time.Hour)
		w := &team{teamSetup: setup, t: t, rng: rand.New(rand.NewPCG(seed, 2)), manager: newManager(t, false)}
		w.manager.addPagerDuty()
		s.addTo(w)
		w.run()
		r := &reading{team: w, harms: w.harms(), lines: w.manager.inboxes.read(chatHost)}
		r.checkForm()
		r.checkBackendDeploys()
		check(r)
		for _, fault := range r.faults {
			t.Error(fault)
		}
		if t.Failed() || testing.Verbose() {
			r.print()
			t.Logf("to keep this scene, give it a name among the regressions: %d, %s, %s", seed, literalOf(setup), literalOf(s))
		}
	})
}

// A reading compares a chat with what has happened.
type reading struct {
	*team
	harms []harm
	lines []line
	// faults has what the checks have found.
	faults []string
}

func (r *reading) fail(format string, args ...any) {
	r.faults = append(r.faults, fmt.Sprintf(format, args...))
}

// checkForm wants a title that a lock screen shows, a time, and nothing that only the authors of the manager know.
func (r *reading) checkForm() {
	// A title should have about 90 characters. That of a closing without a recovery quotes another one.
	const longestTitle = 130

	for _, l := range r.lines {
		sentences := strings.Split(l.text, ". ")
		slices.Sort(sentences)
		switch {
		case l.flaw != "":
			r.untrue(l, "%s", l.flaw)
		case len([]rune(l.state+l.title)) > longestTitle && l.state != "CLOSED" && l.topic() != ofDisk:
			r.untrue(l, "has a title of over %d characters", longestTitle)
		case l.times == "":
			r.untrue(l, "has no time")
		case l.has("--"), l.has("episode"), l.has("client error"):
			r.untrue(l, "has a flag or a word that is not of the trade")
		case len(slices.Compact(sentences)) < len(sentences):
			r.untrue(l, "repeats itself")
		}
	}
}

func (r *reading) print() {
	var all []string
	for _, h := range r.harms {
		all = append(all, fmt.Sprintf("%s in %v: %s, critical at %s", h.topic, h.period, h.describe(), h.critical.UTC().Format(time.TimeOnly)))
	}
	if r.restart != 0 {
		all = append(all, fmt.Sprint("the manager was away in ", r.away()))
	}
	all = append(all, r.printIncidents()...)
	for _, l := range r.lines {
		all = append(all, l.String())
	}
	for _, l := range r.manager.inboxes.read(pagerHost) {
		all = append(all, fmt.Sprintf("%s PagerDuty %s %s", l.at.UTC().Format(time.TimeOnly), l.state, l.key))
	}
	r.t.Log("\n" + strings.Join(all, "\n"))
}

func (r *reading) untrue(l line, format string, args ...any) {
	r.fail("the %s of %s %s", l.state, l.at.UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (w *team) away() period {
	stopped := w.begin.Add(w.restart)
	return period{stopped, stopped.Add(w.downtime)}
}

// A conversation is the lines of one topic since its last end.
type conversation struct {
	first    line
	critical time.Time // of its first critical line, or zero
}

func (r *reading) checkAll() {
	open := map[topic]*conversation{}
	ended := map[topic]time.Time{}
	wasCritical := map[topic]bool{}
	for i, l := range r.lines {
		topic := l.topic()
		if i > 0 && r.lines[i-1].message == l.message && r.lines[i-1].isEnd() && !l.isEnd() {
			r.untrue(l, "stands below an end")
		}
		c := open[topic]
		if c == nil {
			c = &conversation{first: l}
			open[topic] = c
		}
		switch topic {
		case ofUsual4xx:
			r.checkUsual4xx(l, c)
		case ofAbsence:
			r.checkAbsence(l)
		default:
			r.checkLine(l, c, r.known(topic, ended[topic], l.at))
		}
		if l.state == "CRITICAL" || (l.state == "RETURNED" && wasCritical[topic]) {
			c.critical = l.at
			wasCritical[topic] = true
		}
		if l.isEnd() {
			delete(open, topic)
			ended[topic] = l.at
		}
	}
	for topic, c := range open {
		if topic != ofUsual4xx && topic != ofAbsence {
			r.untrue(c.first, "has no end")
		}
	}
	for _, h := range r.harms {
		r.checkIsTold(h)
	}
	r.checkPages()
	r.checkSilence()
	// In thinner traffic, the share can stay below the rule's threshold by chance.
	if r.usual == turnedInto500 && r.rate >= 3 && open[ofUsual4xx] == nil {
		r.fail("nobody is warned that usual 404s become 500")
	}
}

// known returns the harms of a topic that began before now. The last one must be news since the previous end.
func (r *reading) known(t topic, previousEnd, now time.Time) []harm {
	found := slices.DeleteFunc(slices.Clone(r.harms), func(h harm) bool { return h.topic != t || h.since.After(now) })
	if len(found) > 0 && found[len(found)-1].until.Before(previousEnd.Add(-r.period)) {
		return nil
	}
	return found
}

func (r *reading) checkLine(l line, c *conversation, harms []harm) {
	if len(harms) == 0 {
		r.untrue(l, "tells of no harm that is new")
		return
	}
	last := harms[len(harms)-1]
	isNews := l.has("new problem:") || l.has("escalated:")
	switch {
	case l.isEnd():
		r.checkEnd(l, harms)
	case l != c.first && !isNews, l.has("escalated:") && !c.critical.IsZero():
		r.untrue(l, "repeats what was told")
	case l.state == "CRITICAL" && !c.critical.IsZero() && l.at.Sub(last.until) > r.reportingDelay():
		r.untrue(l, "is about harm that is over, and that was told")
	case l.state == "CRITICAL" && last.topic == ofCrashLoop && last.critical.IsZero():
		r.untrue(l, "is about processes that live for minutes")
	}
	if last.topic == ofDisk {
		return
	}
	if l.has("may be inexact") && !r.hasLostExports(l, harms[0]) {
		r.untrue(l, "doubts its figures, although no export was lost or late")
	}
	if l.has("may not have seen all restarts") && r.hasLostExports(l, harms[0]) { // It has no start to compare.
		return
	}
	r.checkTimes(l, harms)
	if last.topic == ofRequests {
		r.checkWords(l, last)
	}
}

// hasLostExports reports whether the manager was away between the export before a harm and a line about it.
func (r *reading) hasLostExports(l line, h harm) bool {
	earliest := h.since.Add(-2 * r.period)
	if h.topic == ofCrashLoop { // The manager must have seen the whole life before the first restart.
		earliest = h.since.Add(-10 * minute)
	}
	away := r.away()
	return r.restart != 0 && away.since.Before(l.at) && away.until.After(earliest)
}

// checkEnd wants RESOLVED only after a recovery. What a gateway has not exported yet cannot be known.
func (r *reading) checkEnd(l line, harms []harm) {
	for _, h := range harms {
		if h.since.Before(l.at.Add(-2*r.period)) && h.until.After(l.at) {
			r.untrue(l, "comes during %s in %v", h.topic, h.period)
		}
		if h.topic != ofRequests || l.state == "CLOSED" || h.until.After(l.at) {
			continue
		}
		isServedAgain := slices.ContainsFunc(r.visits, func(v visit) bool {
			return v.to.backend == h.visits[0].to.backend && v.response == served && v.at.After(h.until) && v.at.Before(l.at)
		})
		if !isServedAgain {
			r.untrue(l, "comes although no request has been served since")
		}
	}
}

// slack returns how much earlier and later than a harm's first or last sign its time may be told. An export has
// no times of single requests, and a lost one makes the next longer.
func (r *reading) slack(h harm) time.Duration {
	slack := r.period + step
	if r.restart != 0 {
		slack += r.period + r.downtime
	}
	if len(h.visits) > 0 && h.looksUsualAtFirst() {
		slack += 4 * h.until.Sub(h.since) / time.Duration(len(h.visits))
	}
	if h.topic != ofRequests { // A process shows only by its exports.
		slack += r.period
	}
	return slack
}

func (r *reading) checkTimes(l line, harms []harm) {
	last := harms[len(harms)-1]
	if l.isEnd() && last.until.After(l.at.Add(-r.reportingDelay())) && len(harms) > 1 { // That one is not known yet.
		harms = harms[:len(harms)-1]
		last = harms[len(harms)-1]
	}
	slack := r.slack(last)
	isWithin := func(claimed string, actual time.Time) bool {
		minute := l.minute(claimed)
		return actual.After(minute.Add(-slack)) && actual.Before(minute.Add(time.Minute+slack))
	}
	times := claimedTimes.FindAllStringSubmatch(l.times+" "+l.note, -1)
	if times == nil { // checkForm reports that.
		return
	}
	// A message about several stretches has to say so.
	m, first := times[0], last
	beginsWithFirst := func(m []string) bool { return isWithin(m[1], harms[0].since) }
	if (len(times) > 1 && slices.ContainsFunc(times, beginsWithFirst)) || l.has("came and went") {
		first = harms[0]
	}
	if !slices.ContainsFunc(times, func(m []string) bool { return isWithin(m[1], first.since) }) {
		r.untrue(l, "has another start than %v", first.period)
	}
	if !l.isEnd() {
		return
	}
	if m[2] != "" && !slices.ContainsFunc(times, func(m []string) bool { return isWithin(m[2], last.until) }) {
		r.untrue(l, "has another end than %v", last.period)
	}
	lasted := claimedLength.FindStringSubmatch(l.title)
	if l.has("Still: ") { // The incident goes on, so it has no length yet.
		return
	}
	if lasted == nil {
		r.untrue(l, "has no length")
		return
	}
	length, err := time.ParseDuration(lasted[1])
	var inHarm, doubt time.Duration
	for _, h := range harms {
		if !h.since.Before(first.since) {
			inHarm, doubt = inHarm+h.until.Sub(h.since), doubt+2*slack
		}
	}
	if last.topic != ofRequests {
		inHarm, doubt = last.until.Sub(first.since), 2*slack
	}
	if err != nil || (length-inHarm).Abs() > doubt {
		r.untrue(l, "has another length than %v", inHarm)
	}
	if last.topic == ofRequests {
		r.checkCount(l, period{first.since, last.until}, last)
	}
}

// checkCount wants all harmed requests. Those that usually get the same response can be among them.
func (r *reading) checkCount(l line, p period, h harm) {
	m := claimedRequests.FindStringSubmatch(l.impact)
	if m == nil {
		r.untrue(l, "does not count the requests")
		return
	}
	got, _ := strconv.Atoi(m[1]) // The pattern has only digits.
	var least, most int
	for _, v := range r.visits {
		isNear := v.at.After(p.since.Add(-r.slack(h))) && v.at.Before(p.until.Add(r.slack(h)))
		if !isNear || v.to.backend != h.visits[0].to.backend || v.status != h.visits[0].status {
			continue
		}
		most++
		// As the manual says, a few rejections at an endpoint that the line does not name look like those of a bot.
		isUnnamedLockout := v.response == lockedOut && !l.has(v.to.String())
		if v.fault != nil && !isUnnamedLockout {
			least++
		}
	}
	if h.looksUsualAtFirst() {
		least -= 4 // as in slack
	}
	// Only denials are counted by their reason, which does not stand out in each export.
	if h.visits[0].status < http.StatusInternalServerError {
		least -= r.unnoticed(h)
	}
	if strings.HasPrefix(l.impact, "about") && h.visits[0].status >= http.StatusInternalServerError {
		r.untrue(l, "estimates failed requests that the store has")
	}
	if got < least || got > most {
		r.untrue(l, "counts %d requests; want %d to %d", got, least, most)
	}
}

// unnoticed returns the harmed requests that the manual lets a count lack: those of a first or last export in which
// they were too few to stand out.
func (r *reading) unnoticed(h harm) int {
	const fewShare, fewRequests = 0.1, 2

	perExport := float64(len(h.visits)) * r.period.Seconds() / max(h.until.Sub(h.since), r.period).Seconds()
	return max(fewRequests, int(fewShare*perExport))
}

// checkWords wants a line to say what clients got, where, and how many of them.
func (r *reading) checkWords(l line, h harm) {
	v := h.visits[0]
	verb := "failed"
	switch {
	case v.response == lockedOut:
		verb = "rejected"
	case v.status < http.StatusInternalServerError:
		verb = "refused"
	}
	for _, word := range []string{"failed", "rejected", "refused"} {
		if strings.Contains(l.impact, word) != (word == verb) {
			r.untrue(l, "does not say that clients got status %d", v.status)
		}
	}
	if !slices.ContainsFunc(h.visits, func(v visit) bool { return l.has(v.to.String()) }) {
		r.untrue(l, "names no harmed endpoint")
	}
	if l.has("only on") {
		r.untrue(l, "blames a replica, although all have had the fault")
	}
	r.checkUsual(l, h)
	for _, c := range sharesOf(l.title, l.impact) {
		r.checkShare(l, h, c)
	}
}

// checkUsual wants a usual share only where the clients' log has one.
func (r *reading) checkUsual(l line, h harm) {
	// The first export of some harm can be taken for the time before it.
	const strays = 2

	usually, _ := r.countNamed(l, h, period{h.since.Add(-minute - r.slack(h)), h.since.Add(-r.slack(h))})
	ever, _ := r.countNamed(l, h, period{r.visits[0].at, h.since.Add(-precision)})
	switch {
	case (l.has("usually none") || l.has("none just before")) && usually > strays && h.since.Equal(r.harms[0].since):
		r.untrue(l, "says that none usually fail; %.0f have in a minute before", usually)
	case l.has("usually about") && ever == 0:
		r.untrue(l, "has a usual share, although no request had that status before")
	}
}

// checkShare holds the share of a line against the requests to the endpoints that it names, from the first harmed one
// on. The line can have read them up to any time since its exports were due.
func (r *reading) checkShare(l line, h harm, c toldShare) {
	// A share is rounded to 5 %, and a few requests at its ends can be counted in or out.
	const roundingError, edgeRequests = 0.1, 2

	least, most := 1.0, 0.0
	for until := l.at.Add(-r.reportingDelay()); !until.After(l.at); until = until.Add(sec) {
		p := period{h.since.Add(-precision), timerange.Earlier(until, h.until)}
		harmed, all := r.countNamed(l, h, p)
		if harmed == 0 {
			continue
		}
		allowed := roundingError + edgeRequests/all
		most = max(most, harmed/all+allowed)
		if c.isLowerBound { // The exports at both ends also have the time around the harm.
			_, all = r.countNamed(l, h, period{p.since.Add(-r.period - step), p.until.Add(r.period + step)})
		}
		least = min(least, harmed/all-allowed)
	}
	if c.share < least || c.share > most {
		r.untrue(l, "has another share than %.0f to %.0f %%", 100*least, 100*most)
	}
}

// countNamed counts the requests of a period to the endpoints that a line names, and those with the status of a harm.
func (r *reading) countNamed(l line, h harm, p period) (harmed, all float64) {
	first, _ := slices.BinarySearchFunc(r.visits, p.since, func(v visit, t time.Time) int { return v.at.Compare(t) })
	isNamed := map[*endpoint]bool{}
	for _, e := range []*endpoint{products, getCart, postCart, checkout} {
		isNamed[e] = e.isNamedIn(l.title + " " + l.impact)
	}
	for _, v := range r.visits[first:] {
		if v.at.After(p.until) {
			break
		}
		if !isNamed[v.to] {
			continue
		}
		all++
		if v.status == h.visits[0].status {
			harmed++
		}
	}
	return harmed, all
}

func (r *reading) checkUsual4xx(l line, c *conversation) {
	if r.usual != turnedInto500 || l.state != "WARNING" || l != c.first || !l.has(products.String()) || !l.has(stockService) {
		r.untrue(l, "is not the one warning about the usual 404s of %v in %s", products, stockService)
	}
}

// checkAbsence wants requests to be missing only if clients have left, or gateways were down.
func (r *reading) checkAbsence(l line) {
	isDown := slices.ContainsFunc(r.harms, func(h harm) bool { return h.topic == ofSilence && h.since.Before(l.at) })
	switch {
	case isDown && l.has("kept reporting"):
		r.untrue(l, "says that gateways report which were down")
	case !isDown && r.leaves == 0:
		r.untrue(l, "tells of requests that have arrived")
	case !isDown && l.state == "RESOLVED":
		r.untrue(l, "comes although the clients have left for good")
	}
}

// checkIsTold wants the chat to know of critical harm in time. A manager that restarts begins anew.
func (r *reading) checkIsTold(h harm) {
	due := h.critical.Add(h.within)
	if r.silence != 0 { // checkSilence has the harm that ends near the silence's end.
		due = timerange.Later(due, r.begin.Add(r.silence+r.reportingDelay()))
		if due.After(h.until) {
			return
		}
	}
	if away := r.away(); r.restart != 0 && away.until.After(h.since.Add(-r.period)) && away.since.Before(due) {
		due = away.until.Add(due.Sub(h.since) + r.period + r.downtime)
		if due.After(h.until) {
			return
		}
	}
	var isOpen, wasCritical bool
	for _, l := range r.lines {
		if l.topic() != h.topic || l.at.After(due) || (l.isEnd() && l.at.After(h.until)) {
			continue
		}
		isOpen = !l.isEnd()
		wasCritical = wasCritical || l.state == "CRITICAL"
	}
	if !h.critical.IsZero() && !(isOpen && wasCritical) {
		r.fail("nobody knows by %s that %s in %v is critical", due.UTC().Format(time.TimeOnly), h.topic, h.period)
	}
	isTold := slices.ContainsFunc(r.lines, func(l line) bool { return l.topic() == h.topic })
	if h.topic == ofCrashLoop && r.restart == 0 && !isTold {
		r.fail("nobody hears of %s in %v", h.topic, h.period)
	}
}
