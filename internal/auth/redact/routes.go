package redact

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// This file finds the secrets in a path by its route. Without that, a key could not be told from the id of an order.

// A Route knows the secrets in the paths of one endpoint or url_pattern. A nil Route has none.
type Route struct {
	segments []string
	// secret has the indexes of the segments with a secret parameter.
	secret []int
	// keys has pairs of a fixed segment and its masked form.
	keys []string
}

// EndpointRoute returns the Route of an endpoint, or nil. Its fixed segments are public.
func EndpointRoute(route string) *Route { return newRoute(route, false) }

// CallRoute returns the Route of a url_pattern, or nil. A vendor's key can stand in its fixed segments.
func CallRoute(pattern string) *Route { return newRoute(pattern, true) }

func newRoute(pattern string, isCall bool) *Route {
	path, _, _ := strings.Cut(pattern, "?")
	mayHaveKey := isCall && HasLongWord(path)
	if !mayHaveKey && !strings.ContainsAny(path, "{:*<") {
		return nil
	}
	var r Route
	i := 0
	for segment := range strings.SplitSeq(path, "/") {
		name, isParameter := parameterOf(segment)
		switch {
		case isParameter && isSecretName(name):
			r.secret = append(r.secret, i)
		case mayHaveKey:
			fixed := strings.Replace(segment, name, "", 1) // The name of a parameter can look generated.
			if maskGenerated(fixed) != fixed {
				r.keys = append(r.keys, keysIn(segment)...)
			}
		}
		i++
	}
	if r.secret == nil && r.keys == nil {
		return nil
	}
	return &Route{strings.Split(path, "/"), r.secret, r.keys}
}

// braces matches a parameter within a segment.
var braces = regexp.MustCompile(`\{+[^{}]*\}+`)

// keysIn returns the fixed parts of a segment that have keys, each followed by its masked form.
func keysIn(segment string) (pairs []string) {
	for _, part := range braces.Split(segment, -1) {
		if masked := maskGenerated(part); masked != part {
			pairs = append(pairs, part, masked)
		}
	}
	return pairs
}

// parameterOf reads the forms {name}, {{.Name}}, {name:regexp}, :name, *name and <type:name>.
func parameterOf(segment string) (name string, found bool) {
	start := strings.IndexAny(segment, "{<")
	switch {
	case strings.HasPrefix(segment, ":"), strings.HasPrefix(segment, "*"):
		return segment[1:], true
	case start < 0:
		return "", false
	case segment[start] == '<':
		name, _, _ = strings.Cut(segment[start+1:], ">")
		return name[strings.IndexByte(name, ':')+1:], true
	}
	name = strings.TrimLeft(segment[start:], "{.*")
	if end := strings.IndexAny(name, ":}"); end >= 0 {
		name = name[:end]
	}
	return name, true
}

var (
	// secretNames make any name secret of which they are a word.
	secretNames = setOf("token secret password passwd passphrase pwd apikey appkey accesskey accesstoken authtoken jwt otp totp " +
		"signature credential credentials nonce hmac bearer session")
	// vagueNames are secret alone, or after one of their purposes: a reset_code is, and a country_code is not.
	vagueNames = setOf("key code pin sig auth ticket invite invitation")
	purposes   = setOf("api app access auth private license licence reset verify verification confirm confirmation activation " +
		"recovery invite invitation login signing subscription")
)

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

// isSecretName judges the name of a parameter by its whole words, as in reset_token or resetToken.
func isSecretName(name string) bool {
	if len(name) < len("key") || strings.EqualFold(name[len(name)-len("id"):], "id") {
		return false
	}
	words := wordsOf(name)
	for i, word := range words {
		hasPurpose := len(words) == 1 || i > 0 && purposes[words[i-1]]
		if secretNames[word] || vagueNames[word] && hasPurpose {
			return true
		}
	}
	return false
}

// wordsOf returns the words of a name in lower case.
func wordsOf(name string) (words []string) {
	for part := range strings.FieldsFuncSeq(name, func(r rune) bool { return !unicode.IsLetter(r) }) {
		start, previous := 0, ' '
		for i, r := range part {
			if unicode.IsUpper(r) && unicode.IsLower(previous) {
				words = append(words, strings.ToLower(part[start:i]))
				start = i
			}
			previous = r
		}
		words = append(words, strings.ToLower(part[start:]))
	}
	return words
}

// Keys masks the fixed keys of the route in a text, such as the route itself or the name of a span.
func (r *Route) Keys(text string) string {
	if r == nil {
		return text
	}
	for pair := range slices.Chunk(r.keys, 2) {
		text = strings.ReplaceAll(text, pair[0], pair[1])
	}
	return text
}

// URL masks a URL or a path of the route. It can have a prefix that the route lacks, and a value can have slashes.
func (r *Route) URL(url string) string {
	url = r.Keys(url)
	if r == nil || r.secret == nil {
		return url
	}
	start, end := 0, len(url)
	if i := strings.IndexAny(url, "?#"); i >= 0 {
		end = i
	}
	if _, rest, hasHost := strings.Cut(url[:end], "://"); hasHost && !strings.HasPrefix(url, "/") {
		host, _, _ := strings.Cut(rest, "/")
		start = end - len(rest) + len(host)
	}
	segments := strings.Split(url[start:end], "/")
	more := max(len(segments)-len(r.segments), 0)
	for _, i := range r.secret {
		first := i
		if !r.begins(segments, i) {
			first += more
		}
		for j := first; j <= i+more && j < len(segments); j++ {
			if segments[j] != "" {
				segments[j] = Redacted
			}
		}
	}
	return url[:start] + strings.Join(segments, "/") + url[end:]
}

// SpanName masks the name of a span. That can have the route, which stays, or the path, as that of a stock KrakenD has.
func (r *Route) SpanName(name string) string {
	start := strings.IndexByte(name, '/')
	if r == nil || r.secret == nil || start < 0 {
		return r.Keys(name)
	}
	segments, i := strings.Split(name[start:], "/"), r.secret[0]
	if i < len(segments) {
		own, _ := parameterOf(r.segments[i])
		if named, _ := parameterOf(segments[i]); strings.EqualFold(named, own) {
			return r.Keys(name)
		}
	}
	return name[:start] + r.URL(name[start:])
}

// begins reports whether the first n segments of a path fit those of the route.
func (r *Route) begins(segments []string, n int) bool {
	for i, own := range r.segments[:min(n, len(segments))] {
		if _, isParameter := parameterOf(own); !isParameter && r.Keys(own) != segments[i] {
			return false
		}
	}
	return true
}

// quotedPath matches the path of a URL in a text.
var quotedPath = rule{pattern: regexp.MustCompile(`://[^\s/"]+/([^\s"?#]+)`)}

// Text masks an error of a request to the route. The calls that it quotes can have a secret parameter anywhere.
func (r *Route) Text(text string) string {
	text = r.Keys(text)
	if r == nil || r.secret == nil || !strings.Contains(text, "://") {
		return text
	}
	return quotedPath.apply(text)
}

// CallPattern masks the keys in the path of a url_pattern.
func CallPattern(pattern string) string { return CallRoute(pattern).Keys(pattern) }

// inLongWord says which bytes can be a part of a generated key.
var inLongWord = func() (table [256]bool) {
	for b := range table {
		table[b] = b > unicode.MaxASCII || isAlphanumeric(rune(b)) || b == '_' || b == '+' || b == '-'
	}
	return table
}()

// HasLongWord reports whether a text can have a generated key. It reads each word from its far end, and so skips most bytes.
func HasLongWord[T string | []byte](text T) bool {
	for start := 0; start+minGenerated <= len(text); {
		i := start + minGenerated - 1
		for i >= start && inLongWord[text[i]] {
			i--
		}
		if i < start {
			return true
		}
		start = i + 1
	}
	return false
}
