//go:build e2e

package krakend

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"sort"
	"strings"
	"time"
)

// Same is a text that may differ between gateways: each match becomes As before answers are compared.
type Same struct {
	Text   string `json:"text"` // a regular expression
	As     string `json:"as"`
	Reason string `json:"reason"`
	re     *regexp.Regexp
}

// normalizer takes out what differs from run to run.
type normalizer struct {
	stage     *Stage
	addresses *strings.Replacer
	backend   string
}

func (s *Stage) normalizer(g *Gateway) *normalizer {
	for i := range s.Same {
		if s.Same[i].re == nil {
			s.Same[i].re = regexp.MustCompile(s.Same[i].Text)
		}
	}
	return &normalizer{stage: s, backend: "@BACKEND-ADDRESS@", addresses: strings.NewReplacer(
		g.addr, "@GW@", g.extra, "@GW2@", s.HTTP.addr, "@BACKEND-ADDRESS@", s.HTTP.refusing, "@REFUSING-ADDRESS@",
		s.Broker.addr, "@BROKER-ADDRESS@", g.dir, "@FOLDER@")}
}

var (
	jwtRE = regexp.MustCompile(`eyJ[A-Za-z0-9_-]+\.(eyJ[A-Za-z0-9_-]+)\.[A-Za-z0-9_-]*`)
	nowRE = regexp.MustCompile(`"now":"[^"]*"`)
	// clientPortRE finds the port of a connection that a client opened.
	clientPortRE = regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)
)

// text normalizes a string. length says whether the result stands for a text of the same length in every run.
func (n *normalizer) text(s string) (out string, length bool) {
	s = n.addresses.Replace(s)
	s = jwtRE.ReplaceAllStringFunc(s, func(t string) string {
		raw, _ := base64.RawURLEncoding.DecodeString(jwtRE.FindStringSubmatch(t)[1])
		var c map[string]any
		if json.Unmarshal(raw, &c) != nil {
			return t
		}
		for _, k := range []string{"exp", "nbf", "iat"} {
			if f, ok := c[k].(float64); ok && time.Since(time.Unix(int64(f), 0)).Abs() < 24*time.Hour {
				c[k] = 0
			}
		}
		raw, _ = json.Marshal(c)
		return "@JWT(" + strings.ReplaceAll(string(raw), `"`, "'") + ")@"
	})
	s = clientPortRE.ReplaceAllString(s, "127.0.0.1:@CLIENT@")
	before := s
	s = nowRE.ReplaceAllString(s, `"now":"@NOW@"`)
	for _, x := range n.stage.Same {
		s = x.re.ReplaceAllString(s, x.As)
	}
	return s, s == before
}

func (n *normalizer) headers(h Headers) Headers {
	out := Headers{}
	for k, v := range h {
		for _, x := range v {
			t, _ := n.text(x)
			out[k] = append(out[k], t)
		}
	}
	return out
}

func (n *normalizer) answer(a *Answer) {
	if a.Protocol == "HTTP/1.1" {
		a.Protocol = ""
	}
	a.Header, a.Trailer = n.headers(a.Header), n.headers(a.Trailer)
	delete(a.Header, "Date")
	body, length := n.text(string(a.Body))
	if !length {
		delete(a.Header, "Content-Length")
	}
	a.Body = Body(body).short()
}

func (n *normalizer) request(r *Request) {
	if r.Protocol == "HTTP/1.1" {
		r.Protocol = ""
	}
	r.Header = n.headers(r.Header)
	r.Path, _ = n.text(r.Path)
	r.Query, _ = n.text(r.Query)
	if r.Host, _ = n.text(r.Host); r.Host == n.backend {
		r.Host = ""
	}
	body, _ := n.text(string(r.Body))
	r.Body = Body(body).short()
}

func (n *normalizer) command(c *Command) {
	c.Header, c.Properties = n.headers(c.Header), n.headers(c.Properties)
	body, _ := n.text(string(c.Body))
	c.Body = Body(body).short()
}

// Compare says in what an outcome differs from the recorded one, or from the nearest of several.
func Compare(r Recorded, got Outcome) []string {
	best := compare(r.Outcome, got)
	for _, o := range r.Other {
		if d := compare(o, got); len(d) < len(best) {
			best = d
		}
	}
	return best
}

func compare(want, got Outcome) (diffs []string) {
	say := func(format string, args ...any) { diffs = append(diffs, fmt.Sprintf(format, args...)) }
	if len(want.Client) != len(got.Client) {
		say("client: recorded %s, got %s", answered(want.Client), answered(got.Client))
	}
	for i := range min(len(want.Client), len(got.Client)) {
		w, g, at := want.Client[i], got.Client[i], "answer"
		if len(want.Client) > 1 {
			at = fmt.Sprintf("answer %d", i+1)
		}
		value(&diffs, at+": status", w.Status, g.Status)
		value(&diffs, at+": error", w.Error, g.Error)
		value(&diffs, at+": number of equal ones", max(w.Times, 1), max(g.Times, 1))
		value(&diffs, at+": protocol", w.Protocol, g.Protocol)
		headers(&diffs, at+": header", w.Header, g.Header)
		headers(&diffs, at+": trailer", w.Trailer, g.Trailer)
		value(&diffs, at+": body", w.Body, g.Body)
	}
	if len(want.Backend) != len(got.Backend) {
		say("backend: recorded %s, got %s", asked(want.Backend), asked(got.Backend))
	}
	for i := range min(len(want.Backend), len(got.Backend)) {
		w, g, at := want.Backend[i], got.Backend[i], "backend"
		if len(want.Backend) > 1 {
			at = fmt.Sprintf("backend, request %d", i+1)
		}
		value(&diffs, at+": number of equal ones", max(w.Times, 1), max(g.Times, 1))
		value(&diffs, at+": method", w.Method, g.Method)
		value(&diffs, at+": path", w.Path, g.Path)
		value(&diffs, at+": query", w.Query, g.Query)
		value(&diffs, at+": host", w.Host, g.Host)
		value(&diffs, at+": protocol", w.Protocol, g.Protocol)
		headers(&diffs, at+": header", w.Header, g.Header)
		value(&diffs, at+": body", w.Body, g.Body)
	}
	var recorded, used Headers
	want.Broker, recorded = splitSafeguards(want.Broker)
	got.Broker, used = splitSafeguards(got.Broker)
	headers(&diffs, "broker: uses of", recorded, used)
	for i := range max(len(want.Broker), len(got.Broker)) {
		w, g := "nothing", "nothing"
		if i < len(want.Broker) {
			raw, _ := marshal(want.Broker[i])
			w = string(raw)
		}
		if i < len(got.Broker) {
			raw, _ := marshal(got.Broker[i])
			g = string(raw)
		}
		value(&diffs, fmt.Sprintf("broker, command %d", i+1), w, g)
	}
	return diffs
}

func value[T comparable](diffs *[]string, what string, want, got T) {
	if want != got {
		*diffs = append(*diffs, fmt.Sprintf("%s: recorded %s, got %s", what, quote(want), quote(got)))
	}
}

func quote(v any) string {
	if reflect.TypeOf(v).Kind() != reflect.String {
		return fmt.Sprint(v)
	}
	s := fmt.Sprintf("%q", v)
	if len(s) > 400 {
		s = s[:400] + "…"
	}
	return s
}

func headers(diffs *[]string, what string, want, got Headers) {
	names := map[string]bool{}
	for k := range want {
		names[k] = true
	}
	for k := range got {
		names[k] = true
	}
	l := make([]string, 0, len(names))
	for k := range names {
		l = append(l, k)
	}
	sort.Strings(l)
	for _, k := range l {
		if !reflect.DeepEqual(want[k], got[k]) {
			*diffs = append(*diffs, fmt.Sprintf("%s %s: recorded %q, got %q", what, http.CanonicalHeaderKey(k), want[k], got[k]))
		}
	}
}

func answered(l []Answer) string {
	if len(l) == 0 {
		return "no answer"
	}
	out := make([]string, len(l))
	for i, a := range l {
		out[i] = a.Error
		if a.Error == "" {
			out[i] = fmt.Sprint(a.Status)
		}
		if a.Times > 1 {
			out[i] += fmt.Sprintf(" %d times", a.Times)
		}
	}
	return strings.Join(out, ", ")
}

func asked(l []Request) string {
	if len(l) == 0 {
		return "no request"
	}
	out := make([]string, len(l))
	for i, r := range l {
		out[i] = r.Method + " " + r.Path
		if r.Times > 1 {
			out[i] += fmt.Sprintf(" %d times", r.Times)
		}
	}
	return strings.Join(out, ", ")
}
