package gate

// run is the state of one comparison across looks.
type run struct {
	What     string  `json:"what"`
	Endpoint string  `json:"endpoint,omitempty"`
	Alpha    float64 `json:"alpha"`
	Ratios   ratios  `json:"ratios"`
	// Begin holds both cohorts' counts when the comparison began. Canary and Control
	// hold them at the last look that counted.
	Begin   [2]Counts `json:"begin"`
	Canary  Counts    `json:"canary"`
	Control Counts    `json:"control"`
	// Worst holds the looks with the most evidence against the canary, worst first.
	Worst [forgivenLooks]pair `json:"worst,omitzero"`
}

// pair is the increase of both cohorts in one look.
type pair struct {
	Canary  Counts `json:"canary"`
	Control Counts `json:"control"`
}

// trackWorst keeps a look if it is among the worst.
func (r *run) trackWorst(p pair) {
	for i := range r.Worst {
		if p.weight() > r.Worst[i].weight() {
			p, r.Worst[i] = r.Worst[i], p
		}
	}
}

// weight is the evidence of a look against the canary; without a control, the
// number of bad requests.
func (p pair) weight() float64 {
	if p.Control.Requests <= 0 {
		return p.Canary.Bad
	}
	most := 0.0
	if p.Canary.Bad == 0 {
		return most // no evidence against the canary
	}
	for _, f := range risks {
		most = max(most, logRatio(f, p.Canary, p.Control))
	}
	return most
}

// trimmedEvidence returns the log e-value without the worst looks. Leaving them out can only
// lower it, so it remains valid.
func (r *run) trimmedEvidence() float64 {
	ratios := r.Ratios
	for _, w := range r.Worst {
		if w.Canary.Requests <= 0 || w.Control.Requests <= 0 {
			continue
		}
		for i, f := range risks {
			ratios[i] -= max(0, logRatio(f, w.Canary, w.Control))
		}
	}
	return ratios.log()
}

// trimmedCounts returns the canary's counts without the worst looks.
func (r *run) trimmedCounts(canary Counts) Counts {
	for _, w := range r.Worst {
		canary = Counts{canary.Requests - w.Canary.Requests, canary.Bad - w.Canary.Bad}
	}
	return canary
}
