package mistakes

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file has the rules for the settings that all endpoints share.

func (f *finder) stopsStart(pointer, what, remedy string) {
	f.broken(nil, pointer, what, changes.Phrase{Before: "gives ", After: " " + what + doesNotStart + "; " + remedy})
}

func (f *finder) listener() {
	service := f.File.Service()
	if service.Port < 0 || service.Port > math.MaxUint16 {
		f.stopsStart("/port", "a port that does not exist", "use one up to 65535")
	}
	if lacksKeys(service.TLS) {
		f.stopsStart("/tls", "a tls without a complete pair of keys", "give a public_key and a private_key, or set disabled")
	}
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

func (f *finder) unreadableFile() {
	const removeOrFill = `remove the key, or write a duration such as "3s"`

	age, hasAge := settingsOf(f.File.Settings, effective.CORSBlock)["max_age"]
	if _, isText := age.(string); hasAge && !isText {
		f.stopsStart(f.File.PointerTo(effective.CORSBlock)+"/max_age", "a max_age of "+effective.CORSBlock+" that is no text", `write a duration such as "12h"`)
	}
	for _, field := range krakendfile.Fields(reflect.TypeFor[config.ServiceConfig](), true) {
		if field.Type == reflect.TypeFor[time.Duration]() && f.File.Keys[field.Key] == "" {
			f.stopsStart("/"+field.Key, "an empty "+field.Key, removeOrFill)
		}
	}
	for _, e := range f.File.Endpoints {
		for _, key := range []string{"timeout", "cache_ttl"} {
			if e.Keys[key] == "" {
				f.broken(e, e.Pointer+"/"+key, key, changes.Phrase{Before: "gives ", After: " an empty " + key + doesNotStart + "; " + removeOrFill})
			}
		}
	}
	if f.IsMarked {
		f.stopsStart("", "its settings with a byte order mark or in UTF-16", "save and send the file as plain UTF-8")
	}
}

// lacksUnit reports whether a duration is too short to be meant. A bare number counts nanoseconds.
func lacksUnit(d time.Duration) bool { return d > 0 && d < time.Millisecond }

func (f *finder) serviceDurations() {
	const failsRequests, failsCalls = "each request fails", "each call to a backend fails"

	s := f.File.Service()
	for _, d := range []struct {
		key, effect string
		value       time.Duration
	}{
		{"read_timeout", failsRequests, s.ReadTimeout},
		{"read_header_timeout", failsRequests, s.ReadHeaderTimeout},
		{"write_timeout", failsRequests, s.WriteTimeout},
		{"dialer_timeout", failsCalls, s.DialerTimeout},
		{"response_header_timeout", failsCalls, s.ResponseHeaderTimeout},
		{"idle_timeout", "", s.IdleTimeout},
		{"idle_connection_timeout", "", s.IdleConnTimeout},
		{"expect_continue_timeout", "", s.ExpectContinueTimeout},
		{"dialer_keep_alive", "", s.DialerKeepAlive},
		{"dialer_fallback_delay", "", s.DialerFallbackDelay},
		{"dns_cache_ttl", "", s.DNSCacheTTL},
		{"max_shutdown_wait_time", "", s.MaxShutdownDuration},
		{"cache_ttl", "", s.CacheTTL},
	} {
		switch {
		case !lacksUnit(d.value):
		case d.effect == "":
			f.say(Suspect, nil, "/"+d.key, `%s is less than a millisecond; a duration needs a unit, as in "3s"`, d.key)
		default:
			f.say(Broken, nil, "/"+d.key, `%s is less than a millisecond, so %s; a duration needs a unit, as in "3s"`, d.key, d.effect)
		}
	}
}

// origins finds the entries that no browser sends.
func (f *finder) origins() {
	check := func(e *effective.Endpoint, owner effective.Settings) {
		list, _ := settingsOf(owner, effective.CORSBlock)["allow_origins"].([]any)
		for i, item := range list {
			origin, isText := item.(string)
			_, host, hasScheme := strings.Cut(origin, "://")
			isBare := !hasScheme && !strings.Contains(origin, "*") && origin != "null"
			if isText && !effective.HasReference(origin) && (strings.Contains(host, "/") || isBare) {
				const text = "entry %d of allow_origins matches nothing; an origin has a scheme and a host, and no path or trailing slash"
				f.say(Advice, e, fmt.Sprintf("%s/allow_origins/%d", owner.PointerTo(effective.CORSBlock), i), text, i+1).what = origin
			}
		}
	}
	check(nil, f.File.Settings)
	for _, e := range f.File.Endpoints {
		check(e, e.Settings)
	}
}

// browserMethod is advice, because only servers may call the endpoint. Package changes finds what browsers lose.
func (f *finder) browserMethod(e *effective.Endpoint) {
	methods := []any{settingsOf(e.Settings, effective.CORSBlock)["allow_methods"], settingsOf(f.File.Settings, effective.CORSBlock)["allow_methods"]}
	was := f.earlier[e.Identity]
	isLost := was != nil && was.CORS != nil && was.CORS.AllowsMethod
	if e.CORS == nil || e.CORS.AllowsMethod || e.IsCatchAll() || isLost || effective.HasReference(methods) {
		return
	}
	f.say(Advice, e, e.Pointer, "browsers on other origins cannot call this endpoint, because allow_methods of security/cors lacks %s", e.Method())
}
