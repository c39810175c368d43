package changes

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file serves callers that have nobody to ask. What [Between] leaves to a person's judgment counts as a difference here.

// OtherCallers describes one difference in who gets in, beginning with a verb whose subject is the file now. It returns
// "" if there is none. An endpoint that now lacks is no difference, unless its requests reach another that lets others in.
func OtherCallers(old, now *effective.File) string {
	opening := []string{api.ImpactProtectionLost, api.ImpactCheckLost, EndpointAdded, EndpointReplaced}
	for _, c := range Between(old, now) {
		if slices.Contains(opening, c.Kind) {
			return c.Text()
		}
	}
	if name := otherServiceGuard(old, now); name != "" {
		return "differs in " + shown(name) + " at the service"
	}
	was, is := old.Plan(), now.Plan()
	endpoints := (&comparison{old: old, now: now}).byConfig()
	pairs := Pairs(old, now)
	// Seen from now, the endpoints that only old has take requests over, and close side doors.
	for _, t := range was.Takeovers(is) {
		pairs = append(pairs, Pair{Was: endpoints[t.New], Is: endpoints[t.Old]})
	}
	for _, p := range pairs {
		if name := p.otherGuard(old, now); name != "" {
			return "differs in " + shown(name) + " for " + p.Was.Name
		}
	}
	if closures := was.NewClosures(is); len(closures) > 0 {
		return "lets " + endpoints[closures[0].Endpoint].Name + " serve " + closures[0].String()
	}
	return ""
}

// otherServiceGuard names a setting of the service by which the files let other callers in, or returns "".
func otherServiceGuard(old, now *effective.File) string {
	for _, key := range []string{"debug_endpoint", "echo_endpoint"} {
		if now.Keys[key] == true && old.Keys[key] != true {
			return key
		}
	}
	// A node runs every revision with the tls of its own file.
	if now.Gateway != effective.Binnacle && !reflect.DeepEqual(old.Keys["tls"], now.Keys["tls"]) {
		return "tls"
	}
	// The service's block of an authenticator only matters to the endpoints that use it.
	return otherBlock(now, old.Settings, now.Settings, func(b blocks.Block) bool { return b.Credential == "" })
}

// otherGuard names a block by which the endpoints let other callers in, or returns "".
func (p Pair) otherGuard(old, now *effective.File) string {
	always := func(blocks.Block) bool { return true }
	if name := otherBlock(now, p.Was.Settings, p.Is.Settings, always); name != "" {
		return name
	}
	isInUse := func(b blocks.Block) bool { return b.Credential != "" && p.Is.Blocks[b.Name] != nil }
	if name := otherBlock(now, old.Settings, now.Settings, isInUse); name != "" {
		return name
	}
	if p.Is.CORS != nil && len(missingOrigins(p.Is.CORS, p.Was.CORS)) > 0 {
		return effective.CORSBlock
	}
	calls := p.calls()
	for _, call := range calls {
		if name := otherBlock(now, call.was.Settings, call.is.Settings, always); name != "" {
			return name
		}
	}
	// A backend without a counterpart must not pass for less than any of the old ones.
	for _, is := range p.Is.Calls {
		if slices.ContainsFunc(calls, func(call callPair) bool { return call.is == is }) {
			continue
		}
		for _, was := range p.Was.Calls {
			if name := otherBlock(now, was.Settings, is.Settings, always); name != "" {
				return name
			}
		}
	}
	return ""
}

// otherBlock names a block that counts, that can decide who gets in, and that differs. It returns "" if there is none.
func otherBlock(f *effective.File, was, is effective.Settings, counts func(blocks.Block) bool) string {
	for _, name := range keysOfBoth(was.Blocks, is.Blocks) {
		b := blocks.Find(name)
		if decidesOnCallers(name) && counts(b) && !admitsAlike(f, b, was.Blocks[name], is.Blocks[name]) {
			return name
		}
	}
	return ""
}

func keysOfBoth(a, b map[string]any) []string {
	return unique(slices.Concat(slices.Collect(maps.Keys(a)), slices.Collect(maps.Keys(b))))
}

// indirectGuards are no authenticators or checks, but can decide who gets in. What a script does cannot be known.
var indirectGuards = []string{
	"auth/jwk-client", "auth/revoker", "auth/signer", "security/bot-detector", "server/static-filesystem",
	"modifier/lua-endpoint", "modifier/lua-proxy", "modifier/lua-backend",
}

func decidesOnCallers(name string) bool {
	b := blocks.Find(name)
	if b.Name == "" {
		// Those for backends, such as auth/gcp, count too, because nothing tells them apart.
		return mayProtect(name) || strings.HasPrefix(name, "server/")
	}
	return b.Restricts || slices.Contains(indirectGuards, name)
}

// admitsAlike reports whether two values of a block differ only in comments, neutral keys and the order of roles.
func admitsAlike(f *effective.File, b blocks.Block, was, is any) bool {
	before, wasObject := was.(map[string]any)
	after, isObject := is.(map[string]any)
	if !wasObject || !isObject {
		return reflect.DeepEqual(was, is)
	}
	// Implies takes the gateway's own keys, which begin with @, for comments.
	isOtherOwnKey := func(key string) bool {
		return blocks.IsComment(key) && !f.IsComment(key) && !reflect.DeepEqual(before[key], after[key])
	}
	return b.Implies(was, is) && b.Implies(is, was) && !slices.ContainsFunc(keysOfBoth(before, after), isOtherOwnKey)
}
