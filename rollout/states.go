package rollout

import (
	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// revisionStates has the state of each revision of a group.
type revisionStates map[binnacle.Revision]api.RevisionState

// statesLocked derives the states of a group's revisions. Each part overrides those before it.
func (m *memory) statesLocked(g binnacle.Group) revisionStates {
	grp := m.groupLocked(g)
	states := revisionStates{}
	for _, rev := range grp.revisions {
		states[rev.Number] = api.RevisionStored
		if rev.Served != nil {
			states[rev.Number] = api.RevisionReplaced
		}
	}
	for _, r := range m.rollouts {
		hasBegun := r.rec.SHA256 != "" // A queued rollout has no hash.
		if r.rec.Group == g && r.rec.Strategy != StrategyRestart && hasBegun {
			states.noteRollout(&r.rec, m.rollsBackLocked(r))
		}
	}
	for _, rev := range grp.revisions {
		if rev.Aside != nil {
			m.noteAsideLocked(states, rev)
		}
	}
	for _, record := range grp.rec.leftOut() {
		if !record.Live || states[record.Revision] != api.RevisionRolledBack {
			states[record.Revision] = api.RevisionLeftOut
		}
	}
	for _, rev := range m.draftsLocked(g) {
		states[rev.Number] = api.RevisionDraft
	}
	for _, r := range m.rollouts {
		if r.bringsRevisionTo(g) {
			states[r.rec.To] = api.RevisionRollingOut
		}
	}
	states[grp.desired.Number] = api.RevisionDesired
	return states
}

// noteRollout records what a rollout has made of its two revisions.
func (states revisionStates) noteRollout(rec *rolloutRecord, rollsBack bool) {
	if rollsBack && states[rec.From] != api.RevisionFailed {
		states[rec.From] = api.RevisionRolledBack
	}
	switch {
	case rec.State == api.RolloutFailed, rec.State == api.RolloutRollingBack:
		states[rec.To] = api.RevisionFailed
	case rec.State == api.RolloutAborted:
		states[rec.To] = api.RevisionRolledBack
	case len(rec.Confirmed) > 0:
		states[rec.To] = api.RevisionReplaced
	}
}

// noteAsideLocked records that a revision is set aside, and so are the edits that were on top of it.
func (m *memory) noteAsideLocked(states revisionStates, aside *storedRevision) {
	states[aside.Number] = api.RevisionSetAside
	rev := m.revisionLocked(aside.Group, aside.Aside.Current)
	for rev != nil && rev.Number > aside.Number && rev.Parent < rev.Number && states[rev.Number] == api.RevisionStored {
		states[rev.Number] = api.RevisionSetAside
		rev = m.revisionLocked(aside.Group, rev.Parent)
	}
}
