package rollout

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// A node that lacks a variable or a file for its former revision too says nothing about a new one. Going back
// would not help that node, and would take the new protections from the others. So a rollout in steps waits for it.

// betweenNames matches what separates the names in api.LedgerEntry.Missing.
var betweenNames = regexp.MustCompile(`, | and `)

// missingNames returns the references and paths for whose lack e has failed. e may be nil.
func missingNames(e *api.LedgerEntry) []string {
	if e == nil || e.Missing == "" {
		return nil
	}
	return betweenNames.Split(e.Missing, -1)
}

// waitsForValues reports whether r waits where it would otherwise be undone. Other rollouts leave their order in
// place when a node refuses, so they fail at once.
func (r *rollout) waitsForValues() bool {
	return r.rec.Strategy == StrategySteps && !r.rec.Rollback
}

// lacksAsBefore reports whether a node has refused the revision only for values that its former revision lacks too.
func (r *rollout) lacksAsBefore(l ledgerRecord) bool {
	lacked := missingNames(l.Attempted)
	if !r.waitsForValues() || len(lacked) == 0 || l.Attempted.SHA256 != r.rec.SHA256 {
		return false
	}
	var lackedBefore []string
	for _, e := range l.Refused {
		isFormer := e.Number == r.rec.From || isRevision(l.LastGood, e.SHA256)
		if isFormer && e.SHA256 != r.rec.SHA256 {
			lackedBefore = append(lackedBefore, missingNames(e)...)
		}
	}
	isNew := func(name string) bool { return !slices.Contains(lackedBefore, name) }
	return !slices.ContainsFunc(lacked, isNew)
}

// excuse takes a node's last attempt for no answer. That must be remembered: when the value is back, the node reports
// that its former revision runs before it tries the new one again.
func (r *rollout) excuse(id binnacle.NodeID, attempted *api.LedgerEntry) {
	if r.rec.Stale == nil {
		r.rec.Stale = make(map[binnacle.NodeID]time.Time)
	}
	r.rec.Stale[id] = attempted.Time
	r.unstored = true
}

// lackedLocked returns the values that r waits for on a node, or "".
func (m *memory) lackedLocked(r *rollout, id binnacle.NodeID) string {
	n := m.nodes[id]
	if n == nil || !r.waitsForValues() || !isRevision(n.ledger.Attempted, r.rec.SHA256) {
		return ""
	}
	_, hasRun := slices.BinarySearch(r.rec.Confirmed, id)
	if hasRun || r.lacksAsBefore(n.ledger) {
		return n.ledger.Attempted.Missing
	}
	return ""
}

// waitForLocked returns the wait for some nodes to do something. It has no deadline if they all lack values.
func (m *memory) waitForLocked(r *rollout, ids []binnacle.NodeID, action string) wait {
	canAnswer := func(id binnacle.NodeID) bool { return m.lackedLocked(r, id) == "" }
	if slices.ContainsFunc(ids, canAnswer) {
		able := slices.DeleteFunc(slices.Clone(ids), func(id binnacle.NodeID) bool { return !canAnswer(id) })
		return wait{nodes: listOf(able), action: action, within: answerWithin}
	}
	reason := fmt.Sprintf("waiting for %s, which node %s%s %s; that is no fault of revision %d, so nothing is rolled back",
		m.lackedLocked(r, ids[0]), ids[0], andMore(len(ids)-1), words.Agree(len(ids), "lacks", "lack"), r.rec.To)
	return wait{endless: reason}
}

// neededValues finds references and paths in the text of a configuration. It searches once for each, because most
// nodes of a group lack the same.
type neededValues struct {
	config []byte
	known  map[string]bool
}

// among returns those of some names that the configuration has.
func (v neededValues) among(names []string) (needed []string) {
	for _, name := range names {
		if _, isKnown := v.known[name]; !isKnown {
			v.known[name] = hasName(v.config, name)
		}
		if v.known[name] {
			needed = append(needed, name)
		}
	}
	return needed
}

// hasName reports whether a text has a reference, or a path that is not the beginning of a longer one.
func hasName(text []byte, name string) bool {
	const pathEnds = "\"' \t\r\n;}"

	if strings.HasPrefix(name, "${") {
		return bytes.Contains(text, []byte(name))
	}
	endsWith := func(end rune) bool { return bytes.Contains(text, []byte(name+string(end))) }
	return strings.ContainsFunc(pathEnds, endsWith)
}
