package preview

import (
	"encoding/base64"
	"encoding/gob"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

func response(contentType, text string) *replay {
	r := &replay{sample: &sample{}, outcome: Outcome{Status: http.StatusOK}, header: http.Header{"Content-Type": {contentType}}}
	r.body.WriteString(text)
	return r
}

func TestFieldDifferences(t *testing.T) {
	f := func(was, is, want string) {
		t.Helper()
		var got []string
		for _, d := range diffResponses(response("", was), response("", is), Names{"2fa": true}) {
			got = append(got, strings.TrimSpace(d.Kind+" "+d.Name))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s to %s: got %q; want %q", was, is, got, want)
		}
	}
	f(`{"a":1,"b":1.50}`, `{"b":1.5,"a":1}`, "")
	f(`{"a":9007199254740993}`, `{"a":9007199254740992}`, "field_value a")
	f(`{"l":[{"a":1,"b":1},{"a":2,"b":2}]}`, `{"l":[{"a":1},{"a":2}]}`, "field_lost l[].b")
	f(`{"l":[1]}`, `{"l":[]}`, "field_lost l[]")
	f(`{"a":1,"b":null}`, `{"a":null,"b":{}}`, "field_lost a, field_value b")
	f(`[1]`, `{"collection":[1]}`, "field_type .")
	f(`{"a":1}`, `text`, "body")
	f(`{"address2":1,"createdAt":1,"2fa":1,"name":1}`, `{}`, "field_lost 2fa, field_lost address2, field_lost createdAt, field_lost name")

	// Keys that are data.
	for _, key := range []string{"ann@example.com", "4711", "u-4711", "ord_8f3k2", "f47ac10b-58cc-4372-a567-0e02b2c3d479", "192.0.2.1", "Ann Lee", "cus_NffrFeUfNVxHibQk", "2026-01-02"} {
		f(fmt.Sprintf(`{"m":{%q:{"n":1}}}`, key), fmt.Sprintf(`{"m":{%q:{}}}`, key), "field_lost m.*.n")
	}
	f(`{"ann":{"n":1},"bob":{"n":2}}`, `{}`, "field_lost *")
	f(`{"ann":1,"bob77x":2}`, `{}`, "field_lost *")
}

func TestKeysThatRepeatValues(t *testing.T) {
	token := "e30." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"alice"}`)) + ".c2ln"
	for name, s := range map[string]*sample{
		"path":     {URI: "/per/Alice"},
		"query":    {URI: "/?users=bob,alice"},
		"header":   {Header: http.Header{"X-User": {"alice"}}},
		"cookie":   {Header: http.Header{"Cookie": {"a=b; user=alice"}}},
		"claim":    {Header: http.Header{"Authorization": {"Bearer " + token}}},
		"body":     {Body: body{Data: []byte(`{"to":["alice"]}`)}},
		"form":     {Header: http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, Body: body{Data: []byte("to=alice")}},
		"response": {Calls: []*call{{Response: body{Data: []byte(`{"owner":"alice"}`)}}}},
	} {
		was, is := response("", `{"balances":{"alice":3}}`), response("", `{"balances":{}}`)
		was.sample, is.sample = s, s
		if got := diffResponses(was, is, nil); len(got) != 1 || got[0].Name != "balances.*" {
			t.Errorf("%s: got %+v; want balances.*", name, got)
		}
	}
}

func FuzzDiffResponses(f *testing.F) {
	f.Add(`{"a":[1,{"b":null}]}`, `{"a":[2.0,{"c":1}]}`, "application/json")
	f.Add("a: [1, {b: 2}]", "a: &x {1: *x}", "application/yaml")
	f.Add(`<a x="1"><b>1</b><b>2</b>text</a>`, `<a><b/></a>`, "application/xml")
	f.Fuzz(func(t *testing.T, was, is, contentType string) {
		found := diffResponses(response(contentType, was), response(contentType, is), nil)
		if len(found) > 2*maxDifferences || was == is && len(found) > 0 {
			t.Fatalf("got %d differences", len(found))
		}
		for _, d := range found {
			if len(d.Name) > maxPathBytes+maxNameBytes+1 {
				t.Fatalf("the name %q is too long", d.Name)
			}
		}
	})
}

// Any of the concurrent calls of a replay can win, so all must get the same response.
func TestResponsesOfEqualCalls(t *testing.T) {
	f := func(concurrent bool, want string) {
		t.Helper()
		newEqual := func() *call {
			return newCall(Backend{Concurrent: concurrent}, httptest.NewRequest(http.MethodGet, "/", nil))
		}
		responded := func(text string, status int, header, rest time.Duration) *call {
			c := newEqual()
			c.Status, c.Latency, c.Response = status, header, body{Data: []byte(text), Complete: true, Time: rest}
			return c
		}
		canceled := newEqual()
		canceled.Err = fault{Text: "canceled"}
		r := &replay{sample: &sample{Calls: []*call{responded("a", 200, 1, 9), responded("b", 200, 2, 2), responded("c", 503, 1, 0), canceled}}}
		got := ""
		for range r.sample.Calls {
			recorded, _ := r.match(newEqual())
			got += string(recorded.Response.Data)
		}
		if got != want {
			t.Errorf("with concurrent calls %v: got the responses %q, want %q", concurrent, got, want)
		}
	}
	f(true, "bbbb")
	f(false, "abcb")
}

func TestTally(t *testing.T) {
	rare, moved := differs(api.DiffFieldLost, "ann", true), differs(api.DiffCallHost, "", true)
	rare.unsure, moved.host = true, "http://new"
	tally := newTally(nil, nil)
	for _, d := range []difference{rare, moved, moved, moved} {
		tally.add("POST /a", result{differences: []difference{d, d}})
	}
	got := tally.findings().Endpoints[0].Differences
	if len(got) != 2 || got[0].Count != 3 || !got[0].Breaking || got[1].Name != masked {
		t.Errorf("got %+v; want 3 breaking moves, and the rare name masked", got)
	}
	tally.add("GET /b", result{proven: []string{"http://new"}})
	if got = tally.findings().Endpoints[0].Differences; got[1].Kind != api.DiffCallHost || got[1].Breaking {
		t.Errorf("got %+v; want the move to be compatible once a read has proven the host", got)
	}
	tally.add("GET /b", result{disproven: []string{"http://new"}})
	tally.add("GET /b", result{proven: []string{"http://new"}})
	if got = tally.findings().Endpoints[0].Differences; got[0].Kind != api.DiffCallHost || !got[0].Breaking {
		t.Errorf("got %+v; want the move to be breaking once a read has shown other data", got)
	}
}

// TestScores plays rounds in which each side shows a difference with some probability.
func TestScores(t *testing.T) {
	random, d := rand.New(rand.NewPCG(1, 2)), []difference{differs(api.DiffFieldLost, "a", true)}
	confirmed := func(running, candidate float64) (n int) {
		shows := func(p float64) []difference { return d[:min(1, int(random.Float64()+p))] }
		for range 1000 {
			var b scoreboard
			for range 100 {
				b.add(scoreKey{}, d, shows(running), shows(candidate))
			}
			n += len(b.filter(scoreKey{}, d, score.holds))
		}
		return n
	}
	for _, p := range []float64{0.1, 0.5, 0.9, 1} {
		if n := confirmed(p, p); n > 0 {
			t.Errorf("both sides show it with the probability %v: confirmed %d of 1000 times; want never", p, n)
		}
	}
	if n := confirmed(0.5, 1); n < 990 {
		t.Errorf("the candidate never has an optional field: confirmed %d of 1000 times; want at least 990", n)
	}
}

func TestRoutes(t *testing.T) {
	var r routes[string]
	for _, name := range []string{"GET /", "GET /u/{id}", "GET /u/me", "GET /u/me/x", "GET /u/{id}/y", "POST /u/{n}", "GET /f/*", "GET /v{n}"} {
		r.add(name, &name)
	}
	for request, want := range map[string]string{
		"GET /": "GET /", "GET /u/7": "GET /u/{id}", "GET /u/me": "GET /u/me", "GET /u/me/y": "GET /u/{id}/y", "POST /u/me": "POST /u/{n}",
		"GET /f/": "GET /f/*", "GET /f/a/b": "GET /f/*", "GET /v2": "GET /v{n}", "GET /u/": "", "PUT /u/7": "", "GET /v": "", "OPTIONS *": "", "CONNECT ": "",
	} {
		method, path, _ := strings.Cut(request, " ")
		if got := r.find(method, path); got == nil && want != "" || got != nil && *got != want {
			t.Errorf("%s: got %v; want %q", request, got, want)
		}
	}
}

// TestSamplerWithAStalledComparer checks that requests go on, that samples are bounded, that
// changed endpoints still find room, and that sampling ends by its own time.
func TestSamplerWithAStalledComparer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		p := plan{Samples: 1000, Duration: time.Minute, Endpoints: []planned{{Name: "GET /changed", First: true}}}
		for i := range 20 {
			p.Endpoints = append(p.Endpoints, planned{Name: fmt.Sprint("GET /", i)})
		}
		go gob.NewEncoder(theirs).Encode(p)
		s, err := NewSampler(ours)
		if err != nil {
			t.Fatal(err)
		}
		began, ended := time.Now(), make(chan struct{})
		go func() { s.Run(nil); close(ended) }()
		var sampled []string
		for _, e := range slices.Backward(p.Endpoints) {
			for range 100 {
				s.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					if r.Context().Value(observerKey{}) != nil {
						sampled = append(sampled, r.URL.Path)
					}
				}), nil, httptest.NewRequest(http.MethodGet, strings.TrimPrefix(e.Name, "GET "), nil))
			}
		}
		if first := slices.Index(sampled, "/changed"); first != maxUnchangedSlots || len(sampled) != maxUnchangedSlots+maxEndpointSlots || time.Since(began) > 0 {
			t.Errorf("sampled %v in %v", sampled, time.Since(began))
		}
		<-ended
		if time.Since(began) != time.Minute {
			t.Errorf("sampling ended after %v; want a minute", time.Since(began))
		}
	})
}
