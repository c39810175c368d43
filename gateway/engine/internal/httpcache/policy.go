package httpcache

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// directives are those of Cache-Control, by lowercase name.
type directives map[string]string

// directivesOf parses Cache-Control. Of repeated directives, the first counts.
func directivesOf(h http.Header) directives {
	if h["Cache-Control"] == nil {
		return nil
	}
	d := directives{}
	for _, line := range h["Cache-Control"] {
		quoted, escaped, start := false, false, 0
		for i, c := range []byte(line + ",") {
			switch {
			case escaped:
				escaped = false
			case quoted && c == '\\':
				escaped = true
			case c == '"':
				quoted = !quoted
			case !quoted && (c == ',' || c == ';'): // a semicolon is a common mistake
				name, value, _ := strings.Cut(line[start:i], "=")
				if name = strings.ToLower(strings.TrimSpace(name)); !d.has(name) {
					d[name] = strings.Trim(value, "\" \t")
				}
				start = i + 1
			}
		}
		if quoted { // the rest is unreadable, and may say private
			d["no-store"] = ""
		}
	}
	return d
}

// has reports whether any of the directives is present.
func (d directives) has(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, ok := d[name]
		return ok
	})
}

// seconds parses delta-seconds (section 1.2.2). An invalid value is 0.
func seconds(s string) time.Duration {
	n, err := strconv.ParseUint(strings.TrimSpace(s), 10, 31)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0
	}
	return time.Duration(n) * time.Second
}

// allowsAuthorized reports whether a response may be shared despite Authorization (section 3.5).
func (d directives) allowsAuthorized() bool { return d.has("public", "s-maxage", "must-revalidate") }

// mayStore reports whether a shared cache may store a response and could use it (section 3).
func mayStore(req *http.Request, status int, h http.Header) bool {
	d := directivesOf(h)
	switch {
	case status < 200, status == http.StatusPartialContent, status == http.StatusNotModified,
		status == http.StatusPreconditionRequired, status == http.StatusTooManyRequests, // RFC 6585
		status == http.StatusRequestHeaderFieldsTooLarge, status == http.StatusNetworkAuthenticationRequired,
		d.has("must-understand") && http.StatusText(status) == "",
		d.has("no-store", "private"), directivesOf(req.Header).has("no-store"),
		req.Header["Authorization"] != nil && !d.allowsAuthorized(),
		h["Set-Cookie"] != nil && !d.has("public", "s-maxage"), // allowed, but most likely personal
		slices.Contains(varyOf(h), "*"):
		return false
	}
	return d.has("max-age", "s-maxage") || h["Expires"] != nil ||
		status == http.StatusOK && (hasValidator(h) || d.has("stale-if-error"))
}

func hasValidator(h http.Header) bool { return h["Etag"] != nil || h["Last-Modified"] != nil }

// varyOf returns the request fields that select a response. An encoded response depends
// on Accept-Encoding even if the backend does not say so.
func varyOf(h http.Header) (names []string) {
	for _, list := range h["Vary"] {
		for name := range strings.SplitSeq(list, ",") {
			names = append(names, http.CanonicalHeaderKey(strings.TrimSpace(name)))
		}
	}
	if h["Content-Encoding"] != nil {
		names = append(names, "Accept-Encoding")
	}
	return names
}

// freshness says how long a response can be used without asking the backend.
type freshness struct {
	directives
	born     time.Time // when its age was zero
	lifetime time.Duration
}

// freshnessOf follows sections 4.2.1 and 4.2.3. It never guesses a lifetime.
func freshnessOf(h http.Header, sent, received time.Time) freshness {
	date, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		date = received
	}
	age, _, _ := strings.Cut(h.Get("Age"), ",")
	f := freshness{directives: directivesOf(h), born: received.Add(-max(received.Sub(date), seconds(age)+received.Sub(sent)))}
	if f.has("s-maxage") {
		f.lifetime = seconds(f.directives["s-maxage"])
	} else if f.has("max-age") {
		f.lifetime = seconds(f.directives["max-age"])
	} else if expires, err := http.ParseTime(h.Get("Expires")); err == nil {
		f.lifetime = max(0, expires.Sub(date))
	}
	return f
}

// satisfies reports whether the response can serve a request without validation.
func (f freshness) satisfies(asked directives) bool {
	age := time.Since(f.born)
	if f.has("no-cache") || asked.has("no-cache") || asked.has("max-age") && age >= seconds(asked["max-age"]) {
		return false
	}
	left := f.lifetime - age
	if tolerated, ok := asked["max-stale"]; ok && f.mayBeStale() {
		return tolerated == "" || -left <= seconds(tolerated)
	}
	return left > seconds(asked["min-fresh"])
}

// replacesError reports whether the response can stand in for a failure (RFC 5861).
func (f freshness) replacesError(asked directives) bool {
	allows := func(d directives) bool {
		tolerated, ok := d["stale-if-error"]
		return ok && (tolerated == "" || time.Since(f.born)-f.lifetime <= seconds(tolerated))
	}
	return f.mayBeStale() && (allows(f.directives) || allows(asked))
}

// mayBeStale follows section 4.2.4.
func (f freshness) mayBeStale() bool {
	return !f.has("no-cache", "must-revalidate", "proxy-revalidate", "s-maxage")
}
