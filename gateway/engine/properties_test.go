package engine

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/krakendfile"
)

func TestEveryClaimKeepsItsDigits(t *testing.T) {
	l := newLab(t)
	onlyAlice := specimen{Endpoint: jsonObject{"validation/cel": []any{jsonObject{"check_expr": "JWT.uid == " + uids["alice"].String()}}}}
	for _, s := range specimens(t, func(s specimen) bool { return table.Has(s.Endpoint, module.AtEndpoint, module.HasClaims) }) {
		e := newEngine(t, l.config(t, passing("/me", "/u/{JWT.uid}?u={JWT.uid}")+","+passing("/none", "/u/{JWT.none}"), s))
		judged := newEngine(t, l.config(t, passing("/me", "/"), s, onlyAlice))
		for caller, uid := range uids {
			if got, want := s.get(t, e, caller, "/me").Header().Get("X-Call"), fmt.Sprintf("/u/%s?u=%[1]s %[1]s", uid); got != want {
				t.Errorf("%s: got the call %q; want %q", s.Name, got, want)
			}
			if got := s.get(t, judged, caller, "/me").Code; (got == 200) != (caller == "alice") {
				t.Errorf("%s: %s got %d from a condition for alice", s.Name, caller, got)
			}
		}
		if got := s.get(t, e, "alice", "/none").Code; got != 400 {
			t.Errorf("%s: a missing claim got %d; want 400", s.Name, got)
		}
	}
}

func TestEveryCheckSeesTheServedPath(t *testing.T) {
	l := newLab(t)
	for _, s := range specimens(t, func(s specimen) bool { return s.Closes != "" }) {
		e := newEngine(t, l.config(t, passing("/files/*", "/files"), s))
		spellings := []string{s.Closes}
		for i := 1; i < len(s.Closes); i++ {
			spellings = append(spellings, fmt.Sprintf("%s%%%x%s", s.Closes[:i], s.Closes[i], s.Closes[i+1:]))
			if s.Closes[i] == '/' {
				for _, nothing := range []string{"/", "/.", "/%2e", "/%2F", "/a/.."} {
					spellings = append(spellings, s.Closes[:i]+nothing+s.Closes[i:])
				}
			}
		}
		for _, path := range spellings {
			if w := sendLine(t, e, "GET "+path); w.Code < 400 {
				t.Errorf("%s: %s got %d; want a refusal", s.Name, path, w.Code)
			}
		}
		lax := specimen{Service: jsonObject{"router": jsonObject{"disable_path_decoding": true}}}
		expectStatus(t, newEngine(t, l.config(t, passing(s.Closes+"/{id}/a", s.Closes), s, lax)), 400, s.Closes+"/../a")
		const open = "/files/%70ublic//a%2fb"
		if got := sendLine(t, e, "GET "+open).Header().Get("X-Call"); got != open {
			t.Errorf("%s: the backend got %q; want %s", s.Name, got, open)
		}
	}
}

func TestNoOutputShowsASecret(t *testing.T) {
	l := newLab(t)
	values := map[string]string{"${env:HOOK}": "hook-value", "${env:BOT}": "bot-value", "${env:HOST}": "localhost"}
	endpoint := strings.Replace(passing("/hooks/${env:HOOK}/{id}", "/bot${env:BOT}/{id}"), `"url_pattern"`,
		`"host": ["`+strings.Replace(l["$PROVIDER"], "127.0.0.1", "${env:HOST}", 1)+`"], "url_pattern"`, 1)
	for _, output := range specimens(t, func(s specimen) bool { return s.Output != "" }) {
		block, _ := output.Service["telemetry/opentelemetry"].(jsonObject)
		headers := jsonObject{"report_headers": true, "round_trip": true}
		reporting := jsonObject{"layers": jsonObject{"global": headers, "proxy": headers, "backend": jsonObject{"traces": headers}}}
		maps.Copy(reporting, block)
		for _, s := range specimens(t, specimen.isLogin) {
			l[`"$PORT"`] = strconv.Itoa(testkit.FreePort(t))
			written := l.config(t, endpoint, s, output, specimen{Service: jsonObject{"telemetry/opentelemetry": reporting}})
			raw, _ := krakendfile.ResolveBy(written, func(_, name string) (string, error) { return values["${env:"+name+"}"], nil })
			r := httptest.NewRequest(http.MethodGet, "/hooks/hook-value/7", nil)
			hidden := append(slices.Collect(maps.Values(values)), s.present(t, r, "alice"), upstreamToken)
			c := PreviewConfig{Raw: raw, Substitutions: redact.Substitutions(written, values)}
			for name, text := range outputsOf(t, c, r, "http://127.0.0.1:"+l[`"$PORT"`]+output.Output) {
				if !strings.Contains(text, "/hooks/${env:HOOK}") {
					t.Errorf("%s: %s lacks the request: %.500s", s.Name, name, text)
				}
				for _, secret := range hidden {
					if i := strings.Index(text, secret); i >= 0 {
						t.Errorf("%s: %s shows a secret: %s", s.Name, name, text[max(i-100, 0):i+len(secret)])
					}
				}
			}
		}
	}
}

// outputsOf returns all that a gateway says about one request, also at the URL of a port.
func outputsOf(t *testing.T, c PreviewConfig, r *http.Request, port string) map[string]string {
	trial, errTrial := NewTrial(t.Context(), c, nil)
	parsed, err := Parse(c.Raw)
	if err != nil || errTrial != nil {
		t.Fatal(err, errTrial)
	}
	defer trial.Close()
	tried := mustTry(t, trial, api.TryRequest{Method: r.Method, Path: r.URL.RequestURI(), Headers: r.Header})
	tried.Example = strings.ReplaceAll(tried.Example, r.URL.Path, "") // it is saved as it was typed
	sink := newSink(t)
	tel := newTelemetry(t, sink, 1)
	e, w := newEngineWith(t, conf(), tel), httptest.NewRecorder()
	parsed.Substitutions = c.Substitutions
	if err := e.ApplyConfig(t.Context(), parsed, ref(2), nil); err != nil {
		t.Fatal(err)
	}
	e.Handler().ServeHTTP(w, r)
	if w.Code != http.StatusOK || tel.Flush(t.Context()) != nil {
		t.Fatalf("got %d, or no export", w.Code)
	}
	out := map[string]string{"try": module.JSONText(tried), "the log": e.Mask(r.URL.RequestURI())}
	testkit.WaitFor(t, port, func() bool {
		resp, err := http.Get(port)
		return err == nil && resp.Body.Close() == nil
	})
	_, _, out["the port"] = get(t, port)
	testkit.WaitFor(t, "the server's span", func() bool {
		return slices.ContainsFunc(sink.spans(), func(s ptrace.Span) bool { return s.Kind() == ptrace.SpanKindServer })
	})
	sink.mu.Lock()
	defer sink.mu.Unlock()
	for _, traces := range sink.traces {
		text, _ := new(ptrace.JSONMarshaler).MarshalTraces(traces)
		out["a span"] += string(text)
	}
	for _, metrics := range sink.metrics {
		text, _ := new(pmetric.JSONMarshaler).MarshalMetrics(metrics)
		out["a metric"] += string(text)
	}
	return out
}

func TestNoReferenceAuthenticates(t *testing.T) {
	l := newLab(t)
	compared := specimen{Name: "condition", Header: "X-Access: $KEY", Endpoint: jsonObject{"validation/cel": []any{jsonObject{"check_expr": "req_headers['X-Access'][0] == 'key-of-alice'"}}}}
	for _, s := range append(specimens(t, specimen.isLogin), compared) {
		e := newEngine(t, conf())
		if err := e.Apply(t.Context(), bytes.ReplaceAll(l.config(t, passing("/a", "/"), s), []byte("key-of-alice"), []byte("key-of-${env:KEY}")), api.RevisionRef{}); err != nil {
			t.Fatalf("%s: %v", s.Name, err)
		}
		if got := s.get(t, e, "${env:KEY}", "/a").Code; got == http.StatusOK {
			t.Errorf("%s: the text of a reference is let in", s.Name)
		}
	}
}
