package krakendfile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func inspect(t testing.TB, text string) (faults, warnings string) {
	t.Helper()
	s, err := NewSource("", []byte(text))
	if err != nil {
		return err.Error(), ""
	}
	f := Read(s, ToCheck)
	f.Sort()
	show := func(list []api.Fault) string {
		var b strings.Builder
		for _, x := range list {
			fmt.Fprintln(&b, x)
		}
		return b.String()
	}
	return show(f.Faults), show(f.Warnings)
}

func TestFaults(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{ // a line for each fault, without its stage
		{"good", `{"version": 3, "endpoints": [{"endpoint": "/u/{id}", "backend": [{"host": ["users:8080"], "url_pattern": "/{id}"}]}]}`, ""},
		{"empty", ``, "line 1, column 1: the file is empty"},
		{"null", `null`, "line 1, column 1: a configuration must be a JSON object"},
		{"a list", "\n [1]", "line 1, column 1: a configuration must be a JSON object"},
		{"missing comma", "{\n  \"a\": 1\n  \"b\": 2\n}", "line 3, column 3: invalid character '\"' after object key:value pair"},
		{"cut", "{\"a\": [1,\n 2", "line 2, column 3: unexpected end of file"},
		{"two documents", "{}\n{}", "line 2, column 1: invalid character '{' after top-level value: remove the text after"},
		{"template", `{"a": {{ .b }} }`, "line 1, column 8: invalid character '{' looking for beginning of object key string: a template has to be rendered"},
		{"column in characters", `{"ä": tru}`, "line 1, column 10: invalid character '}'"},
		{"version", "{\n\"version\": 2}", "line 2, column 12: /version: want \"version\": 3, found 2"},
		{"each of several", `{"version": 3, "port": "80a", "timeout": "500", "debug_endpoint": "maybe", "listen_ip": "here",
"host": ["http://a:b@c"],
"endpoints": [null,
 {"endpoint": "/a", "backend": [null]},
 {"endpoint": "/b"},
 {"endpoint": "/c/{x}", "backend": [{"url_pattern": "/{y}"}, {"url_pattern": "/{x}"}, {"url_pattern": "/{z}", "host": "http://a b"}]},
 {"endpoint": "/__debug/x", "backend": [{"url_pattern": "/"}]},
 {"endpoint": "/d", "cache_ttl": "soon", "backend": {"url_pattern": ["/"]}}]}`,
			`line 1, column 24: /port: want a whole number, found "80a"
line 1, column 42: /timeout: want a duration with a unit
line 1, column 67: /debug_endpoint: want true or false, found "maybe"
line 1, column 89: /listen_ip: want an IP address, found "here"
line 2, column 10: /host/0: want a host such as
line 3, column 15: /endpoints/0: want an object, found null
line 4, column 33: /endpoints/1/backend/0: want an object, found null
line 5, column 2: /endpoints/2: the endpoint has no backend
line 6, column 53: /endpoints/3/backend/0/url_pattern: url_pattern uses a parameter that the endpoint's path does not have: found {y}
line 6, column 103: /endpoints/3/backend/2/url_pattern: url_pattern uses a parameter
line 6, column 119: /endpoints/3/backend/2/host: want a host such as
line 7, column 15: /endpoints/4/endpoint: this path is reserved
line 8, column 34: /endpoints/5/cache_ttl: want a duration with a unit
line 8, column 69: /endpoints/5/backend/url_pattern: want a string, found ["/"]`},
		{"references", `{"version": 3, "port": "${env:PORT}", "debug_endpoint": "${env:D}", "timeout": "${env:T}", "host": ["http://${env:HOST}:${env:PORT}", "${env:}", "${file:x}"]}`,
			`line 1, column 135: /host/1: the reference is not a valid environment variable name: found ${env:}
line 1, column 146: /host/2: the reference is not an absolute path: found ${file:x}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, _ := inspect(t, c.text)
			lines := strings.Split(strings.TrimSuffix(got, "\n"), "\n")
			want := strings.Split(c.want, "\n")
			if len(lines) != len(want) {
				t.Fatalf("got\n%s\nwant\n%s", got, c.want)
			}
			for i := range lines {
				if _, said, _ := strings.Cut(lines[i], ": "); !strings.HasPrefix(said, want[i]) {
					t.Errorf("got %s; want %s", said, want[i])
				}
			}
		})
	}
}

func TestFileWarnings(t *testing.T) {
	faults, got := inspect(t, `{"version": 3, "version": 3, "tiemout": "3s", "$schema": "x", "port": 8080, "listen_ip": "::1", "timeout": 3000,
"endpoints": [{"endpoint": "/{lang}.json", "@comment": 1, "backend": [{"host": "${env:HOST}", "url_pattern": "/{lang}"}]}]}`)
	want := `${env:…} and ${file:…} references are resolved on each node, so their values were not checked: found 1
/version: the key "version" appears twice
/tiemout: the key "tiemout" is not known here and is ignored
/timeout: a duration without a unit is read as nanoseconds
/endpoints/0/endpoint: a parameter is only substituted at the end of a path segment: found "{lang}.json"`
	if faults != "" {
		t.Errorf("faults: %s", faults)
	}
	if n := strings.Count(got, "\n"); n != strings.Count(want, "\n")+1 {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	for line := range strings.SplitSeq(want, "\n") {
		if !strings.Contains(got, line) {
			t.Errorf("got\n%s\nwant %q in it", got, line)
		}
	}
}

// Values are converted as KrakenD's parser does it.
func TestConvertedValues(t *testing.T) {
	s, err := NewSource("", []byte(`{"version": "3", "port": "8081", "debug_endpoint": "true", "host": "http://a.example", "timeout": "",
"endpoints": {"endpoint": "/a", "concurrent_calls": true, "input_headers": "*", "backend": {"url_pattern": "/", "allow": "name"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	f := Read(s, ToRun)
	if len(f.Faults)+len(f.Warnings) > 0 || len(f.Config.Endpoints) != 1 {
		t.Fatalf("faults %v, warnings %v, %d endpoints", f.Faults, f.Warnings, len(f.Config.Endpoints))
	}
	e := f.Config.Endpoints[0]
	got := fmt.Sprint(f.Config.Port, f.Config.Debug, f.Config.Host, e.ConcurrentCalls, e.HeadersToPass, e.Backend[0].AllowList, e.Timeout)
	if want := "8081 true [http://a.example] 1 [*] [name] 2s"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

// What everybody may read has neither values nor keys that somebody made up.
func TestPublic(t *testing.T) {
	r := NewReport(mustSource(t, `{"extra_config": {"heron": 1}}`))
	r.Fault(StageBuild, "/extra_config/heron/0", "alg %q is not known: %v", "heron", fmt.Errorf("no %w", Known("key is set")))
	r.Fault(StageBuild, "/endpoints/12/backend/0/url_pattern", "%s", "heron")
	r.Fault(StageBuild, "", "want %s, found %s", Known("a list"), "heron")
	var got []string
	for _, f := range Public(r.Faults) {
		got = append(got, f.String())
	}
	want := `build: line 1, column 28: /extra_config: alg … is not known: key is set
build: line 1, column 1: /endpoints/12/backend/0/url_pattern: this value is invalid
build: line 1, column 1: want a list`
	if strings.Join(got, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), want)
	}
	if s := r.Faults[0].String(); !strings.Contains(s, `alg "heron" is not known: no key is set`) {
		t.Errorf("for who may read the file: %s", s)
	}
}

func mustSource(t testing.TB, text string) *Source {
	t.Helper()
	s, err := NewSource("", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func FuzzRead(f *testing.F) {
	for _, s := range []string{
		`{"version": 3, "endpoints": [{"endpoint": "/a/{b}", "backend": [{"host": ["a"], "url_pattern": "/{b}"}]}]}`,
		`{"version":3,"endpoints":[null,{"backend":[null]}],"extra_config":{"@cluster":1},"port":"${env:P}"}`,
		`{"version":3,"async_agent":[{"backend":[{}]}],"host":["${file:/x}"]}`, `{"a":{"a":1,"a":2}}{`,
		"version: 3\nendpoints:\n- endpoint: /a\n", "a: &a [*a]\n", "version = 3\n[[endpoints]]\nendpoint = \"/a\"\n", "\xff\xfe{\x00}\x00",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := NewSource("", text)
		if err != nil {
			_ = err.Error()
			return
		}
		for _, use := range []Use{ToRun, ToCheck} {
			file := Read(s, use)
			file.Sort()
			for _, x := range append(file.Faults, file.Warnings...) {
				if x.Message == "" || x.Stage == "" || (x.Line == 0) != (x.Column == 0) {
					t.Fatalf("fault %+v of %q", x, text)
				}
			}
		}
	})
}
