//go:build slow && !race

package deploycheck_test

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file makes the mistakes of people who edit a file by hand. Not each of them does harm.

// slip makes one mistake, and describes it. With mustStart, it makes none that can keep the gateway from starting.
func (ed editor) slip(file object, mustStart bool) string {
	slips := []func(object) string{ed.mistype, ed.changeEncoding, ed.breakCondition}
	if !mustStart {
		slips = append(slips, ed.repeatRoute, ed.forgetKey, ed.forgetUnit)
	}
	before := encode(file)
	for {
		what := pick(ed, slips)(file)
		if what != "" && !bytes.Equal(before, encode(file)) {
			return what
		}
	}
}

// blockOf returns the settings of a block of some owner, or nil.
func (ed editor) blockOf(file object, l level, name string) object {
	blocks, _ := pick(ed, owners(file, l))["extra_config"].(object)
	settings, _ := blocks[name].(object)
	return settings
}

func (ed editor) mistype(file object) string {
	settings := ed.blockOf(file, atEndpoint, "auth/validator")
	wrong := decode[object]([]byte(`{"audience": "shop", "roles": "admin", "cache_duration": "15m", "cache": "true", "leeway": 60,
		"operation_debug": 1, "propagate_claims": ["sub", "X-User"], "cipher_suites": ["TLS_AES_128_GCM_SHA256"], "failed_jwk_key_cooldown": 10}`))
	if ed.oneIn(4) {
		settings = ed.blockOf(file, atBackend, "backend/http")
		wrong = object{"return_error_details": true, "return_error_code": "true"}
	}
	if settings == nil {
		return ""
	}
	key := pick(ed, slices.Sorted(maps.Keys(wrong)))
	settings[key] = wrong[key]
	return "give the wrong type to " + key
}

func (ed editor) changeEncoding(file object) string {
	e := pick(ed, children(file, "endpoints"))
	backend := pick(ed, children(e, "backend"))
	if ed.oneIn(2) {
		delete(backend, "group")
	}
	if !ed.oneIn(3) {
		backend["encoding"] = pick(ed, []string{"no-op", "no-op", "string", "noop"})
	}
	if ed.oneIn(2) {
		e["output_encoding"] = pick(ed, []string{"string", "json-collection", "yaml", "noop", "no-op"})
	}
	return fmt.Sprintf("set the encodings to %v and %v", backend["encoding"], e["output_encoding"])
}

func (ed editor) breakCondition(file object) string {
	blocks, _ := pick(ed, owners(file, atBackend))["extra_config"].(object)
	conditions, _ := blocks["validation/cel"].([]any)
	if conditions == nil {
		return ""
	}
	condition := pick(ed, conditions).(object)
	typo := pick(ed, [][2]string{{"')", "'"}, {"req_params", "req_param"}, {"startsWith", "startswith"}})
	condition["check_expr"] = strings.Replace(condition["check_expr"].(string), typo[0], typo[1], 1)
	return fmt.Sprintf("write %s for %s in a condition", typo[1], typo[0])
}

func (ed editor) repeatRoute(file object) string {
	e := pick(ed, children(file, "endpoints"))
	name := pick(ed, []string{"{id}", "{other}"})
	path := parameter.ReplaceAllString(e["endpoint"].(string), name) + pick(ed, []string{"", "/history"})
	method := pick(ed, []string{methodOf(e), methodOf(e), "PATCH"})
	added := object{"endpoint": path, "method": method, "backend": []any{object{"url_pattern": "/history/" + name}}}
	file["endpoints"] = append(file["endpoints"].([]any), added)
	return "add " + method + " " + path
}

func (ed editor) forgetUnit(file object) string {
	if policy := ed.blockOf(file, atService, "security/cors"); policy != nil && ed.oneIn(2) {
		policy["max_age"] = 600
		return "forget the unit of max_age"
	}
	pick(ed, children(file, "endpoints"))["timeout"] = 3000
	return "forget the unit of a time limit"
}

func (ed editor) forgetKey(file object) string {
	key := pick(ed, []string{"alg", "jwk_url", "disable_jwk_security", "host"})
	if key == "host" {
		delete(file, key)
	} else {
		delete(ed.blockOf(file, atEndpoint, "auth/validator"), key)
	}
	return "forget " + key
}
