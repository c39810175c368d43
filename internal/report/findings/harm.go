package findings

import "github.com/binnacle-project/binnacle/api"

// Harms lists what an operator must consent to before a rollout. Each entry follows "the change".
func Harms(d api.Diff, verdict api.PreviewVerdict) (harms []string) {
	if verdict == api.PreviewBreaking {
		harms = append(harms, "has breaking differences in its preview")
	}
	if d.RemovesTraffic {
		harms = append(harms, "removes an endpoint that has traffic")
	}
	for _, i := range d.Impacts {
		if i.NeedsConsent {
			harms = append(harms, i.Text)
		}
	}
	return harms
}

// hasUnsentCalls reports whether a preview has a difference only because it did not send a call.
func hasUnsentCalls(p *api.Preview) bool {
	for _, e := range p.Endpoints {
		for _, d := range e.Differences {
			if d.Unsent {
				return true
			}
		}
	}
	return false
}

// LacksLiveCalls reports whether a preview is breaking, and live calls could have shown that it is not.
func LacksLiveCalls(p *api.Preview) bool {
	return p.Verdict == api.PreviewBreaking && !p.LiveCalls && hasUnsentCalls(p)
}
