package deploycheck

import (
	"math"
	"slices"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
)

// This file finds what cannot work, whatever ran before and whatever the traffic is.

// kindBroken is the kind of a fault. Nobody means one, so the output advises no flag for it.
const kindBroken = "broken"

// A fault is something that cannot work.
type fault struct {
	// endpoint is nil for a fault of the service.
	endpoint *effective.Endpoint
	// what is equal for the same fault in another file. It can hold values of the file, and is never shown.
	what   string
	phrase changes.Phrase
}

func (f fault) identity() string {
	if f.endpoint == nil {
		return f.what
	}
	return f.endpoint.Identity + " " + f.what
}

const doesNotStart = ", so the gateway does not start"

// faultsOf returns those of a file, of which f is in effect.
func faultsOf(written *File, f *effective.File) []fault {
	found := slices.Concat(serviceFaults(written, f), routeFaults(f))
	for _, e := range f.Endpoints {
		if !e.IsRegistered() {
			found = append(found, methodFaults(e, f.Gateway)...)
			continue
		}
		found = slices.Concat(found, tokenFaults(e), conditionFaults(e, f.Gateway), responseFaults(e))
	}
	return found
}

func serviceFaults(written *File, f *effective.File) (found []fault) {
	add := func(what, remedy string) {
		found = append(found, fault{nil, what, changes.Phrase{Before: "gives ", After: " " + what + doesNotStart + "; " + remedy}})
	}
	if port := written.Config.Port; port < 0 || port > math.MaxUint16 {
		add("a port that does not exist", "use one up to 65535")
	}
	if lacksKeys(written.Config.TLS) {
		add("a tls without a complete pair of keys", "give a public_key and a private_key, or set disabled")
	}
	if f.Gateway == effective.Binnacle {
		return found
	}
	policy, _ := f.Blocks[effective.CORSBlock].(map[string]any)
	age, hasAge := policy["max_age"]
	if _, isText := age.(string); hasAge && !isText {
		add("a max_age of "+effective.CORSBlock+" that is no text", `write a duration such as "12h"`)
	}
	if written.isMarked {
		add("its settings with a byte order mark or in UTF-16", "save and send the file as plain UTF-8")
	}
	return found
}

// lacksKeys reports whether TLS is on, and has no pair of keys or half of one.
//
// Source: RunServerWithLoggerFactory in Lura's transport/http/server.
func lacksKeys(tls *config.TLS) bool {
	if tls == nil || tls.IsDisabled {
		return false
	}
	pairs := slices.Clone(tls.Keys)
	if tls.PublicKey != "" || tls.PrivateKey != "" {
		pairs = append(pairs, config.TLSKeyPair{PublicKey: tls.PublicKey, PrivateKey: tls.PrivateKey})
	}
	isHalf := func(pair config.TLSKeyPair) bool { return pair.PublicKey == "" || pair.PrivateKey == "" }
	return len(pairs) == 0 || slices.ContainsFunc(pairs, isHalf)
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

// lacksTime reports whether no backend can respond within an endpoint's timeout. A bare number counts nanoseconds.
func lacksTime(e *effective.Endpoint) bool {
	return e.Config.Timeout < time.Millisecond && !e.MayRespondItself()
}

func responseFaults(e *effective.Endpoint) (found []fault) {
	if why := e.EmptyBecause(); why != "" {
		found = append(found, fault{e, "body", changes.Phrase{Before: "empties each response of ", After: ", because " + why}})
	}
	if lacksTime(e) {
		p := changes.Phrase{Before: "gives ", After: ` less than a millisecond, so each request fails; a timeout needs a unit, as in "3s"`}
		found = append(found, fault{e, "timeout", p})
	}
	lacksHost := func(c *effective.Call) bool { return len(c.Config.Host) == 0 }
	if slices.ContainsFunc(e.Calls, lacksHost) && !e.MayRespondItself() {
		found = append(found, fault{e, "host", changes.Phrase{Before: "names no host for a backend of ", After: ", so each call to it fails"}})
	}
	if slices.ContainsFunc(e.Calls, (*effective.Call).LacksScheme) && !e.MayRespondItself() {
		p := changes.Phrase{
			Before: "has a host without a scheme beside disable_host_sanitize at a backend of ",
			After:  ", so each call to that host fails; begin it with http:// or https://",
		}
		found = append(found, fault{e, "scheme", p})
	}
	return found
}

// faults returns those of the new file. One that the running file has too is a note, because the deploy does not bring it.
func (c *check) faults() (found []Finding) {
	existed := map[string]bool{}
	if c.old != nil {
		for _, f := range faultsOf(c.Old, c.old) {
			existed[f.identity()] = true
		}
	}
	for _, f := range faultsOf(c.New, c.now) {
		level := Harm
		if existed[f.identity()] {
			level = Note
			f.phrase.After += "; the running file has that fault too"
		}
		finding := Finding{Level: level, Kind: kindBroken, Subject: changes.Service, Text: f.phrase.For(nil)}
		if f.endpoint != nil {
			finding = about(f.endpoint.Name, level, kindBroken, f.phrase)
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
		if f.Kind == kindBroken && f.Level == Harm && len(f.Endpoints) > 0 {
			isBroken[f.Subject] = true
		}
	}
	echoes := []string{api.ImpactEndpointRestricted, changes.Changed, changes.NotJudged}
	return slices.DeleteFunc(all, func(f Finding) bool { return isBroken[f.Subject] && slices.Contains(echoes, f.Kind) })
}
