package engine

import (
	"cmp"
	"context"
	"net/url"
	"regexp"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// escapingQueries escapes the parameters in the query of a url_pattern. Lura inserts
// them as they are, so that the value a&admin=1 would add a parameter.
func escapingQueries(_ *module.Env, remote *config.Backend, p proxy.Proxy) proxy.Proxy {
	pattern := queryOf(remote.URLPattern)
	params := routing.Param.FindAllStringSubmatchIndex(pattern, -1)
	if params == nil {
		return p
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		// Lura has put the client's own query behind that of the pattern.
		forwarded := strings.TrimPrefix(strings.TrimPrefix(r.URL.RawQuery, queryOf(r.Path)), "&")
		query := appendQuery(make([]byte, 0, 256), pattern, params, r.Params)
		if forwarded != "" && len(query) > 0 {
			query = append(query, '&')
		}
		if query = append(query, forwarded...); string(query) != r.URL.RawQuery {
			r.URL.RawQuery, r.URL.Fragment = string(query), ""
		}
		return p(ctx, r)
	}
}

func queryOf(target string) string {
	target, _, _ = strings.Cut(target, "#")
	_, query, _ := strings.Cut(target, "?")
	return query
}

// appendQuery fills in pattern. params are the matches of routing.Param in it.
func appendQuery(query []byte, pattern string, params [][]int, values map[string]string) []byte {
	done := 0
	for _, m := range params {
		from, to, name := m[0], m[1], pattern[m[2]:m[3]]
		value, ok := values[name]
		if !ok {
			continue
		}
		if isClaim(name) {
			value = cmp.Or(values[unescapedPrefix+name], value)
		}
		alone := (from == 0 || pattern[from-1] == '&') && (to == len(pattern) || pattern[to] == '&')
		switch {
		case isClaim(name): // two users must stay two
			value = escapeQueryValue(value)
		case alone && responseParam.MatchString(name): // in /next?{resp0_query}, a backend supplies encoded pairs
		case alone && !repeatsName(value, pattern): // in /products?{filter}, the client does
			value = asPairs.Replace(value)
		case alone || !isEncoded(value):
			value = escapeQueryValue(value)
		}
		query, done = append(append(query, pattern[done:from]...), value...), to
	}
	return append(query, pattern[done:]...)
}

var responseParam = regexp.MustCompile(`^Resp\d+_`)

// isEncoded reports whether text is one value that is percent-encoded already.
func isEncoded(text string) bool {
	if !strings.Contains(text, "%") || strings.ContainsAny(text, " &;#") {
		return false
	}
	_, err := url.QueryUnescape(text)
	return err == nil
}

// asPairs escapes what would end a query.
var asPairs = strings.NewReplacer(" ", "%20", "#", "%23")

// repeatsName reports whether pairs could replace a pair of pattern.
func repeatsName(pairs, pattern string) bool {
	for pair := range strings.FieldsFuncSeq(pairs, func(r rune) bool { return r == '&' || r == ';' }) {
		for own := range strings.SplitSeq(pattern, "&") {
			if strings.EqualFold(nameOfPair(pair), nameOfPair(own)) {
				return true
			}
		}
	}
	return false
}

// underscores follows PHP, for which user.id is user_id.
var underscores = strings.NewReplacer(".", "_", " ", "_")

// nameOfPair returns the name of a pair as any backend may read it. For many, id[] replaces id.
func nameOfPair(pair string) string {
	name, _, _ := strings.Cut(pair, "=")
	if decoded, err := url.QueryUnescape(name); err == nil {
		name = decoded
	}
	name, _, _ = strings.Cut(name, "[")
	return underscores.Replace(strings.TrimSpace(name))
}

// harmless restores characters that mean nothing in a query, so that backends get
// lists, times and addresses as they do from KrakenD.
var harmless = strings.NewReplacer("+", "%20", "%2C", ",", "%3A", ":", "%40", "@", "%2F", "/")

func escapeQueryValue(value string) string {
	if escaped := url.QueryEscape(value); escaped != value {
		return harmless.Replace(escaped)
	}
	return value
}
