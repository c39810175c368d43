// Package effective says what is in effect when a gateway runs a configuration: with the gateway's defaults and
// inheritance, and without the blocks that it ignores. Package changes compares two such configurations.
//
// The rules are those of KrakenD's libraries. The tests of cmd/internal/deploycheck compare them with e2e/stockgateway.
package effective

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Settings are those of the service, an endpoint or a backend, with references as they are written.
type Settings struct {
	// Keys has the members outside extra_config, by their names in lower case.
	Keys map[string]any
	// Blocks has the blocks that the gateway runs, by their current names.
	Blocks map[string]any
	// Ignored has the other blocks, by their written names.
	Ignored map[string]IgnoredBlock
	// OldNames lists the blocks that run, and are written with a name of KrakenD 1.
	OldNames []string
	// Pointer is the JSON pointer of the owner.
	Pointer string

	gateway Gateway
}

// PointerTo returns the JSON pointer of a block, by the name that the file gives it.
func (s Settings) PointerTo(block string) string {
	if i := slices.IndexFunc(s.OldNames, func(old string) bool { return currentName(old) == block }); i >= 0 {
		block = s.OldNames[i]
	}
	return s.Pointer + "/extra_config/" + krakendfile.EscapePointer(block)
}

// An IgnoredBlock is one that has no effect.
type IgnoredBlock struct {
	Why   Use
	Value any
}

// A File is a configuration as one gateway runs it.
type File struct {
	Settings
	Gateway   Gateway
	Endpoints []*Endpoint

	service config.ServiceConfig
	hosts   map[*config.Backend][]string
	router  router
}

// An Endpoint is one of a File.
type Endpoint struct {
	Settings
	// Name has the method and the path, as in "GET /users/{id}".
	Name string
	// Identity is the name as clients see it; see [route.Identity].
	Identity string
	// Config has only the blocks that are in effect, and so have its backends.
	Config *config.EndpointConfig
	Calls  []*Call
	// Validator is nil if the endpoint validates no tokens, and CORS if no policy covers it.
	Validator *Validator
	CORS      *Policy

	file *File
}

// A Call is a backend of an endpoint.
type Call struct {
	Settings
	Config *config.Backend
	// Hosts has references as they are written.
	Hosts []string
}

// Read returns what is in effect of a file without faults. It does not change the file.
func Read(source *krakendfile.File, g Gateway) *File {
	// The file's own document has placeholders in place of references, which would all be equal.
	var document map[string]any
	_ = exactjson.Unmarshal(source.Source.JSON, &document) // The file was decoded before.
	exactjson.Narrow(document)

	f := &File{Settings: g.settings(document, atService), Gateway: g, service: source.Config, hosts: map[*config.Backend][]string{}}
	if !decodeBlock(f.Blocks[RouterBlock], &f.router) && g != Binnacle && !HasReference(f.Blocks[RouterBlock]) {
		f.router.ReadsHeaders, f.router.TrustedProxies = nil, nil // Lura applies these only if it can decode all.
	}
	hosts := source.WrittenHosts()
	for i, parsed := range source.Config.Endpoints {
		e := &Endpoint{Settings: g.settings(itemOf(f.Keys["endpoints"], source.Endpoints[i]), atEndpoint), Config: new(*parsed), file: f}
		e.Pointer = fmt.Sprint("/endpoints/", source.Endpoints[i])
		e.Name = nameOf(parsed, e.Keys["endpoint"])
		e.Identity = route.Identity(e.Name)
		e.Config.ExtraConfig = e.Blocks
		e.Config.Backend = nil
		for j, backend := range parsed.Backend {
			c := &Call{Settings: g.settings(itemOf(e.Keys["backend"], j), atBackend), Config: new(*backend), Hosts: hosts[backend]}
			c.Pointer = fmt.Sprint(e.Pointer, "/backend/", j)
			c.Config.ExtraConfig = c.Blocks
			f.hosts[c.Config] = c.Hosts
			e.Config.Backend = append(e.Config.Backend, c.Config)
			e.Calls = append(e.Calls, c)
		}
		e.Validator = readValidator(e.Blocks[ValidatorBlock], g)
		e.CORS = e.readPolicy()
		f.Endpoints = append(f.Endpoints, e)
	}
	return f
}

// Service returns the settings of the service as Lura has them.
func (f *File) Service() *config.ServiceConfig { return &f.service }

// nameOf prefers the written path, because Lura's no longer tells /items:search from /items{search}.
func nameOf(e *config.EndpointConfig, written any) string {
	path, isText := written.(string)
	if !isText {
		return doors.Name(e)
	}
	return strings.ToUpper(e.Method) + " " + route.Template("/"+strings.TrimPrefix(path, "/"))
}

// itemOf returns an object of a list. As in KrakenD, a single value counts as a list.
func itemOf(list any, i int) map[string]any {
	if items, isList := list.([]any); isList && i < len(items) {
		list = items[i]
	}
	item, _ := list.(map[string]any)
	return item
}

func (g Gateway) settings(owner map[string]any, at level) Settings {
	s := Settings{Keys: map[string]any{}, Blocks: map[string]any{}, Ignored: map[string]IgnoredBlock{}, gateway: g}
	for key, value := range owner {
		s.Keys[strings.ToLower(key)] = value
	}
	extra, _ := s.Keys["extra_config"].(map[string]any)
	delete(s.Keys, "extra_config")
	for _, key := range slices.Sorted(maps.Keys(extra)) {
		name := currentName(key)
		switch use := g.use(key, at); {
		case extra[key] == nil:
		case use != Runs && !sharesKeyCache(name, extra[key]):
			s.Ignored[key] = IgnoredBlock{use, extra[key]}
		case name == key:
			s.Blocks[name] = extra[key]
		default:
			s.OldNames = append(s.OldNames, key)
			if extra[name] == nil { // The current name takes precedence.
				s.Blocks[name] = extra[key]
			}
		}
	}
	return s
}

// sharesKeyCache reports whether a block is a validator with nothing but the one key that the service's may have.
func sharesKeyCache(name string, block any) bool {
	settings, _ := block.(map[string]any)
	return name == ValidatorBlock && settings["shared_cache_duration"] != nil && settings["alg"] == nil
}

// decodeBlock fills in the fields whose values have the right type, and reports whether all have.
func decodeBlock(block, into any) bool {
	text, err := json.Marshal(block)
	return err == nil && json.Unmarshal(text, into) == nil
}

// HasReference reports whether a value has a part such as ${env:NAME}, which is filled in later.
func HasReference(value any) bool {
	text, _ := json.Marshal(value) // The value was decoded from JSON.
	return strings.Contains(string(text), "${")
}

// IsComment reports whether a key is a comment. Only binnacle-gateway has settings that begin with @, and $ref
// includes another file in KrakenD Enterprise.
func (f *File) IsComment(key string) bool {
	isOwnKey := f.Gateway == Binnacle && strings.HasPrefix(key, "@") && !strings.HasPrefix(key, "@comment")
	return blocks.IsComment(key) && !isOwnKey && key != "$ref"
}

// Plan returns the ways to the backends.
func (f *File) Plan() *doors.Plan {
	var all []*config.EndpointConfig
	for _, e := range f.Endpoints {
		all = append(all, e.Config)
	}
	plan := doors.NewPlan(all, f.hosts)
	if f.Gateway != Binnacle {
		return plan.Unguarded()
	}
	return plan
}

// HasEnterpriseBlocks reports whether a file has a block that only KrakenD Enterprise runs, in a place where it does.
func HasEnterpriseBlocks(source *krakendfile.File) bool {
	needs := func(extra config.ExtraConfig, at level) bool {
		if (Settings{Blocks: extra}).LoadsIPFilter() {
			return true
		}
		for key := range extra {
			if IsEnterpriseBlock(key) && Enterprise.use(key, at) == Runs {
				return true
			}
		}
		return false
	}
	return needs(source.Config.ExtraConfig, atService) || slices.ContainsFunc(source.Config.Endpoints, func(e *config.EndpointConfig) bool {
		return needs(e.ExtraConfig, atEndpoint) || slices.ContainsFunc(e.Backend, func(b *config.Backend) bool { return needs(b.ExtraConfig, atBackend) })
	})
}

// EditionOf returns the edition of KrakenD that a file is written for.
func EditionOf(source *krakendfile.File) Gateway {
	if HasEnterpriseBlocks(source) {
		return Enterprise
	}
	return Community
}

// Parse returns nil for what is no configuration of a gateway, or has faults.
func Parse(raw []byte) *krakendfile.File {
	source, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil
	}
	if f := krakendfile.Read(source, krakendfile.ToCheck); len(f.Faults) == 0 {
		return f
	}
	return nil
}
