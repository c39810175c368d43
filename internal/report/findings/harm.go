package findings

import "github.com/binnacle-project/binnacle/api"

// NeedingConsent returns the effects of a change that an operator must consent to, the removals of endpoints in use first.
func NeedingConsent(d api.Diff) (effects []api.Impact) {
	for _, e := range d.Endpoints {
		if e.Change == "removed" && e.Traffic != nil && e.Traffic.Requests > 0 {
			effects = append(effects, api.Impact{Kind: api.ImpactEndpointRemoved, Subject: e.Endpoint, Text: "removes " + e.Endpoint + ", which has traffic"})
		}
	}
	for _, i := range d.Impacts {
		if i.NeedsConsent {
			effects = append(effects, i)
		}
	}
	return effects
}

// Harms describes such effects, and the verdict of a preview if that needs consent too. Each entry follows "the change".
func Harms(effects []api.Impact, verdict api.PreviewVerdict) (harms []string) {
	if verdict == api.PreviewBreaking {
		harms = append(harms, "has breaking differences in its preview")
	}
	for _, i := range effects {
		harms = append(harms, i.Text)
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
