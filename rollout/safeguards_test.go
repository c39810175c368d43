package rollout_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/telemetry/metrics"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// TestSafeguardsHoldInAnyOrder draws pushes, edits, drafts, refusals, rollbacks, reverts, restores and
// absences for a group that requires previews. It checks these rules:
//
//  1. Apart from ways back, no node gets harm unless the command that consented made that change or
//     named its revision. Nothing else is refused.
//  2. A rollback leads to the newest earlier revision that was served, and was not undone. A revert by
//     push undoes a revision as a rollback does.
//  3. The clients that a revert locks out again do not undo it.
func TestSafeguardsHoldInAnyOrder(t *testing.T) { playSafeguards(t, 0, quickSafeguardSeeds) }

// quickSafeguardSeeds are played in the quick suite. TestSafeguardsHoldInFurtherOrders goes on from there.
const quickSafeguardSeeds = 4

func playSafeguards(t *testing.T, first, end int) {
	const actions = 30
	for seed := first; seed < end; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			trafficTest(t, func(t *testing.T, traffic *metrics.Store) {
				w := newWorldWith(t, uint64(seed), traffic)
				for range actions {
					w.act()
				}
			})
		})
	}
}

// guardedEndpoints is the number of validators that a mistake can remove.
const guardedEndpoints = 4

// A guardedFile is a configuration. Its name has the rest of its description.
type guardedFile struct {
	change int
	// open has a bit for each endpoint without its validator.
	open uint
}

func (f guardedFile) bytes() []byte {
	var endpoints []string
	for i := range guardedEndpoints {
		extra := `"extra_config": {"auth/validator": {"alg": "RS256", "jwk_url": "https://keys.test"}},`
		if f.open&(1<<i) != 0 {
			extra = ""
		}
		endpoints = append(endpoints, fmt.Sprintf(`{"endpoint": "/e%d", %s "backend": [{"url_pattern": "/"}]}`, i, extra))
	}
	return fmt.Appendf(nil, `{"version": 3, "name": "%d %d", "host": ["http://a.test"], "endpoints": [%s]}`, f.change, f.open, strings.Join(endpoints, ","))
}

func parseGuardedFile(t *testing.T, config []byte) (f guardedFile) {
	var top struct{ Name string }
	if err := json.Unmarshal(config, &top); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Sscan(top.Name, &f.change, &f.open); err != nil {
		t.Fatal(err)
	}
	return f
}

// A servedOrder is an order to run a file that a node has carried out and proven.
type servedOrder struct {
	file  guardedFile
	since time.Time
	// proven is when the manager learned of it, and undone when it was rolled back.
	proven, undone time.Time
	// isLost and undoingIsLost say that a restore has removed those facts from the manager.
	isLost, undoingIsLost bool
	// wasLost says that the manager knows it only from a node, which does not say whether it was a rollback.
	wasLost bool
}

// noteKnown records that the manager knows of the order, which may be nil.
func (s *servedOrder) noteKnown() {
	if s != nil && s.isLost {
		s.isLost, s.wasLost, s.proven = false, true, time.Now()
	}
}

// A worldNode follows its plans, as an agent does.
type worldNode struct {
	id     binnacle.NodeID
	isAway bool
	// held is its last order. It returns that to a manager with another epoch.
	held  api.ServedRevision
	epoch uint64
	runs  *servedOrder
	// ran is the order for another file before that.
	ran *servedOrder
}

// A world is a manager, its nodes, and what has really happened to them.
type world struct {
	*bench
	t     *testing.T
	dice  *rand.Rand
	store *state.Store
	stop  func()
	// traffic outlasts the managers. It is nil in a world without clients.
	traffic *metrics.Store
	nodes   []*worldNode
	story   []string

	changes int
	// approved has the files that nodes may get.
	approved map[guardedFile]bool
	refused  []guardedFile
	served   []*servedOrder // by since

	backup     []byte
	backupTime time.Time
	isHeard    bool // a node has called since the last restore
}

func newWorld(t *testing.T, seed uint64) *world { return newWorldWith(t, seed, nil) }

func newWorldWith(t *testing.T, seed uint64, traffic *metrics.Store) *world {
	w := &world{t: t, dice: rand.New(rand.NewPCG(seed, 0)), store: statetest.Memory(t), traffic: traffic}
	w.approved = map[guardedFile]bool{{}: true}
	w.nodes = []*worldNode{{id: "n1"}, {id: "n2"}, {id: "n3"}}
	w.bench = open(t, w.store, nil, w.configure)
	w.stop = w.run(t)
	w.pass()
	w.rollOut(w.pushFile(guardedFile{}, true), false)
	w.pass()
	_, err := w.SetRequirement(t.Context(), def, rollout.Requirement{Preview: true})
	w.must(err)
	w.takeBackup()
	return w
}

func (w *world) configure(o *rollout.Options) {
	if w.traffic != nil {
		o.Telemetry = w.traffic
	}
}

func (w *world) tell(format string, args ...any) {
	w.story = append(w.story, fmt.Sprintf(format, args...))
}

func (w *world) fail(format string, args ...any) {
	w.t.Helper()
	w.t.Fatalf("%s, after:\n%s", fmt.Sprintf(format, args...), strings.Join(w.story, "\n"))
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.fail("%v", err)
	}
}

func (w *world) act() {
	actions := []func(){
		w.pushHarmless, w.pushHarmless, w.pushMistake, w.pushMistake, w.accept, w.edit, w.edit, w.pushAndAbort,
		w.rollBack, w.rollBack, w.rollBack, w.takeBackup, w.restore, w.moveNodes, w.moveNodes,
		w.storeDraft, w.storeDraft, w.storeDraft, w.edit, w.acceptDrafts, w.dropDraft, w.revert, w.leakAndRevert,
	}
	actions[w.dice.IntN(len(actions))]()
	w.pass()
}

// pass lets the nodes follow their plans until rollouts and restores have settled.
func (w *world) pass() {
	const longestWait = 65 * time.Second // for nodes that are away

	for range 2 {
		w.poll(true)
		testkit.Step(2 * time.Second)
	}
	for _, d := range []time.Duration{11 * time.Second, longestWait} {
		if len(w.Running()) > 0 || w.isDiverged() {
			testkit.Step(d)
			w.poll(true)
			testkit.Step(2 * time.Second)
		}
	}
}

// poll has each present node carry out its plan, and prove it if asked to.
func (w *world) poll(proves bool) {
	var alive []binnacle.NodeID
	for _, n := range w.nodes {
		if !n.isAway {
			alive = append(alive, n.id)
		}
	}
	w.fleet.set(def, alive...)
	for _, n := range w.nodes {
		if !n.isAway {
			w.follow(n, proves)
		}
	}
}

func (w *world) follow(n *worldNode, proves bool) {
	ctx := w.t.Context()
	w.isHeard = true
	if n.runs != nil && n.epoch != w.store.Epoch() {
		_, err := w.TakeBack(ctx, n.id, def, n.held, validKeys)
		w.must(err)
		n.runs.noteKnown()
		n.ran.noteKnown()
	}
	n.epoch = w.store.Epoch()
	st := api.Status{Serving: true, Previews: api.PreviewsSupported}
	if order := w.Plan(n.id, def).Revision; order != nil {
		file := w.fileOf(order.Number)
		if !w.approved[file] {
			w.fail("rule 1: %s gets %+v, which nobody has accepted", n.id, file)
		}
		st.Applied = &api.LedgerEntry{RevisionRef: order.RevisionRef, Time: time.Now()}
		st.Attempted = st.Applied
		if proves {
			st.LastGood = st.Applied
			if n.runs != nil && n.runs.file != file {
				n.ran = n.runs
				n.held.Former = &api.ServedRevision{PlanRevision: n.held.PlanRevision, Config: n.held.Config}
			}
			n.held.PlanRevision, n.held.Config = *order, file.bytes()
			n.runs = w.noteServed(file, order.Since)
		}
	}
	w.must(w.Report(ctx, n.id, def, st))
}

func (w *world) noteServed(file guardedFile, since time.Time) *servedOrder {
	i, isKnown := slices.BinarySearchFunc(w.served, since, func(s *servedOrder, t time.Time) int { return s.since.Compare(t) })
	if !isKnown {
		w.served = slices.Insert(w.served, i, &servedOrder{file: file, since: since, proven: time.Now()})
	}
	w.served[i].noteKnown()
	return w.served[i]
}

func (w *world) fileOf(n binnacle.Revision) guardedFile {
	_, config, err := w.Revision(w.t.Context(), def, n)
	w.must(err)
	return parseGuardedFile(w.t, config)
}

// desiredFile returns what the group should run.
func (w *world) desiredFile() guardedFile { return w.fileOf(w.GroupRevision(def).Number) }

// nextFile returns a harmless change of what the group should run.
func (w *world) nextFile() guardedFile {
	w.changes++
	f := guardedFile{w.changes, w.desiredFile().open}
	w.approved[f] = true
	return f
}

// anyEndpoint returns the bit of one endpoint.
func (w *world) anyEndpoint() uint { return 1 << w.dice.IntN(guardedEndpoints) }

func (w *world) pushFile(f guardedFile, forRollout bool) binnacle.Revision {
	created, err := w.CreateRevision(w.t.Context(), def, api.NewRevision{Config: f.bytes(), Format: "krakend", ForRollout: forRollout})
	w.must(err)
	return created.Number
}

// rollOut starts a rollout as the command line does: it previews once the manager demands that.
func (w *world) rollOut(n binnacle.Revision, consent bool) (_ api.Rollout, isStarted bool) {
	ctx := w.t.Context()
	ro, err := w.StartRollout(ctx, def, api.NewRollout{Strategy: rollout.StrategyAll, Revision: n}, "ann")
	if status(err) == http.StatusConflict {
		w.preview(w.fileOf(n).bytes(), api.PreviewFindings{})
		ro, err = w.StartRollout(ctx, def, api.NewRollout{Strategy: rollout.StrategyAll, Revision: n, Consent: consent}, "ann")
	}
	if status(err) != http.StatusConflict {
		w.must(err)
	}
	return ro, err == nil
}

// preview runs a preview in which each node has the given findings.
func (w *world) preview(config []byte, found api.PreviewFindings) {
	ctx := w.t.Context()
	p, err := w.StartPreview(ctx, def, config, api.PreviewOptions{}, "ann")
	w.must(err)
	for _, node := range p.Nodes {
		report := api.PreviewReport{State: api.PreviewNodeDone, PreviewFindings: found}
		w.must(w.ReportPreview(ctx, node.ID, def, p.ID, report))
	}
}

func (w *world) pushHarmless() {
	f := w.nextFile()
	w.tell("push %+v", f)
	if _, isStarted := w.rollOut(w.pushFile(f, w.dice.IntN(2) == 0), false); !isStarted {
		w.fail("a harmless push was refused")
	}
}

func (w *world) pushMistake() {
	f := w.nextFile()
	mistake := w.anyEndpoint()
	if f.open&mistake != 0 {
		return
	}
	f.open |= mistake
	w.tell("push the mistake %+v", f)
	w.rollOut(w.pushFile(f, w.dice.IntN(2) == 0), false)
	w.refused = append(w.refused, f)
}

// accept rolls out the last refused file with consent.
func (w *world) accept() {
	if len(w.refused) == 0 {
		return
	}
	f := w.refused[len(w.refused)-1]
	w.refused = nil
	w.tell("accept %+v", f)
	w.approved[f] = true
	if _, isStarted := w.rollOut(w.pushFile(f, true), true); !isStarted {
		w.fail("a push with consent was refused")
	}
}

// pushAndAbort takes a rollout back before it is proven, as a failure does.
func (w *world) pushAndAbort() {
	f := w.nextFile()
	w.tell("push %+v, and abort", f)
	ro, _ := w.rollOut(w.pushFile(f, true), false)
	w.poll(false)
	if _, err := w.Abort(w.t.Context(), ro.ID, "ann"); err != nil {
		w.fail("abort: %v", err)
	}
	for _, n := range w.nodes {
		if n.isAway || !n.runs.undone.IsZero() {
			continue
		}
		got := w.fileOf(w.Plan(n.id, def).Revision.Number)
		isOlder := func(s *servedOrder) bool { return s.file == got && s.since.Before(n.runs.since) }
		isNewer := func(s *servedOrder) bool { return s.file == got && !s.since.Before(n.runs.since) }
		if slices.ContainsFunc(w.served, isOlder) && !slices.ContainsFunc(w.served, isNewer) && w.isLatest(n.runs) {
			w.fail("rule 2: the abort takes %s from %+v back to %+v", n.id, n.runs.file, got)
		}
	}
}

// isLatest reports whether s is the newest order that was served.
func (w *world) isLatest(s *servedOrder) bool { return s == w.served[len(w.served)-1] }

func (w *world) rollBack() {
	from := w.desiredFile()
	allowed, hasTarget := w.rollbackTargets(from)
	ro, err := w.Rollback(w.t.Context(), def, "ann")
	if status(err) == http.StatusConflict && (!hasTarget || !w.isHeard) {
		w.tell("a rollback is refused")
		return
	}
	w.must(err)
	got := w.fileOf(ro.To)
	w.tell("roll back from %+v to %+v", from, got)
	i := slices.IndexFunc(allowed, func(s *servedOrder) bool { return s.file == got })
	if i < 0 && hasTarget {
		w.fail("rule 2: the rollback leads to %+v; want %+v", got, allowed[len(allowed)-1].file)
	}
	var target *servedOrder
	if i >= 0 {
		target = allowed[i]
	}
	w.noteUndone(from, target)
}

// noteUndone records that the group has gone back from a file to an order, which may be nil.
func (w *world) noteUndone(from guardedFile, target *servedOrder) {
	for _, s := range w.served {
		isPassed := target != nil && s.since.After(target.since)
		if isPassed || s.file == from {
			s.undone, s.undoingIsLost = time.Now(), false
		}
	}
}

// rollbackTargets returns the right target of a rollback last, if there is one. Before it are those of
// which a restored manager cannot know whether they were rolled back: that fact is lost, or the lost
// order after them was for an older file.
func (w *world) rollbackTargets(from guardedFile) (allowed []*servedOrder, hasTarget bool) {
	earlier := w.served
	if w.isDiverged() {
		since := w.Plan("new", def).Revision.Since
		earlier = slices.DeleteFunc(slices.Clone(earlier), func(s *servedOrder) bool { return s.since.After(since) })
		w.must(w.Forget("new"))
	}
	oldestLost := math.MaxInt
	for _, s := range slices.Backward(earlier) {
		looksRolledBack := s.wasLost && s.file.change > oldestLost
		if s.wasLost {
			oldestLost = min(oldestLost, s.file.change)
		}
		willReturn := !w.isHeard && slices.ContainsFunc(w.nodes, func(n *worldNode) bool { return n.runs == s || n.ran == s })
		switch {
		case s.file == from, s.isLost && !willReturn:
		case s.undone.IsZero() && !looksRolledBack:
			return append(allowed, s), true
		case s.undone.IsZero(), s.undoingIsLost:
			allowed = append(allowed, s)
		}
	}
	return allowed, false
}

// isDiverged reports whether nodes keep their own revisions after a restore.
func (w *world) isDiverged() bool {
	return slices.ContainsFunc(w.Troubles(), func(line api.Trouble) bool { return line.Key == "restore/"+string(def) })
}

func (w *world) takeBackup() {
	w.tell("back up")
	var backup bytes.Buffer
	w.must(w.store.Snapshot(w.t.Context(), &backup))
	w.backup, w.backupTime = backup.Bytes(), time.Now()
	testkit.Step(time.Second) // What follows is later than the backup.
}

// replaceManager starts a manager from the backup.
func (w *world) replaceManager() {
	w.tell("restore")
	w.stop()
	w.store = restoreStore(w.t, w.backup)
	w.bench = open(w.t, w.store, w.fleet, w.configure)
	w.stop = w.run(w.t)
	w.isHeard = false
	for _, s := range w.served {
		s.isLost = s.isLost || s.proven.After(w.backupTime)
		s.undoingIsLost = s.undoingIsLost || s.undone.After(w.backupTime)
	}
	testkit.Step(time.Second)
}

// restore replaces the manager. Half of the time, something happens before the nodes return.
func (w *world) restore() {
	w.replaceManager()
	early := []func(){w.pushHarmless, w.pushAndAbort, w.rollBack}
	if i := w.dice.IntN(2 * len(early)); i < len(early) {
		early[i]()
	}
	w.pass()
	w.takeBackup() // Only one restore lacks each fact.
}

// restoreStore opens a snapshot under a new epoch.
func restoreStore(t *testing.T, snapshot []byte) *state.Store {
	empty := statetest.NewKillable(t)
	if _, err := empty.LoadSnapshot(t.Context(), bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	return empty.Reopen(t).Store
}

// moveNodes sends all nodes away, or brings all back, or changes one.
func (w *world) moveNodes() {
	choice := w.dice.IntN(len(w.nodes) + 3)
	for i, n := range w.nodes {
		switch {
		case choice == i:
			n.isAway = !n.isAway
		case choice >= len(w.nodes):
			n.isAway = choice == len(w.nodes)
		}
	}
	w.tell("away: %v %v %v", w.nodes[0].isAway, w.nodes[1].isAway, w.nodes[2].isAway)
}
