package describe

import (
	"cmp"
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"regexp"
	"strings"

	"github.com/binnacle-project/binnacle/api/configschema"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Schema returns the JSON Schema of configurations.
func Schema() []byte {
	schema := coreSchema()
	defs := schema["$defs"].(jsonObject)
	defs["service_extra"], defs["endpoint_extra"], defs["backend_extra"] = extraSchema(module.AtService), extraSchema(module.AtEndpoint), extraSchema(module.AtBackend)
	return indented(schema)
}

type jsonObject = map[string]any

// typed is a schema of one type. Lura and the modules take null for a value that
// is not there.
func typed(name, description string) jsonObject {
	o := jsonObject{"type": []string{name, "null"}}
	if description != "" {
		o["description"] = description
	}
	return o
}

func listOf(items jsonObject, description string) jsonObject {
	o := typed("array", description)
	o["items"] = items
	return o
}

// duration is what time.ParseDuration takes; Lura takes what it cannot read for
// none, without a word.
func duration(description string) jsonObject {
	o := typed("string", description)
	o["pattern"] = `^$|^[+-]?0$|^[+-]?(([0-9]+(\.[0-9]*)?|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+$`
	return o
}

func must(o jsonObject, keys ...string) jsonObject { o["required"] = keys; return o }

// coreSchema is the part that Lura reads.
func coreSchema() jsonObject {
	str, num, flag := func(d string) jsonObject { return typed("string", d) }, func(d string) jsonObject { return typed("integer", d) }, func(d string) jsonObject { return typed("boolean", d) }
	strs := func(d string) jsonObject { return listOf(typed("string", ""), d) }
	ref := func(name string) jsonObject { return jsonObject{"$ref": "#/$defs/" + name} }
	of := func(properties jsonObject) jsonObject { return jsonObject{"type": "object", "properties": properties} }
	client := jsonObject{
		"max_idle_connections": num(""), "max_idle_connections_per_host": num(""), "idle_connection_timeout": duration(""), "response_header_timeout": duration(""),
		"expect_continue_timeout": duration(""), "dialer_timeout": duration(""), "dialer_fallback_delay": duration(""), "dialer_keep_alive": duration(""),
		"disable_keep_alives": flag(""), "disable_compression": flag(""),
	}
	service := jsonObject{
		"$schema": str("Where this schema is found, for editors."), "version": jsonObject{"const": 3, "description": "The version of the format."},
		"name": str("A name for people."), "port": num("The port to listen on. Each node sets its own."), "listen_ip": str("The address to listen on. Each node sets its own."),
		"host": strs("The default hosts for backends."), "timeout": duration("The default timeout for endpoints, such as 2s."), "cache_ttl": duration("How long clients may cache responses (Cache-Control)."),
		"read_timeout": duration(""), "write_timeout": duration(""), "idle_timeout": duration(""), "read_header_timeout": duration(""), "max_header_bytes": num(""),
		"output_encoding": str("json, json-collection, xml, negotiate, string or no-op."), "endpoints": listOf(ref("endpoint"), "The routes."), "async_agent": listOf(jsonObject{"type": "object"}, ""),
		"extra_config": ref("service_extra"), "debug_endpoint": flag(""), "echo_endpoint": flag(""), "disable_rest": flag("Allows paths that are not RESTful."), "sequential_start": flag(""),
		"use_h2c": flag(""), "max_shutdown_wait_time": duration(""),
		"plugin": typed("object", "It belongs to each node."), "tls": typed("object", "It belongs to each node."), "client_tls": typed("object", ""), "dns_cache_ttl": duration(""),
	}
	maps.Copy(service, client)
	return jsonObject{
		"$schema": "https://json-schema.org/draft/2020-12/schema", "$id": "https://binnacle.invalid/schema/config/" + configschema.Version,
		"title": "The gateway configuration that Binnacle nodes accept", "type": "object", "properties": service, "required": []string{"version"},
		"$defs": jsonObject{
			"endpoint": must(of(jsonObject{
				"endpoint": str("The path, such as /users/{id}."), "method": str("GET when not set."), "backend": listOf(ref("backend"), "The backends that the endpoint calls."),
				"concurrent_calls": num("Sends each backend call this many times at once, and takes the first successful response."), "timeout": duration("How long a request may take, with all its backend calls. The default is the service's timeout."), "cache_ttl": duration("How long clients may cache a response. It sets Cache-Control, and caches nothing in the gateway."), "input_query_strings": strs("Query parameters to forward to the backends."),
				"input_headers": strs("Headers to forward to the backends."), "output_encoding": str("json, json-collection, xml, negotiate or string; no-op, sse, ndjson, eventstream and streaming pass the backend's response through unchanged."), "extra_config": ref("endpoint_extra"),
			}), "endpoint", "backend"),
			"backend": of(jsonObject{
				"url_pattern": str("The path at the backend."), "host": strs("One or more addresses of the backend."), "method": str("The method of the call. The default is the endpoint's."), "encoding": str("json, safejson, xml, rss, string, no-op."),
				"is_collection": flag("The response is an array."), "target": str("The part of the response that is kept."), "allow": strs("Only these keys of the response are kept. Use dots for nested keys."), "deny": strs("These keys are removed from the response. Use dots for nested keys."), "group": str("The key under which the response is nested."),
				"mapping": typed("object", "New names of keys."), "sd": str("static or dns."), "sd_scheme": str("The scheme of hosts that are found by DNS. The default is http."), "disable_host_sanitize": flag("Uses the hosts exactly as written, for example as names for DNS discovery."),
				"input_headers": strs("Limits the headers that the endpoint forwards to this backend."), "input_query_strings": strs("Limits the query parameters that the endpoint forwards to this backend."), "extra_config": ref("backend_extra"),
			}),
		},
	}
}

// shapeSchema is what encoding/json decodes into a type.
func shapeSchema(t reflect.Type, depth int) jsonObject {
	if t.Kind() == reflect.Int { // however it is decoded
		return typed("integer", "")
	}
	open := reflect.TypeFor[json.Unmarshaler]()
	text := reflect.TypeFor[encoding.TextUnmarshaler]()
	if t.Implements(open) || reflect.PointerTo(t).Implements(open) || t.Implements(text) || reflect.PointerTo(t).Implements(text) || depth > 6 {
		return jsonObject{}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return shapeSchema(t.Elem(), depth+1)
	case reflect.String:
		return typed("string", "")
	case reflect.Bool:
		return typed("boolean", "")
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return typed("integer", "")
	case reflect.Float32, reflect.Float64:
		return typed("number", "")
	case reflect.Slice, reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 {
			return jsonObject{}
		}
		return listOf(shapeSchema(t.Elem(), depth+1), "")
	case reflect.Map:
		o := typed("object", "")
		o["additionalProperties"] = shapeSchema(t.Elem(), depth+1)
		return o
	case reflect.Struct:
		o := typed("object", "")
		properties := jsonObject{}
		fields(t, properties, depth)
		o["properties"] = properties
		return o
	}
	return jsonObject{}
}

func fields(t reflect.Type, into jsonObject, depth int) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case tag == "-" || !f.IsExported() && !f.Anonymous:
		case f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct:
			fields(f.Type, into, depth)
		case strings.Contains(options, "string"):
			into[cmp.Or(tag, f.Name)] = jsonObject{}
		default:
			into[cmp.Or(tag, f.Name)] = shapeSchema(f.Type, depth+1)
		}
	}
}

var markdownLink = regexp.MustCompile(`\[(.*?)\]\((.*?)\)`)

// extraSchema has the namespaces of one level by all their names.
func extraSchema(l module.Level) jsonObject {
	properties := jsonObject{}
	for _, n := range modules.Table.Namespaces {
		if n.Levels&l == 0 {
			continue
		}
		o := jsonObject{}
		if n.Support == module.Supported && n.Shape != nil {
			o = shapeSchema(reflect.TypeOf(n.Shape), 0)
			if reflect.TypeOf(n.Shape).Kind() == reflect.Struct {
				o["type"] = "object"
			}
			if n.Enterprise { // released schemas take any value for these, such as false
				delete(o, "type")
			}
			if n.TightenedAt&l != 0 { // and any value for their keys
				delete(o, "type")
				for key := range o["properties"].(jsonObject) {
					o["properties"].(jsonObject)[key] = jsonObject{}
				}
			}
		}
		describeKeys(o, n, l)
		switch {
		case n.Support == module.Ignored:
			o["description"] = "Ignored: " + n.Note
		case n.Support == module.Refused:
			o["description"] = "Refused, because without it " + n.Note
		case krakendfile.IsComment(n.Name):
			o["description"] = markdownLink.ReplaceAllString(n.Note, "$1")
		case n.Note != "":
			o["description"] = n.Note
		}
		for _, name := range n.Names() {
			properties[name] = o
		}
	}
	return jsonObject{"type": []string{"object", "null"}, "properties": properties}
}

// describeKeys adds the help on the keys of n to o, the schema of its block.
func describeKeys(o jsonObject, n *module.Namespace, l module.Level) {
	describe := func(key, text string) {
		if o["properties"] == nil {
			o["properties"] = jsonObject{}
		}
		keys := o["properties"].(jsonObject)
		if keys[key] == nil {
			keys[key] = jsonObject{}
		}
		keys[key].(jsonObject)["description"] = markdownLink.ReplaceAllString(text, "$1")
	}
	for key, text := range n.Help {
		describe(key, text)
	}
	for _, k := range n.Own {
		if cmp.Or(k.Levels, l)&l != 0 {
			describe(k.Name, k.Help)
		}
	}
}
