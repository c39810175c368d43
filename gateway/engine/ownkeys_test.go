package engine

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// adviceOn returns what a check says about one key, which stands at a path such as
// "extra_config>router" of a level.
func adviceOn(t *testing.T, level, path, key string, value any) (said []api.Fault) {
	t.Helper()
	raw, pointer := schemaPlace{level, path}.with(key, value)
	faults, warnings := check(t.Context(), raw)
	for _, f := range slices.Concat(faults, warnings) {
		if f.Path == pointer {
			said = append(said, f)
		}
	}
	return said
}

func TestOwnKeysInTheirPlacesAndElsewhere(t *testing.T) {
	places := []schemaPlace{{"service", ".>tls"}}
	for _, level := range []string{"service", "endpoint", "backend"} {
		for _, path := range []string{".", "extra_config", "router", "proxy", "qos/ratelimit/router", "qos/ratelimit/proxy", "telemetry/opentelemetry", "telemetry/opentelemetry>layers", "@retry"} {
			places = append(places, schemaPlace{level, path})
		}
	}
	for _, k := range table.OwnKeys {
		if k.Places[0].List != "" { // a comment elsewhere
			continue
		}
		for _, p := range places {
			said := slices.DeleteFunc(adviceOn(t, p.level, p.path, k.Name, jsonObject{}), func(f api.Fault) bool { return !strings.Contains(f.Message, "here;") })
			placed := slices.ContainsFunc(k.Places, func(in module.Place) bool { return in.Block == p.path && in.Levels&schemaLevels[p.level] != 0 })
			if placed != (len(said) == 0) || len(said) > 1 || !placed && !strings.Contains(said[0].Message, k.Name) {
				t.Errorf("%s at %v: got %v", k.Name, p, said)
			}
		}
	}
}

func TestNearMissesOfOwnKeys(t *testing.T) {
	const limit = "qos/ratelimit/router"
	object := jsonObject{"a": 1}
	for _, c := range []struct {
		level, path, key string
		value            any
		want             string // empty for a comment
	}{
		{"service", "extra_config", "@clutser", object, "@cluster"},
		{"service", "extra_config", "@Cluster", object, "@cluster"},
		{"service", "extra_config", "cluster", object, "@cluster"},
		{"service", ".", "@clustr", object, "@cluster"},
		{"backend", "extra_config", "@retries", object, "@retry"},
		{"backend", "extra_config", "@retires", object, "@retry"},
		{"endpoint", ".", "@retries", 3, "@retry"},
		{"backend", "extra_config", "@healthcheck", object, "@health_check"},
		{"backend", "extra_config", "@health-checks", object, "@health_check"},
		{"backend", "extra_config", "@fail_over", false, "@failover"},
		{"service", "router", "@fastPath", false, "@fast_path"},
		{"service", "router", "@memory_limit", object, "@memory_limits"},
		{"service", ".", "@user-agent", "my gateway", "@user_agent"},
		{"service", "telemetry/opentelemetry", "@keep_rte", 1, "@keep_rate"},
		{"endpoint", limit, "@ip6_prefix", 64, "@ipv6_prefix"},
		{"endpoint", limit, "@scpoe", "group", "@scope"},
		{"endpoint", limit, "@scopes", "all nodes", "@scope"},
		{"endpoint", "extra_config", "@scpoe", "group", "@scope"},
		{"endpoint", "extra_config", "@scape", "group", "@scope"},
		{"service", "auth/api-keys>keys", "@nmae", "ACME Inc", "@name"},
		{"service", "redis>connection_pools", "@timout", "1s", "@timeout"},
		{"service", "redis>clusters", "@timeout", "1s", ""},
		{"endpoint", ".", "@scope", "public API, for partners", ""},
		{"endpoint", limit, "_scope", "group", ""},
		{"endpoint", ".", "@scopes", "orders:read", ""},
		{"endpoint", ".", "@score", 5, ""},
		{"endpoint", ".", "@retried", "by the client", ""},
		{"service", ".", "@clusters", []any{"eu", "us"}, ""},
		{"endpoint", "auth/validator", "@scopes", []any{"read"}, ""},
		{"endpoint", "proxy>static>data", "@scope", "group", ""},
		{"endpoint", "validation/json-schema>properties", "@scope", object, ""},
		{"endpoint", ".>@comment", "@scope", "group", ""},
		{"backend", ".>mapping", "@scope", "scope", ""},
	} {
		said := slices.DeleteFunc(adviceOn(t, c.level, c.path, c.key, c.value), func(f api.Fault) bool { return f.Stage != krakendfile.StageAdvice })
		if (c.want == "") != (len(said) == 0) || c.want != "" && !strings.Contains(said[0].Message, strconv.Quote(c.want)) {
			t.Errorf("%s in %s of the %s: got %v; want advice on %q", c.key, c.path, c.level, said, c.want)
		}
	}
	for _, key := range strings.Fields("@ @comment @description @name @note @todo @owner @docs @code @entry @user @path @rate @limits @health @cache @failure @source @test") {
		for _, p := range []schemaPlace{{"service", "."}, {"service", "extra_config"}, {"service", "router"}, {"endpoint", limit}, {"backend", "extra_config"}} {
			if said := adviceOn(t, p.level, p.path, key, "text"); said != nil {
				t.Errorf("%s at %v: got %v; want nothing", key, p, said)
			}
		}
	}
}
