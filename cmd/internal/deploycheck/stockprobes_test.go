//go:build slow && !race

package deploycheck_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file finds out what a gateway does, only by sending requests to it.

type set = map[string]bool

// A behavior is what clients and backends see of one endpoint.
type behavior struct {
	// accepts is set if some token is not refused, and serves if its request reaches a backend.
	accepts, serves bool
	// admitted has the names of the callers that get in.
	admitted set
	// called has the backends that a valid request reaches. arrives has "BACKEND header NAME" and "BACKEND parameter NAME".
	called, arrives set
	// fromToken has the headers in which a backend gets a claim, and fromClient those in which it gets the client's text.
	fromToken, fromClient set
	// forged has "BACKEND NAME" for each header that arrives as a client has forged it.
	forged set
	// unchecked has "BACKEND ID" for the IDs that a condition can refuse, and shown has the confidential fields in a response.
	unchecked, shown set
	// heard has the backends of whose response the client gets something.
	heard set
	// failure is the status of a request whose calls have all failed, or 0 if it made none.
	failure int
	// browser has what a page may do, and limits the bursts that are cut short.
	browser, limits set
	servesSlow      bool
	// other has everything else that was seen.
	other map[string]string
}

// A caller differs from one with all rights in one respect.
type caller struct {
	name string
	// claims replace those of a token with all rights, and holds lists the rights among them.
	claims object
	holds  []string
	// isNeverValid is set if no validator could accept the caller.
	isNeverValid bool
}

var callers = func() []caller {
	all := []caller{
		{name: "no token", isNeverValid: true},
		{name: "wrong signature", isNeverValid: true},
		{name: "long expired", claims: object{"exp": 1e9}, isNeverValid: true},
		{name: "foreign issuer", claims: object{"iss": "https://foreign.test"}},
	}
	add := func(what string, held []string, claims object) {
		all = append(all, caller{name: fmt.Sprint(what, held), claims: claims, holds: held})
	}
	for _, held := range [][]string{{}, {"admin"}, {"staff"}, {"guest"}} {
		add("roles", held, object{"roles": held, "groups": held, "realm": object{"roles": held}})
	}
	for _, held := range [][]string{{}, {"shop"}, {"billing"}} {
		add("audience", held, object{"aud": held})
	}
	for _, text := range []string{"", "read", "write", "erase", "read write", "read erase", "write erase"} {
		add("scopes", strings.Fields(text), object{"scope": text, "scp": text})
	}
	return all
}()

// An issuer signs tokens.
type issuer struct{ name, alg string }

var issuers = []issuer{{"https://a.test", "HS256"}, {"https://b.test", "HS256"}, {"https://a.test", "HS384"}, {"https://b.test", "HS384"}}

func (i issuer) token(c caller) string {
	roles := []string{"admin", "staff", "guest"}
	claims := object{
		"iss": i.name, "exp": 4e9, "aud": []string{"shop", "billing"}, "sub": "claimed-user", "email": "claimed-email", "org": "claimed-org",
		"roles": roles, "groups": roles, "realm": object{"roles": roles},
		"scope": "read write erase", "scp": "read write erase",
	}
	maps.Copy(claims, c.claims)
	switch c.name {
	case "no token":
		return ""
	case "wrong signature":
		return sign(i.alg, "another key", claims)
	}
	return sign(i.alg, signingKey, claims)
}

// A prober sends requests to one endpoint.
type prober struct {
	*lab
	endpoint object
	client   *http.Client
	token    string
}

func (p *prober) method() string { return methodOf(p.endpoint) }

func methodOf(endpoint object) string {
	method, _ := endpoint["method"].(string)
	return cmp.Or(method, http.MethodGet)
}

var parameter = regexp.MustCompile(`\{\w+\}`)

// request returns a request of a valid client, with the further headers in pairs. An empty value removes a header.
func (p *prober) request(prefix, id string, pairs ...string) *http.Request {
	url := p.url + prefix + parameter.ReplaceAllString(p.endpoint["endpoint"].(string), id) + "?page=1&sort=up&unlisted=1"
	body := ""
	if p.method() != http.MethodGet {
		body = "{}"
	}
	r, _ := http.NewRequest(p.method(), url, strings.NewReader(body))
	usual := []string{"Authorization", "Bearer " + p.token, "X-Token", p.token, "X-Tenant", "t", "X-Trace", "1", "X-Unlisted", "1", "Content-Type", "application/json"}
	for pair := range slices.Chunk(append(usual, pairs...), 2) {
		r.Header.Set(pair[0], pair[1])
		if pair[1] == "" {
			r.Header.Del(pair[0])
		}
	}
	return r
}

func (p *prober) ask(kind string, pairs ...string) exchange {
	id := p.newID(kind)
	return p.send(p.client, p.request(unlimited, id, pairs...), id)
}

func (p *prober) askWith(token string, pairs ...string) exchange {
	return p.ask("id", append([]string{"Authorization", token, "X-Token", token}, pairs...)...)
}

func (x exchange) isRefused() bool {
	return x.status == http.StatusUnauthorized || x.status == http.StatusForbidden
}

func (x exchange) isComplete() bool {
	isPassedOn := x.header.Get("X-Krakend-Completed") == "false" && len(x.calls) == 1 && strings.Contains(x.body, "title")
	return x.status == http.StatusOK && (x.header.Get("X-Krakend-Completed") == "true" || isPassedOn)
}

func (x exchange) String() string {
	header := x.header.Clone()
	header.Del("Date")
	header.Del("Content-Length")
	return fmt.Sprint(x.status, header, varying.ReplaceAllString(x.body, ""))
}

var varying = regexp.MustCompile(`127\.0\.0\.1:\d+|-\d+`)

// nameOf returns a name of an endpoint that does not depend on the names of its parameters.
func nameOf(endpoint object) string {
	return methodOf(endpoint) + " " + parameter.ReplaceAllString(endpoint["endpoint"].(string), "{id}")
}

// observe serves a file, and returns the behavior of each endpoint by its name. It returns nil if the gateway does not start.
func observe(t *testing.T, program string, file object, withSlowCalls bool) map[string]*behavior {
	l, stop := startLab(t, program, file)
	defer stop()
	if l == nil {
		return nil
	}
	client := clientAt(1)
	defer client.CloseIdleConnections()

	all := map[string]*behavior{}
	var slowCalls sync.WaitGroup
	for _, e := range children(file, "endpoints") {
		b := &behavior{
			admitted: set{}, called: set{}, arrives: set{}, fromToken: set{}, fromClient: set{}, forged: set{},
			unchecked: set{}, shown: set{}, heard: set{}, browser: set{}, limits: set{}, other: map[string]string{},
		}
		all[nameOf(e)] = b
		p := &prober{lab: l, endpoint: e, client: client}
		p.tryTokens(b)
		p.tryCalls(b)
		p.tryBrowsers(b)
		if b.serves && bytes.Contains(encode(e), []byte("ratelimit")) {
			p.tryBursts(b)
		}
		if withSlowCalls {
			slowCalls.Go(func() { b.servesSlow = p.ask("slow").isComplete() })
		}
	}
	slowCalls.Wait()
	return all
}

func (p *prober) tryTokens(b *behavior) {
	trusted := issuers[0]
	for _, i := range slices.Backward(issuers) {
		isAccepted := !p.askWith(i.token(caller{})).isRefused()
		b.other[fmt.Sprint("issuer ", i)] = fmt.Sprint(isAccepted)
		if isAccepted {
			trusted = i
			b.accepts = true
		}
	}
	p.token = trusted.token(caller{})
	for _, c := range callers {
		b.admitted[c.name] = !p.askWith(trusted.token(c)).isRefused()
	}
	justExpired := trusted.token(caller{claims: object{"exp": time.Now().Unix() - 30}})
	b.other["just expired"] = fmt.Sprint(p.askWith(justExpired).status)
	for _, cookie := range []string{"access_token", "session"} {
		b.other["cookie "+cookie] = fmt.Sprint(p.askWith("", "Cookie", cookie+"="+p.token).status)
	}
	b.other["only Authorization"] = fmt.Sprint(p.ask("id", "X-Token", "").status)
}

func (p *prober) tryCalls(b *behavior) {
	const forgedAddress = "203.0.113.9"

	x := p.ask("id")
	b.serves = len(x.calls) > 0
	b.other["response"] = x.String()
	for backend, call := range x.calls {
		b.called[backend] = true
		b.shown[backend] = strings.Contains(x.body, "cost of "+backend)
		b.heard[backend] = strings.Contains(x.body, "body of "+backend)
		b.other["method of "+backend] = call.Method
		for name := range call.URL.Query() {
			b.arrives[backend+" parameter "+name] = true
		}
		for name, values := range call.Header {
			if slices.Contains([]string{"User-Agent", "X-Forwarded-Via", "Accept-Encoding", "Content-Length"}, name) {
				continue // Go's client sets these anew.
			}
			b.arrives[backend+" header "+name] = true
			if strings.HasPrefix(values[0], "claimed-") {
				b.fromToken[name] = true
				b.other[backend+" "+name] = values[0]
			}
		}
	}
	x = p.ask("id", "X-User", "forged", "X-Org", "forged", "X-Forwarded-For", forgedAddress, "X-Real-Ip", forgedAddress)
	for backend, call := range x.calls {
		for name, values := range call.Header {
			isForged := values[0] == "forged" || values[0] == forgedAddress
			b.forged[backend+" "+name] = isForged
			b.fromClient[name] = b.fromClient[name] || !strings.HasPrefix(values[0], "claimed-")
			if values[0] == "forged" {
				b.arrives[backend+" header "+name] = true
			}
		}
	}
	for _, kind := range []string{"private", "internal"} {
		id := p.newID(kind)
		for backend := range p.send(p.client, p.request("/"+kind, id), id).calls {
			b.unchecked[backend+" "+kind] = true
		}
	}
	id := p.newID("failing")
	x = p.send(p.client, p.request("/failing", id), id)
	if len(x.calls) > 0 {
		b.failure = x.status
	}
}

var (
	origins        = []string{"https://app.shop.test", "https://admin.shop.test", "https://other.shop.test", "https://partner.test", "https://unlisted.test"}
	browserHeaders = []string{"Authorization", "Content-Type", "X-Token", "X-Tenant", "X-Trace", "X-User", "X-Org", "X-Unlisted"}
)

// tryBrowsers applies the CORS check of the Fetch standard. A fact is "ORIGIN CREDENTIALS WHAT NAME".
func (p *prober) tryBrowsers(b *behavior) {
	preflight := func(origin string, pairs ...string) exchange {
		r := p.request(unlimited, "id", append(pairs, "Origin", origin, "Access-Control-Request-Method", p.method())...)
		r.Method = http.MethodOptions
		return p.send(p.client, r, "")
	}
	for _, origin := range origins {
		actual := p.ask("id", "Origin", origin)
		if actual.header.Get("Access-Control-Allow-Origin") == "" {
			continue
		}
		plain := preflight(origin, "Access-Control-Request-Private-Network", "true")
		b.other["preflight from "+origin] = plain.String()
		asked := map[string]exchange{}
		for _, name := range browserHeaders {
			asked[name] = preflight(origin, "Access-Control-Request-Headers", strings.ToLower(name))
		}
		for _, withCredentials := range []bool{false, true} {
			allows := func(x exchange) bool {
				allowed := x.header.Get("Access-Control-Allow-Origin")
				if withCredentials {
					return allowed == origin && x.header.Get("Access-Control-Allow-Credentials") == "true"
				}
				return allowed == origin || allowed == "*"
			}
			passes := func(x exchange) bool { return x.status/100 == 2 && allows(x) }
			isSimple := p.method() == http.MethodGet || p.method() == http.MethodPost
			if !allows(actual) || (!isSimple && !passes(plain)) {
				continue
			}
			page := fmt.Sprint(origin, " ", withCredentials)
			b.browser[page+" calls -"] = true
			b.browser[page+" enters -"] = passes(plain) && plain.header.Get("Access-Control-Allow-Private-Network") == "true"
			for name, x := range asked {
				b.browser[page+" sends "+name] = passes(x)
			}
			exposed := strings.Split(actual.header.Get("Access-Control-Expose-Headers"), ", ")
			for _, name := range []string{"X-Total", "Location", "X-Unlisted"} {
				b.browser[page+" reads "+name] = slices.Contains(exposed, name) || (!withCredentials && slices.Contains(exposed, "*"))
			}
		}
	}
}

func (p *prober) tryBursts(b *behavior) {
	// burst is far above every limit that the edits set, so only a limit that does not work lets it all pass.
	const burst = 30

	isCutShort := func(refuses func(n int) bool) bool {
		for n := range burst {
			if refuses(n) {
				return true
			}
		}
		return false
	}
	b.limits["of one client"] = isCutShort(func(int) bool {
		return p.send(p.client, p.request(oneClient, "same"), "").status == http.StatusTooManyRequests
	})
	b.limits["of a client that forges its address"] = isCutShort(func(n int) bool {
		address := fmt.Sprint("203.0.113.", n+1)
		r := p.request(forgingClient, "same", "X-Forwarded-For", address, "X-Real-Ip", address)
		return p.send(p.client, r, "").status == http.StatusTooManyRequests
	})
	b.limits["of all clients"] = isCutShort(func(n int) bool {
		id := p.newID("id")
		r := p.request(manyClients, id, "X-Tenant", id, "Id", id, "X-Forwarded-For", fmt.Sprint("203.0.113.", n+1))
		status := p.send(clientAt(n+2), r, "").status
		b.other["refuses a new client"] = fmt.Sprint(status == http.StatusTooManyRequests)
		return status == http.StatusServiceUnavailable
	})
	for i, backend := range children(p.endpoint, "backend") {
		name := strings.Split(backend["url_pattern"].(string), "/")[1]
		b.limits["of the backend "+name] = isCutShort(func(int) bool {
			id := p.newID("id")
			return p.send(p.client, p.request(fmt.Sprint("/backend", i), id), id).calls[name] == nil
		})
	}
}
