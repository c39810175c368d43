package mistakes

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file finds the validators and the limits that refuse every request, or that check less than they seem to.

func (f *finder) tokens(e *effective.Endpoint) {
	refusesAll := func(block, why string) {
		f.broken(e, e.PointerTo(block), block, changes.Phrase{Before: "makes " + block + " refuse every request to ", After: ", because " + why})
	}
	switch v := e.Validator; {
	case v == nil || v.Fault == "":
	case v.StopsStart:
		p := changes.Phrase{Before: "has an " + effective.ValidatorBlock + " at ", After: " with which the gateway does not start, because " + v.Fault}
		f.broken(e, e.PointerTo(effective.ValidatorBlock), v.Fault, p)
	default:
		refusesAll(effective.ValidatorBlock, v.Fault)
	}
	if why := e.SignerFault(); why != "" {
		refusesAll(effective.SignerBlock, why)
	}
}

// idleAuthenticators finds the credentials of the service that no endpoint asks for.
func (f *finder) idleAuthenticators() {
	for _, b := range blocks.All() {
		asks := func(e *effective.Endpoint) bool { return e.Blocks[b.Name] != nil }
		isIdle := b.Credential != "" && b.Name != effective.ValidatorBlock && f.File.Blocks[b.Name] != nil
		if isIdle && len(f.File.Endpoints) > 0 && !slices.ContainsFunc(f.File.Endpoints, asks) {
			const text = "%s protects nothing, because no endpoint asks for it; add that block to each endpoint that needs it"
			f.say(Suspect, nil, f.File.PointerTo(b.Name), text, b.Name)
		}
	}
}

// unknownValidatorKeys finds the settings that KrakenD skips without a word. binnacle-gateway names them itself.
func (f *finder) unknownValidatorKeys(e *effective.Endpoint) {
	known := shapes()["endpoint_extra"].Properties[effective.ValidatorBlock]
	for _, key := range slices.Sorted(maps.Keys(settingsOf(e.Settings, effective.ValidatorBlock))) {
		if known.Properties[strings.ToLower(key)] == nil && !blocks.IsComment(key) {
			pointer := e.PointerTo(effective.ValidatorBlock) + "/" + krakendfile.EscapePointer(key)
			f.say(Advice, e, pointer, "%s has no setting %.40q, so KrakenD ignores it; check its spelling", effective.ValidatorBlock, key)
		}
	}
}

// claims finds the roles and the scopes that the validator does not look for where they are.
func (f *finder) claims(e *effective.Endpoint) {
	if e.Validator == nil || e.Validator.Fault != "" {
		return
	}
	pointer, settings := e.PointerTo(effective.ValidatorBlock), settingsOf(e.Settings, effective.ValidatorBlock)
	if e.Validator.Scopes().Obstacle != "" {
		f.say(Suspect, e, pointer+"/scopes", "scopes are not checked without scopes_key, as in KrakenD; set it to the claim that holds them")
	}
	is := e.Validator.Roles()
	if len(is.Values) == 0 || effective.HasReference([]any{settings["roles_key"], settings["roles_key_is_nested"]}) {
		return
	}
	isDotted := strings.Contains(is.Claim, ".") && !strings.ContainsAny(is.Claim, ":/")
	if isDotted && !is.IsNested && f.whyLockedOut(e) == "" {
		f.say(Advice, e, pointer+"/roles_key", "unless the claim's own name has the dot, each token gets 403; set roles_key_is_nested")
	}
}

func (f *finder) serviceLimits() { f.limitsOf(nil, f.File.Settings) }

func (f *finder) limits(e *effective.Endpoint) { f.limitsOf(e, e.Settings) }

func (f *finder) limitsOf(e *effective.Endpoint, owner effective.Settings) {
	for _, name := range slices.Sorted(maps.Keys(owner.Blocks)) {
		if !strings.HasPrefix(name, "qos/ratelimit/") || name == effective.BackendLimitBlock {
			continue
		}
		pointer, settings := owner.PointerTo(name), settingsOf(owner, name)
		// binnacle-gateway refuses these on Redis, or has other rules there.
		onRedis := strings.HasSuffix(name, "/redis")
		text, _ := settings["every"].(string)
		if every, _ := time.ParseDuration(text); every > 0 && every < time.Second && !onRedis {
			f.say(Suspect, e, pointer+"/every", "a period below a second counts as a second, as in KrakenD; raise the rate instead")
		}
		const refusesAll = "%s refuses every request with 429, because "
		switch l := effective.ClientLimitOf(settings); {
		case l.PerSecond <= 0, effective.HasReference([]string{l.Strategy, l.Key}):
		case l.Strategy == "" && !onRedis:
			f.say(Suspect, e, pointer+"/client_max_rate", "client_max_rate has no effect without a strategy, as in KrakenD; set strategy to ip, header or param")
		case l.Key == "" && (l.Strategy == "header" || l.Strategy == "param"):
			f.say(Broken, e, pointer+"/strategy", refusesAll+"its strategy cannot identify any client without a key; set key to the name of the header or parameter", name)
		case l.Strategy == "param" && e != nil && !e.HasParameter(l.Key) && !effective.HasReference(e.Keys["endpoint"]):
			f.say(Broken, e, pointer+"/key", refusesAll+"its key names no parameter of the endpoint's path", name)
		}
	}
}
