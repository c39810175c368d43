package engine

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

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
			outputs := outputsOf(t, c, r, http.StatusOK, "http://127.0.0.1:"+l[`"$PORT"`]+output.Output)
			delete(outputs, responseBody) // this backend repeats its call
			for name, text := range outputs {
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

const responseBody = "the response"

// outputsOf returns all that a gateway says about one request, also at the URL of a port.
func outputsOf(t *testing.T, c PreviewConfig, r *http.Request, status int, port string) map[string]string {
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
	if w.Code != status || tel.Flush(t.Context()) != nil {
		t.Fatalf("got %d, or no export", w.Code)
	}
	out := map[string]string{"try": module.JSONText(tried), "the log": e.Mask(r.URL.RequestURI()), responseBody: w.Body.String()}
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

// failInEachWay is a backend that fails as the last segment of its path says.
func failInEachWay(w http.ResponseWriter, r *http.Request) {
	switch filepath.Base(r.URL.Path) {
	case "reset":
		panic(http.ErrAbortHandler)
	case "loop":
		http.Redirect(w, r, r.RequestURI, http.StatusFound)
	case "location":
		w.Header().Set("Location", "http://%zz"+r.RequestURI)
		w.WriteHeader(http.StatusFound)
	case "garbage":
		io.WriteString(w, r.RequestURI)
	case "slow":
		<-r.Context().Done()
	default:
		http.Error(w, "Cannot GET "+r.RequestURI, http.StatusNotFound)
	}
}

// listenForGELF returns the address of a receiver that writes its messages to out.
func listenForGELF(t *testing.T, out io.Writer) string {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		packet := make([]byte, 64<<10)
		for {
			n, _, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			if message, err := gzip.NewReader(bytes.NewReader(packet[:n])); err == nil {
				io.Copy(out, message)
			}
		}
	}()
	return conn.LocalAddr().String()
}

func TestNoOutputShowsASecretOfAFailedRequest(t *testing.T) {
	values := map[string]string{"${env:BOT}": "bot-value", "${env:KEY}": "key-value"}
	const call, literal = `"url_pattern": "/${env:BOT}/{how}?appid=${env:KEY}"`, "literal-value"
	down := "http://" + testkit.FreeAddr(t)
	fetching := `{"pre": "http_response.new('` + down + `/${env:BOT}?appid=${env:KEY}')"}`
	for _, c := range []struct {
		how, endpoint, backend string
		status                 int
	}{
		{how: "status", status: 500},
		{how: "reset", status: 500},
		{how: "loop", status: 500},
		{how: "location", status: 500},
		{how: "garbage", status: 500},
		{how: "%25zz", status: 500},
		{how: "slow", status: 500, endpoint: `"timeout": "50ms"`},
		{how: "refused", status: 500, backend: `"host": ["` + down + `"]`},
		{how: "merged", status: 500, backend: `"group": "a"}, {"url_pattern": "/?k=` + literal + `"`},
		{how: "modified", status: 500, backend: extra("modifier/martian", `{"querystring.Modifier": {"name": "k", "value": "`+literal+`"}}`)},
		{how: "code", status: 404, backend: extra("backend/http", `{"return_error_code": true}`)},
		{how: "details", status: 200, backend: extra("backend/http", `{"return_error_details": "a"}`)},
		{how: "token", status: 500, backend: extra("auth/client-credentials", `{"token_url": "`+down+`/${env:BOT}"}`)},
		{how: "custom", status: 418, backend: extra("modifier/lua-backend", `{"pre": "custom_error(request.load():url(), 418)"}`)},
		{how: "proxy", status: 500, endpoint: extra("modifier/lua-proxy", fetching)},
		{how: "handler", status: 500, endpoint: extra("modifier/lua-endpoint", fetching)},
	} {
		t.Run(c.how, func(t *testing.T) {
			var gelf testkit.Buffer
			port := testkit.FreePort(t)
			service := fmt.Sprintf(`"router": {"return_error_msg": true, "disable_path_decoding": true}, "telemetry/logging": {"level": "DEBUG"}, "telemetry/gelf": {"address": %q},
				"telemetry/opentelemetry": {"exporters": {"prometheus": [{"name": "p", "listen_ip": "127.0.0.1", "port": %d}]}}`, listenForGELF(t, &gelf), port)
			written := withService(mockURL(t, failInEachWay), service,
				fmt.Sprintf(`{"endpoint": "/a/{how}", %s, "backend": [{%s, %s}]}`, cmp.Or(c.endpoint, `"method": "GET"`), call, cmp.Or(c.backend, `"method": "GET"`)))
			raw, _ := krakendfile.ResolveBy(written, func(_, name string) (string, error) { return values["${env:"+name+"}"], nil })

			resolved := PreviewConfig{Raw: raw, Substitutions: redact.Substitutions(written, values)}
			outputs := outputsOf(t, resolved, httptest.NewRequest(http.MethodGet, "/a/"+c.how, nil), c.status, fmt.Sprintf("http://127.0.0.1:%d/metrics", port))
			testkit.WaitFor(t, "the line of the access log", func() bool { return strings.Contains(gelf.String(), "[GIN]") })
			outputs["GELF"] = gelf.String()
			for name, text := range outputs {
				quotesFile := name == "try" || name == "a span" || name == "a metric"
				if strings.Contains(text, "bot-value") || strings.Contains(text, "key-value") || !quotesFile && strings.Contains(text, literal) {
					t.Errorf("%s shows a secret: %.2000s", name, text)
				}
			}
			if outputs[responseBody] == "" && c.how != "handler" { // as in KrakenD, that error is only logged
				t.Error("the client got no error text")
			}
		})
	}
}
