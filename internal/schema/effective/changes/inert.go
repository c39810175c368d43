package changes

import (
	"reflect"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file knows the settings that reach no client and no backend. People skip a report that names them all.

// inert has such keys by their blocks. The keys outside extra_config have no block.
var inert = map[string][]string{
	"":                       {"name"},
	effective.RouterBlock:    {"disable_access_log", "logger_skip_paths"},
	effective.ValidatorBlock: {"operation_debug"},
	effective.CORSBlock:      {"debug"},
	"qos/circuit-breaker":    {"name", "log_status_change"},
}

// reporting has the keys of the telemetry block on which the verdict of a deploy depends.
var reporting = []string{"service_name", "deploy_env", "exporters", "layers", "skip_paths"}

func isInert(block, key string) bool { return slices.Contains(inert[block], key) }

func isInertBlock(name string) bool {
	return strings.HasPrefix(name, "telemetry/") || strings.HasPrefix(name, "documentation/")
}

// keepsEffect reports whether a changed key of a backend only spells out its default, or no longer does.
func (o owner) keepsEffect(key string) bool {
	if o.call.was == nil {
		return false
	}
	was, is := o.call.was.Config, o.call.is.Config
	isStatic := func(b *config.Backend) bool { return b.SD == "" || b.SD == "static" }
	switch key {
	case "method":
		return strings.EqualFold(was.Method, is.Method)
	case "sd":
		return isStatic(was) && isStatic(is)
	case "host":
		return slices.Equal(o.call.was.Hosts, o.call.is.Hosts) && slices.Equal(was.Host, is.Host)
	case "is_collection":
		return was.IsCollection == is.IsCollection
	case "disable_host_sanitize":
		return slices.Equal(was.Host, is.Host)
	}
	return false
}

// reads reports whether Lura has a key outside extra_config in the owner's place.
func (o owner) reads(key string) bool {
	shape := reflect.TypeFor[config.ServiceConfig]()
	switch {
	case o.isBackend:
		shape = reflect.TypeFor[config.Backend]()
	case o.endpoint != nil:
		shape = reflect.TypeFor[config.EndpointConfig]()
	}
	for field := range shape.Fields() {
		if field.Tag.Get("mapstructure") == key {
			return true
		}
	}
	return key == "$ref" // It shows that Enterprise is meant to run the file.
}
