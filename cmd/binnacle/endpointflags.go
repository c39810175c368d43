package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/jsonedit"
)

type object = map[string]any

// endpointSetting is a flag that sets one key of an endpoint.
type endpointSetting struct {
	flag, usage string
	block       *endpoints.Namespace // nil for a key of the endpoint itself
	key         string
	parse       func(string) (any, error)
	// needs are keys without which this one has no effect, with their defaults.
	needs object
}

var endpointSettings = []endpointSetting{
	{"timeout", "request timeout (`DURATION`)", nil, "timeout", asDuration, nil},
	{"cache-ttl", "how long clients may cache responses (`DURATION`)", nil, "cache_ttl", asDuration, nil},
	{"headers", "headers to forward to the backends (`LIST`)", nil, "input_headers", asList, nil},
	{"query-strings", "query parameters to forward to the backends (`LIST`)", nil, "input_query_strings", asList, nil},
	{"rate-limit", "maximum requests per period (`NUMBER`)", &endpoints.RateLimit, "max_rate", asNumber, nil},
	{"client-rate-limit", "maximum requests per period for each client address (`NUMBER`)", &endpoints.RateLimit, "client_max_rate", asNumber, object{"strategy": "ip"}},
	{"rate-limit-scope", "whether --rate-limit applies to each node or to the whole group (`node|group`)", &endpoints.RateLimit, "@scope", asText, nil},
	{"every", "period of both rate limits (`DURATION`; default 1s)", &endpoints.RateLimit, "every", asDuration, nil},
	{"jwk-url", "validate JWTs with the keys at this `URL`; the default algorithm is RS256", &endpoints.Validator, "jwk_url", asText, object{"alg": "RS256", "cache": true}},
	{"roles", "roles, at least one of which a token must have (`LIST`)", &endpoints.Validator, "roles", asList, object{"roles_key": "roles"}},
}

func asText(s string) (any, error) { return s, nil }

// asDuration turns days, weeks and years into hours, because a configuration lacks those units.
// Other text stays as it was typed, and the manager checks it.
func asDuration(s string) (any, error) {
	if d, err := timerange.ParseDuration(s); err == nil && strings.ContainsAny(s, "dwy") {
		return d.String(), nil
	}
	return s, nil
}

func asList(s string) (any, error) { return strings.Fields(strings.ReplaceAll(s, ",", " ")), nil }

func asNumber(s string) (any, error) {
	var n float64
	if json.Unmarshal([]byte(s), &n) != nil || n < 0 {
		return nil, errors.New("want a number of 0 or more")
	}
	return n, nil
}

// endpointFlags are what most people change in an endpoint.
type endpointFlags struct {
	file     string
	content  []byte // of file: standard input can be read only once
	backends []string
}

func (e *endpointFlags) register(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&e.file, "file", "f", "", "read the whole endpoint from a JSON `FILE`, or from standard input with -")
	f.StringArrayVar(&e.backends, "backend", nil, "the `URL` of a backend, or only its host or its path; give one for each backend, in order")
	for _, s := range endpointSettings {
		f.String(s.flag, "", s.usage)
	}
}

func (e *endpointFlags) given(cmd *cobra.Command) bool {
	return e.file != "" || len(e.backends) > 0 || slices.ContainsFunc(endpointSettings, func(s endpointSetting) bool { return cmd.Flags().Changed(s.flag) })
}

// apply returns the endpoint at path with the changes that the flags ask for.
func (e *endpointFlags) apply(cmd *cobra.Command, text []byte, path string) (_ []byte, err error) {
	if e.file != "" {
		if e.content == nil {
			if e.content, err = readFile(cmd.InOrStdin(), e.file); err != nil {
				return nil, err
			}
		}
		text, _ = krakendfile.Written(e.content)
	}
	if fault := krakendfile.CheckSyntax(text); fault != nil {
		return nil, usageError{fmt.Errorf("%s: %s", cmp.Or(e.file, "the endpoint"), fault)}
	}
	var endpoint object
	if err := exactjson.Unmarshal(text, &endpoint); err != nil {
		return nil, err
	}
	if len(e.backends) > 0 {
		setBackends(endpoint, e.backends, path)
	}
	for _, s := range endpointSettings {
		if f := cmd.Flags().Lookup(s.flag); f.Changed {
			if err := s.set(endpoint, f.Value.String()); err != nil {
				return nil, usageError{fmt.Errorf("--%s %q: %w", s.flag, f.Value, err)}
			}
		}
	}
	var changed bytes.Buffer
	enc := json.NewEncoder(&changed)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(endpoint); err != nil {
		return nil, err
	}
	return jsonedit.Apply(text, jsonedit.Operation{Op: "replace", Value: changed.Bytes()})
}

// setBackends gives the endpoint one backend for each address. Those that it has
// keep their other settings.
func setBackends(endpoint object, addresses []string, path string) {
	old, _ := endpoint["backend"].([]any)
	backends := make([]object, len(addresses))
	for i, address := range addresses {
		b := object{"url_pattern": path}
		if i < len(old) {
			b = objectOf(old[i])
		}
		host, scheme := address, 0
		if at := strings.Index(address, "://"); at >= 0 && address[0] != '/' {
			scheme = at + len("://")
		}
		if at := strings.IndexByte(address[scheme:], '/'); at >= 0 {
			host, b["url_pattern"] = address[:scheme+at], address[scheme+at:]
		}
		if host != "" {
			b["host"] = []string{host}
		}
		backends[i] = b
	}
	endpoint["backend"] = backends
}

// set changes the setting. The empty value removes it, and the blocks that it leaves empty.
func (s endpointSetting) set(endpoint object, value string) error {
	if s.block == nil {
		return s.setIn(endpoint, value)
	}
	extra := objectOf(endpoint["extra_config"])
	name := s.block.In(extra)
	block := objectOf(extra[name])
	err := s.setIn(block, value)
	extra[name] = block
	if len(block) == 0 {
		delete(extra, name)
	}
	endpoint["extra_config"] = extra
	if len(extra) == 0 {
		delete(endpoint, "extra_config")
	}
	return err
}

func (s endpointSetting) setIn(o object, value string) (err error) {
	if value == "" {
		if o[s.key] != nil {
			maps.DeleteFunc(o, func(key string, _ any) bool { return key == s.key || s.needs[key] != nil })
		}
		return nil
	}
	for key, fallback := range s.needs {
		if o[key] == nil && o[s.key] == nil {
			o[key] = fallback
		}
	}
	o[s.key], err = s.parse(value)
	return err
}

func objectOf(v any) object {
	if o, ok := v.(object); ok {
		return o
	}
	return object{}
}
