package gate

import "math"

// repairEvidence is the log e-value from which an endpoint's lower share of harm is not chance.
var repairEvidence = math.Log(1000)

// followsFromRepair reports whether a comparison is worse only by requests that used to fail. A
// failure is often quick, and hides how long the request takes and what the backend makes of it.
// Failures of the canary never follow from a repair.
func (g *State) followsFromRepair(r *run, l Look) bool {
	if r.What == whatErrors || r.What == whatIncomplete || r.What == whatCalls {
		return false
	}
	var repaired float64
	for name, s := range l.Endpoints {
		if r.Endpoint != "" && r.Endpoint != name || !l.Changes.Affects(name) {
			continue
		}
		was, is := g.control(s).harmed(s), s.Canary.harmed(s)
		if is.Share() >= was.Share()/2 || fixedEvidence(was, is) < repairEvidence {
			continue
		}
		if r.What == whatSlow50 || r.What == whatSlow99 {
			repaired += was.Share() * is.Requests
		} else {
			repaired += is.Bad
		}
	}
	s := l.sides(r.Endpoint)
	return repaired > 0 && s.Canary.of(r.What).Share()-repaired/s.Canary.Requests-g.control(s).of(r.What).Share() < limitsOf(r.What).effect
}
