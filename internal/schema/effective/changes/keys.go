package changes

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file lists each changed key that no other change explains, so that none which can reach a client or a backend
// passes in silence. It shows no values.

// judged has the keys whose effects are compared, by their blocks. The keys outside extra_config have no block.
var judged = map[string]map[area][]string{
	"": {
		inputs:    {"input_headers", "input_query_strings"},
		timeouts:  {"timeout", "write_timeout", "response_header_timeout"},
		responses: {"output_encoding", "encoding"},
	},
	effective.ErrorsBlock: {responses: {"return_error_details", "return_error_code"}},
	effective.ValidatorBlock: {
		access: strings.Fields(`alg jwk_url jwk_local_path disable_jwk_security auth_header_name cookie_key issuer audience
			roles roles_key roles_key_is_nested scopes scopes_key scopes_matcher`),
		inputs: {"propagate_claims"},
	},
	effective.CORSBlock: {
		browsers: strings.Fields(`allow_origins allow_methods allow_headers expose_headers allow_credentials allow_private_network
			options_passthrough options_success_status`),
	},
	effective.EndpointLimitBlock: {limits: {"max_rate", "capacity", "client_max_rate", "client_capacity", "every", "strategy", "key"}},
	effective.BackendLimitBlock:  {limits: {"max_rate", "capacity", "every"}},
}

// judgedBlocks has the areas of the blocks whose arrival or removal is compared.
var judgedBlocks = map[string]area{
	effective.ValidatorBlock:     access,
	effective.CORSBlock:          browsers,
	effective.EndpointLimitBlock: limits,
	effective.BackendLimitBlock:  limits,
	effective.ErrorsBlock:        responses,
}

// structural has the keys by which the files are paired, and those that hold other owners.
var structural = []string{"endpoints", "endpoint", "backend"}

// areaOf returns the area that judges a key, or "".
func areaOf(block, key string) area {
	for a, keys := range judged[block] {
		if slices.Contains(keys, key) {
			return a
		}
	}
	return ""
}

func (c *comparison) otherKeys() {
	for _, o := range c.owners() {
		if !o.isNew {
			c.keysOf(o)
		}
	}
	for _, p := range c.pairs {
		calls := p.calls()
		hasMoved := func(call callPair) bool {
			return slices.Index(p.Was.Calls, call.was) != slices.Index(p.Is.Calls, call.is)
		}
		if len(calls) < max(len(p.Was.Calls), len(p.Is.Calls)) || slices.ContainsFunc(calls, hasMoved) {
			c.add(p.Is, NotJudged, "", phrase("changes the list of backends at @, which was not judged"))
		}
	}
}

// changedKeys returns the sorted keys whose values differ, without comments.
func (c *comparison) changedKeys(was, is map[string]any) []string {
	keys := unique(slices.Concat(slices.Collect(maps.Keys(was)), slices.Collect(maps.Keys(is))))
	return slices.DeleteFunc(keys, func(key string) bool {
		return c.now.IsComment(key) || reflect.DeepEqual(was[key], is[key])
	})
}

func (c *comparison) keysOf(o owner) {
	var harmless, unjudged, unread, reported []string
	// The keys of the service are judged by their effects on the endpoints that both files serve.
	lacksWitness := o.endpoint == nil && !slices.ContainsFunc(c.pairs, Pair.isServed)
	sort := func(name string, a area, was, is any) {
		switch {
		case a == "", effective.HasReference(was), effective.HasReference(is), lacksWitness && a != timeouts:
			unjudged = append(unjudged, shown(name))
		case a != timeouts && !c.explained[explanation{a, o.endpoint}]:
			harmless = append(harmless, name)
		}
	}
	for _, key := range c.changedKeys(o.was.Keys, o.is.Keys) {
		isMethodOfPair := key == "method" && !o.isBackend
		switch {
		case isMethodOfPair, slices.Contains(structural, key), isInert("", key), o.keepsEffect(key):
		case c.now.Gateway == effective.Community && !o.reads(key):
			unread = append(unread, shown(key))
		default:
			sort(key, areaOf("", key), o.was.Keys[key], o.is.Keys[key])
		}
	}
	for _, name := range c.changedKeys(o.was.Blocks, o.is.Blocks) {
		was, wasObject := o.was.Blocks[name].(map[string]any)
		is, isObject := o.is.Blocks[name].(map[string]any)
		// The keys of an unknown block could be secrets themselves.
		isKnown := blocks.Find(name).Name != ""
		switch {
		case name == effective.TelemetryBlock:
			isChanged := func(key string) bool { return !reflect.DeepEqual(was[key], is[key]) }
			for _, key := range reporting {
				if isChanged(key) {
					reported = append(reported, key)
				}
			}
		case isInertBlock(name):
		case wasObject && isObject && isKnown:
			for _, key := range c.changedKeys(was, is) {
				if !isInert(name, key) {
					sort(key+" of "+name, areaOf(name, key), was[key], is[key])
				}
			}
		case name == effective.CORSBlock && lacksWitness && wasObject && !hasPolicy(c.now):
			c.add(nil, Changed, "", phrase("removes %s at @, so the gateway allows pages of other origins to call no endpoint", name))
		case o.is.Blocks[name] == nil && c.isJudgedRemoval(name, o):
		case o.is.Blocks[name] == nil && !isKnown && mayProtect(name):
			c.addAbout(name, o.endpoint, BlockRemoved, "", phrase("removes %s %s@; Binnacle does not know what that block did", shown(name), o.place()))
		default:
			sort(name, judgedBlocks[name], nil, nil)
		}
	}
	if len(harmless) > 0 {
		c.add(o.endpoint, Changed, "", phrase("changes %s %s@, which takes nothing away", words.And(harmless), o.place()))
	}
	if len(unread) > 0 {
		c.add(o.endpoint, Changed, "", phrase("changes %s %s@, where %s reads no such key", words.And(unread), o.place(), c.now.Gateway.Title()))
	}
	if len(reported) > 0 {
		text := phrase("changes %s of %s %s@, which can change what the manager sees", words.And(reported), effective.TelemetryBlock, o.place())
		c.add(o.endpoint, Changed, "", text)
	}
	if len(unjudged) > 0 {
		c.add(o.endpoint, NotJudged, "", phrase("changes %s %s@, which was not judged", words.And(unjudged), o.place()))
	}
}

// isJudgedRemoval reports whether the loss of a block is one of Enterprise's protections, which access compares.
func (c *comparison) isJudgedRemoval(name string, o owner) bool {
	wasFilter := effective.Settings{Blocks: map[string]any{name: o.was.Blocks[name]}}.LoadsIPFilter()
	isProtection := name == effective.PoliciesBlock || wasFilter
	return c.now.Gateway == effective.Enterprise && isProtection && c.explained[explanation{access, o.endpoint}]
}

// mayProtect reports whether a block belongs to a family that can refuse requests.
func mayProtect(name string) bool {
	family, _, _ := strings.Cut(name, "/")
	return slices.Contains([]string{"plugin", "auth", "security", "validation"}, family)
}
