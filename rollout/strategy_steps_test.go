package rollout

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// viewer builds the views of TestNextOfSteps.
type viewer struct{ stepsView }

func aView(nodes int, steps ...api.NewStep) *viewer {
	v := &viewer{stepsView{Now: time.Unix(1_000_000, 0), Assigned: set(), Confirmed: set(), Pending: set(), Away: set(), Failed: map[binnacle.NodeID]string{}}}
	if len(steps) == 0 {
		steps = defaultSteps()
	}
	for _, s := range steps {
		v.Steps = append(v.Steps, api.RolloutStep{NewStep: s, State: api.StepWaiting})
	}
	for i := range nodes {
		v.Alive = append(v.Alive, candidate{ID: binnacle.NodeID(fmt.Sprintf("n%d", i))})
	}
	return v
}

func set(ids ...binnacle.NodeID) map[binnacle.NodeID]bool { return setOf(ids) }

func (v *viewer) at(step int) *viewer { v.Step = step; v.Steps[step].State = api.StepRolling; return v }
func (v *viewer) pending(ids ...binnacle.NodeID) *viewer {
	for _, id := range ids {
		v.Assigned[id], v.Pending[id] = true, true
		v.Steps[v.Step].Added = append(v.Steps[v.Step].Added, id)
	}
	return v
}
func (v *viewer) confirmed(ids ...binnacle.NodeID) *viewer {
	for _, id := range ids {
		v.Assigned[id], v.Confirmed[id] = true, true
		v.Steps[v.Step].Added = append(v.Steps[v.Step].Added, id)
	}
	return v
}
func (v *viewer) before(ids ...binnacle.NodeID) *viewer { // confirmed in an earlier step
	for _, id := range ids {
		v.Assigned[id], v.Confirmed[id] = true, true
	}
	return v
}
func (v *viewer) away(ids ...binnacle.NodeID) *viewer {
	for _, id := range ids {
		v.Away[id] = true
		for i, c := range v.Alive {
			if c.ID == id {
				v.Alive = append(v.Alive[:i:i], v.Alive[i+1:]...)
			}
		}
	}
	return v
}
func (v *viewer) bakes(ago time.Duration, result api.VerdictResult) *viewer {
	s := &v.Steps[v.Step]
	s.State, s.BakeStarted = api.StepBaking, v.Now.Add(-ago)
	if result != "" {
		s.Verdict = &api.Verdict{Result: result, Reason: "because"}
	}
	return v
}
func (v *viewer) paused() *viewer   { v.Paused = true; return v }
func (v *viewer) promoted() *viewer { v.Steps[v.Step].PromotedBy = "ann"; return v }
func (v *viewer) failed(id binnacle.NodeID, why string) *viewer {
	v.Failed[id] = why
	return v
}

func TestNextOfSteps(t *testing.T) {
	const min = time.Minute
	asking := aView(5).at(0).confirmed("n0").bakes(9*min, api.VerdictInconclusive)
	asking.Steps[0].State = api.StepAsking
	atOnce2 := aView(9, api.NewStep{Percent: 100, Bake: 1}).at(0).pending("n0")
	atOnce2.MaxUnavailable = 2
	for _, tc := range []struct {
		name   string
		v      *viewer
		want   moveKind
		nodes  string
		reason string
	}{
		{"the canary", aView(5), moveAssign, "[n0]", ""},
		{"nobody is there", aView(0), moveWait, "[]", "no node"},
		{"it is to confirm", aView(5).at(0).pending("n0"), moveWait, "[]", "1 node is to confirm"},
		{"it has", aView(5).at(0).confirmed("n0"), moveBake, "[]", ""},
		{"it refused", aView(5).at(0).pending("n0").failed("n0", "no such plugin"), moveRollBack, "[]", "node n0: no such plugin"},
		{"it died before it answered: nobody else is tried", aView(5).at(0).pending("n0").away("n0"), moveWait, "[]", "no node with the revision is alive"},
		{"it died after", aView(5).at(0).confirmed("n0").away("n0"), moveWait, "[]", "no node with the revision is alive"},
		{"a bake", aView(5).at(0).confirmed("n0").bakes(min, api.VerdictPass), moveWait, "[]", ""},
		{"a bake fails early", aView(5).at(0).confirmed("n0").bakes(min, api.VerdictFail), moveRollBack, "[]", "because"},
		{"a bake ends", aView(5).at(0).confirmed("n0").bakes(2*min, api.VerdictPass), movePass, "[]", ""},
		{"thin traffic holds", aView(5).at(0).confirmed("n0").bakes(2*min, api.VerdictInconclusive), moveWait, "[]", "still baking: because"},
		{"nobody looked", aView(5).at(0).confirmed("n0").bakes(2*min, ""), moveWait, "[]", "not been evaluated"},
		{"thin traffic asks", aView(5).at(0).confirmed("n0").bakes(8*min, api.VerdictInconclusive), moveAsk, "[]", "promote or abort?"},
		{"it has asked", asking, moveWait, "[]", "promote or abort?"},
		{"promoted", aView(5).at(0).confirmed("n0").bakes(min, "").promoted(), movePass, "[]", ""},
		{"promoted, but it fails", aView(5).at(0).confirmed("n0").bakes(min, api.VerdictFail).promoted(), moveRollBack, "[]", ""},
		{"paused", aView(5).paused(), moveWait, "[]", ""},
		{"paused in a bake", aView(5).at(0).confirmed("n0").bakes(2*min, api.VerdictPass).paused(), moveWait, "[]", ""},
		{"paused, and it fails", aView(5).at(0).confirmed("n0").bakes(min, api.VerdictFail).paused(), moveRollBack, "[]", ""},
		{"10 % of five is the one that has it", aView(5).before("n0").at(1), movePass, "[]", ""},
		{"half of five", aView(5).before("n0").at(2), moveAssign, "[n1 n2]", ""},
		{"the rest", aView(5).before("n0", "n1", "n2").at(3), moveAssign, "[n3 n4]", ""},
		{"all are done", aView(5).before("n0", "n1", "n2").at(3).confirmed("n3", "n4").bakes(2*min, api.VerdictPass), moveComplete, "[]", ""},
		{"an away node of the last step is not waited for", aView(3).before("n0").at(3).confirmed("n1").pending("n2").away("n2"), moveBake, "[]", ""},
		{"a group of one ends after its canary", aView(1).before("n0").at(3), moveComplete, "[]", ""},
		{"without a bake there is no gate", aView(3, api.NewStep{Percent: 100}).at(0).confirmed("n0", "n1", "n2"), moveComplete, "[]", ""},
		{"max_unavailable", atOnce2, moveAssign, "[n1]", ""},
		{"a quarter at once", aView(9, api.NewStep{Percent: 100, Bake: 1}), moveAssign, "[n0 n1 n2]", ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := tc.v.next()
			if m.Kind != tc.want || fmt.Sprint(m.Nodes) != tc.nodes || !strings.Contains(m.Reason, tc.reason) {
				t.Errorf("next: got %d %v %q; want %d %s %q", m.Kind, m.Nodes, m.Reason, tc.want, tc.nodes, tc.reason)
			}
		})
	}
}

// TestStepsProperties plays rollouts whose nodes answer, die, come back and
// whose gates say anything, and checks what must hold at each move.
func TestStepsProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 12).Draw(t, "nodes")
		v := aView(n, []api.NewStep{{Nodes: 1, Bake: 10}, {Percent: 40, Bake: 10}, {Percent: 100, Bake: 10}}...)
		v.MaxUnavailable = rapid.IntRange(0, 3).Draw(t, "max")
		everyone := append([]candidate(nil), v.Alive...)
		for range 200 {
			v.Now = v.Now.Add(time.Second)
			m := v.next()
			s := &v.Steps[v.Step]
			switch m.Kind {
			case moveAssign:
				waiting := 0
				for id := range v.Pending {
					if !v.Away[id] {
						waiting++
					}
				}
				if most := maxPending(v.MaxUnavailable, len(v.Alive)); waiting+len(m.Nodes) > most {
					t.Fatalf("%d wait and %v are told; want %d at once", waiting, m.Nodes, most)
				}
				if v.Step < len(v.Steps)-1 && len(v.Assigned)+len(m.Nodes) > stepSize(s.NewStep, false, n) {
					t.Fatalf("step %d: %d told and %v more; want %d", v.Step, len(v.Assigned), m.Nodes, stepSize(s.NewStep, false, n))
				}
				s.State = api.StepRolling
				for _, id := range m.Nodes {
					if v.Assigned[id] || v.Away[id] {
						t.Fatalf("%s gets it twice, or away", id)
					}
				}
				v.pending(m.Nodes...)
			case moveBake:
				for id := range v.Pending {
					if !v.Away[id] {
						t.Fatalf("a bake begins before %s has confirmed", id)
					}
				}
				s.State, s.BakeStarted = api.StepBaking, v.Now
			case movePass, moveComplete:
				if len(s.Added) > 0 && (s.Verdict == nil || s.Verdict.Result != api.VerdictPass || v.Now.Sub(s.BakeStarted) < 10*time.Second) {
					t.Fatalf("step %d passed without a verdict that passed: %+v", v.Step, s)
				}
				if m.Kind == moveComplete {
					return
				}
				v.Step++
			case moveAsk:
				s.State = api.StepAsking
			case moveRollBack:
				if len(v.Failed) == 0 && (s.Verdict == nil || s.Verdict.Result != api.VerdictFail) {
					t.Fatal("a rollback without a reason")
				}
				return
			}
			for id := range v.Pending {
				if !v.Away[id] && rapid.IntRange(0, 2).Draw(t, "answer") == 0 {
					delete(v.Pending, id)
					v.Confirmed[id] = true
				}
			}
			c := rapid.SampledFrom(everyone).Draw(t, "who")
			if rapid.IntRange(0, 9).Draw(t, "dies") == 0 {
				if v.Away[c.ID] {
					delete(v.Away, c.ID)
					v.Alive = append(v.Alive, c)
				} else {
					v.away(c.ID)
				}
			}
			if s.State == api.StepBaking || s.State == api.StepAsking {
				if rapid.IntRange(0, 3).Draw(t, "look") == 0 {
					r := rapid.SampledFrom([]api.VerdictResult{api.VerdictPass, api.VerdictPass, api.VerdictInconclusive, api.VerdictFail}).Draw(t, "verdict")
					s.Verdict = &api.Verdict{Result: r}
				}
			}
		}
	})
}
