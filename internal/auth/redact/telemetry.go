package redact

import (
	"regexp"
	"strings"
)

// This file gives each place in the telemetry of other senders the rule that a node has for it.
// Masking a masked text changes nothing, so stored telemetry can be masked again when it is read.

// A Place is a kind of attribute. Its zero value is any attribute that has no rule of its own.
type Place uint8

const (
	other Place = iota
	inRoute
	inPath
	inQuery
	inURL
	inHeader
	inSecretHeader
	inText
	inStack
)

// places has the attributes with a rule of their own, by their names and by the names of their labels.
//
// Source: OpenTelemetry's semantic conventions, old and new, and krakend-otel 0.14.0.
var places = byBothNames(map[Place][]string{
	inRoute: {"http.route", "url.template", "clientname"},
	inPath:  {"url.path", "user_agent.original", "http.user_agent"},
	inQuery: {"url.query"},
	inURL:   {"url.full", "url.original", "http.url", "http.target"},
	inText: {
		"error", "error.message", "exception.message", "message", "log.message", "log.record.original",
		"http.connection.error", "otel.status_description", "binnacle.error",
	},
	inStack: {"exception.stacktrace", "process.command_line", "process.command_args", "db.connection_string"},
})

var headerPrefixes = []string{
	"http.request.header.", "http.response.header.",
	"rpc.request.metadata.", "rpc.response.metadata.", "rpc.grpc.request.metadata.", "rpc.grpc.response.metadata.",
	"http_request_header_", "http_response_header_",
}

func byBothNames(all map[Place][]string) map[string]Place {
	byName := map[string]Place{}
	for place, names := range all {
		for _, name := range names {
			byName[name] = place
			byName[strings.ReplaceAll(name, ".", "_")] = place
		}
	}
	return byName
}

// PlaceOf returns the place of an attribute or a label.
func PlaceOf(name string) Place {
	if place, isKnown := places[name]; isKnown {
		return place
	}
	const shortestPrefix = len("http.request.header.")
	if len(name) <= shortestPrefix || name[0] != 'h' && name[0] != 'r' { // Most names end here.
		return other
	}
	for _, prefix := range headerPrefixes {
		header, isHeader := strings.CutPrefix(name, prefix)
		if isHeader && SecretHeader(strings.ToLower(header)) {
			return inSecretHeader
		}
		if isHeader {
			return inHeader
		}
	}
	return other
}

// PlaceInLog is PlaceOf for a field of a log record. Access logs name their fields freely, and have requests in them.
func PlaceInLog(name string) Place {
	place := PlaceOf(name)
	lower := strings.ToLower(name)
	switch {
	case place != other:
		return place
	case SecretHeader(lower) && !announcesID.MatchString(lower+"="):
		return inSecretHeader
	}
	return inHeader
}

// IsText reports whether the values of a place can quote anything. Masking them is slow.
func (p Place) IsText() bool { return p == inText || p == inStack }

// IsHeader reports whether a place is a header that is shown.
func (p Place) IsHeader() bool { return p == inHeader }

// IsURL reports whether the values of a place are URLs, with or without a host.
func (p Place) IsURL() bool { return p == inURL }

// Mask masks a value.
func (p Place) Mask(value string) string {
	var m Masker
	switch p {
	case inRoute:
		return Pattern(value)
	case inPath:
		return m.Path(value)
	case inQuery:
		return m.Query(value)
	case inURL:
		return maskURL(value, m.query)
	case inHeader:
		return m.Header(value)
	case inSecretHeader:
		return Redacted
	case inText:
		return m.Text(value)
	case inStack: // The names of classes and files can look generated.
		return m.quoted(value)
	}
	return withoutUserInfo(value)
}

// MaskCall is Mask for the span of a call. A node reports no value of its query, which a configuration may have set.
func (p Place) MaskCall(value string) string {
	switch p {
	case inQuery:
		return withoutValues(Masker{}.Path(value))
	case inURL:
		return maskURL(value, withoutValues)
	}
	return p.Mask(value)
}

// CutCall cuts the quoted call from the beginning of an error of net/http, as in `Get "URL": CAUSE`, and masks it. During
// an outage each request has another URL, which needs few rules, and the same cause. call is "" for any other text.
func CutCall(text string) (call, cause string) {
	call, cause, isQuoted := strings.Cut(text, `": `)
	method, url, _ := strings.Cut(call, ` "`)
	path, _, _ := strings.Cut(url, "?")
	isPlain := len(method) <= len("Options") && strings.HasPrefix(url, "http") && !strings.ContainsAny(url, "\"\n ") && !strings.ContainsAny(path, "=#")
	if !isQuoted || !isPlain {
		return "", text
	}
	var m Masker
	return m.CallError(m.Path(text[:len(call)+len(`": `)])), cause
}

// Pattern masks a route, which for the call of a stock KrakenD is its url_pattern. The query loses its values.
func Pattern(route string) string {
	path, query, hasQuery := strings.Cut(withoutUserInfo(route), "?")
	if hasLongWord(path) { // An endpoint such as /bnk_accounts keeps its name.
		path = Masker{}.Path(path)
	}
	if !hasQuery {
		return path
	}
	return path + "?" + withoutValues(query)
}

// SpanName masks the name of a span, which may end in a route or a path.
func SpanName(name string) string {
	before, _, hasQuery := strings.Cut(name, "?")
	lastWord := before[strings.LastIndexByte(before, ' ')+1:]
	if hasQuery && !strings.Contains(lastWord, "/") { // as in a statement for a database
		return withoutUserInfo(Masker{}.Path(name))
	}
	return Pattern(name)
}

// URL masks the query and the fragment of a link, and its credentials.
func URL(link string) string { return inURL.Mask(link) }

func maskURL(url string, maskQuery func(string) string) string {
	url = withoutUserInfo(Masker{}.Path(url))
	start := strings.IndexAny(url, "?#") + 1
	if start == 0 {
		return url
	}
	query, fragment, hasBoth := strings.Cut(url[start:], "#")
	if hasBoth {
		return url[:start] + maskQuery(query) + "#" + maskQuery(fragment)
	}
	return url[:start] + maskQuery(query)
}

func withoutUserInfo(text string) string {
	if strings.IndexByte(text, '@') < 0 || !strings.Contains(text, "://") {
		return text
	}
	return userInfo.apply(text)
}

// parameter matches what stands for a part of the request in a url_pattern: in the forms of the file, of Lura and of gin.
var parameter = regexp.MustCompile(`^(?:\{[\w.-]+\}|\{\{\.[\w.-]+\}\}|:[\w.-]+)$`)

// withoutValues masks all values of a query, apart from parameters and references.
func withoutValues(query string) string {
	e := edit{text: query}
	end := -1
	for pair := range strings.SplitSeq(query, "&") {
		end += len("&") + len(pair)
		name, value, _ := strings.Cut(pair, "=")
		switch {
		case strings.Trim(value, "=") == "": // a flag, or a bare token with or without padding
			if secretValue(name) && !standsForValue(name) {
				e.replace(end-len(pair), end, Redacted)
			}
		case value != Redacted && !standsForValue(value):
			e.replace(end-len(value), end, Redacted)
		}
	}
	return e.String()
}

func standsForValue(text string) bool {
	mayBeParameter := strings.HasPrefix(text, "{") || strings.HasPrefix(text, ":")
	return mayBeParameter && parameter.MatchString(text) || onlyReferences(text)
}
