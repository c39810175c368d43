package deploycheck

import (
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// This file finds what cannot work, whatever ran before and whatever the traffic is.

// kindBroken is the kind of a fault. Nobody means one, so the output advises no flag for it.
const kindBroken = "broken"

// A fault is something at an endpoint that cannot work.
type fault struct {
	endpoint *effective.Endpoint
	// what is equal for the same fault in another file. It can hold values of the file, and is never shown.
	what   string
	phrase changes.Phrase
}

const doesNotStart = ", so the gateway does not start"

func faultsOf(f *effective.File) []fault {
	found := routeFaults(f)
	for _, e := range f.Endpoints {
		if isServed(e) {
			found = slices.Concat(found, tokenFaults(e), conditionFaults(e, f.Gateway), responseFaults(e))
		}
	}
	return found
}

func tokenFaults(e *effective.Endpoint) (found []fault) {
	refusesAll := func(block, why string) {
		found = append(found, fault{e, block, changes.Phrase{Before: "makes " + block + " refuse every request to ", After: ", because " + why}})
	}
	switch v := e.Validator; {
	case v == nil || v.Fault == "":
	case v.StopsStart:
		p := changes.Phrase{Before: "has an " + effective.ValidatorBlock + " at ", After: " with which the gateway does not start, because " + v.Fault}
		found = append(found, fault{e, v.Fault, p})
	default:
		refusesAll(effective.ValidatorBlock, v.Fault)
	}
	if why := e.SignerFault(); why != "" {
		refusesAll(effective.SignerBlock, why)
	}
	return found
}

func responseFaults(e *effective.Endpoint) (found []fault) {
	if why := e.EmptyBecause(); why != "" {
		found = append(found, fault{e, "body", changes.Phrase{Before: "empties each response of ", After: ", because " + why}})
	}
	lacksHost := func(c *effective.Call) bool { return len(c.Config.Host) == 0 }
	if slices.ContainsFunc(e.Calls, lacksHost) && !e.MayRespondItself() {
		found = append(found, fault{e, "host", changes.Phrase{Before: "names no host for a backend of ", After: ", so each call to it fails"}})
	}
	return found
}

// faults returns those of the new file. One that the running file has too is a note, because the deploy does not bring it.
func (c *check) faults() (found []Finding) {
	type key struct{ endpoint, what string }
	existed := map[key]bool{}
	if c.old != nil {
		for _, f := range faultsOf(c.old) {
			existed[key{f.endpoint.Identity, f.what}] = true
		}
	}
	for _, f := range faultsOf(c.now) {
		finding := about(f.endpoint.Name, Harm, kindBroken, f.phrase)
		if existed[key{f.endpoint.Identity, f.what}] {
			f.phrase.After += "; so does the running file"
			finding = about(f.endpoint.Name, Note, kindBroken, f.phrase)
		}
		if !slices.ContainsFunc(found, func(other Finding) bool { return other.Text == finding.Text }) {
			found = append(found, finding)
		}
	}
	return found
}

// withoutEchoes drops the notes that take a new fault for an intended change, such as a stricter check. Their advice
// would let its rejections pass the deploy.
func withoutEchoes(all []Finding) []Finding {
	isBroken := map[string]bool{}
	for _, f := range all {
		if f.Kind == kindBroken && f.Level == Harm {
			isBroken[f.Subject] = true
		}
	}
	echoes := []string{api.ImpactEndpointRestricted, changes.Changed, changes.NotJudged}
	return slices.DeleteFunc(all, func(f Finding) bool { return isBroken[f.Subject] && slices.Contains(echoes, f.Kind) })
}
