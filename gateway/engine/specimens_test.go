package engine

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
)

// A specimen is one use of a module, from its testdata/specimens.json. The tests of properties and
// of pairs run all specimens, so they cover a new module without being edited. newLab and present
// have the variables.
type specimen struct {
	Name string
	// These are its blocks at each level.
	Service, Endpoint, Backend jsonObject
	// Header or Query carry the credential of a login, which lets alice and bob in. It names them in
	// X-Who or by Basic authentication. If it has claims, it passes on uid in X-Uid.
	Header, Query string
	// Closes is a path below /files that it refuses.
	Closes string
	// Limits is "each" if every caller gets pairQuota requests, and "all" if two share twice as many.
	Limits string
	// Files says that it serves $FOLDER below /open/.
	Files bool
	// Output is a path at which it reports on $PORT.
	Output string
}

func (s specimen) isLogin() bool { return s.Header+s.Query != "" }

func (s specimen) has(name string) bool {
	return s.Service[name] != nil || s.Endpoint[name] != nil || s.Backend[name] != nil
}

func specimens(t *testing.T, wanted func(specimen) bool) (all []specimen) {
	files, _ := filepath.Glob("internal/modules/*/testdata/specimens.json")
	for _, file := range files {
		var some []specimen
		readJSON(t, file, &some)
		all = append(all, slices.DeleteFunc(some, func(s specimen) bool { return !wanted(s) })...)
	}
	return all
}

func TestModulesHaveSpecimens(t *testing.T) {
	for _, n := range table.Namespaces {
		need := func(kind string, needed bool, is func(specimen) bool) {
			if needed && n.Support == module.Supported && specimens(t, func(s specimen) bool { return is(s) && s.has(n.Name) }) == nil {
				t.Errorf("%s needs %s in the testdata/specimens.json of its module", n.Name, kind)
			}
		}
		need("a login", n.Auth != nil, specimen.isLogin)
		need("a closed path", n.Is(module.ReadsPath), func(s specimen) bool { return s.Closes != "" })
		need("a limit", strings.HasPrefix(n.Name, "qos/ratelimit") || strings.HasPrefix(n.Name, "governance/"), func(s specimen) bool { return s.Limits != "" })
		need("a folder", n.Is(module.ServesFiles), func(s specimen) bool { return s.Files })
	}
	exporters := slices.DeleteFunc(slices.Clone(table.Modules), func(m module.Module) bool {
		return !slices.ContainsFunc(m.Steps, func(s module.Step) bool { return s.Phase == module.Export })
	})
	if outputs := specimens(t, func(s specimen) bool { return s.Output != "" }); len(outputs) < len(exporters) {
		t.Errorf("%d modules export, and %d have an output among their specimens", len(exporters), len(outputs))
	}
}

// uids differ only in digits that a float64 lacks.
var uids = map[string]json.Number{"alice": "1234567890123456789", "bob": "1234567890123456790"}

// upstreamToken is what the authorizer gives to backends.
const upstreamToken = "given-by-the-authorizer"

// provide is the provider of all logins. Any other path is a backend that repeats its call.
func provide(w http.ResponseWriter, r *http.Request) {
	caller := strings.TrimPrefix(r.PostFormValue("token")+r.Header.Get("X-Access"), "key-of-")
	switch r.URL.Path {
	case "/jwks":
		http.ServeFile(w, r, "testdata/keys.json")
	case "/introspect":
		json.NewEncoder(w).Encode(jsonObject{"active": uids[caller] != "", "sub": caller, "uid": uids[caller]})
	case "/check":
		w.Header().Set("X-Who", caller)
		w.Header().Set("X-Upstream", upstreamToken)
		if uids[caller] == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	case "/paths":
		if strings.HasPrefix(r.Header.Get("X-Forwarded-Uri"), "/files/admin") {
			w.WriteHeader(http.StatusForbidden)
		}
	default:
		w.Header().Set("X-Call", strings.TrimSpace(r.RequestURI+" "+r.Header.Get("X-Uid")))
		json.NewEncoder(w).Encode(r.Header)
	}
}

// present adds the credential of a caller to a request, and returns it. That of mallory is not valid.
func (s specimen) present(t *testing.T, r *http.Request, caller string) (credential string) {
	signing := string(corpusKey)
	if uids[caller] == "" {
		signing = strings.ToUpper(signing)
	}
	text := os.Expand(s.Header+s.Query, func(variable string) string {
		credential = map[string]string{
			"JWT": tokenWith(t, "corpus", signing, map[string]any{"sub": caller, "uid": uids[caller]}),
			"KEY": "key-of-" + caller, "BASIC": base64.StdEncoding.EncodeToString([]byte(caller + ":password")),
		}[variable]
		return credential
	})
	if name, value, ok := strings.Cut(text, ": "); ok {
		r.Header.Set(name, value)
	} else {
		r.URL.RawQuery = text
	}
	return credential
}

// A lab has the values of the variables in specimens.
type lab map[string]string

func newLab(t *testing.T) lab {
	provider := httptest.NewServer(http.HandlerFunc(provide))
	t.Cleanup(provider.Close)
	hash, _ := bcrypt.GenerateFromPassword([]byte("password"), bcrypt.MinCost)
	return lab{"$PROVIDER": provider.URL, "$HASH": string(hash)}
}

// config returns a file with the endpoints, in which $ENDPOINT and $BACKEND are the blocks of the specimens.
func (l lab) config(t *testing.T, endpoints string, all ...specimen) []byte {
	service, endpoint, backend := jsonObject{}, jsonObject{}, jsonObject{}
	for _, s := range all {
		maps.Copy(service, s.Service)
		maps.Copy(endpoint, s.Endpoint)
		maps.Copy(backend, s.Backend)
	}
	text := strings.NewReplacer("$ENDPOINT", module.JSONText(endpoint), "$BACKEND", module.JSONText(backend)).Replace(
		`{"version": 3, "timeout": "1m", "host": ["$PROVIDER"], "extra_config": ` + module.JSONText(service) + `, "endpoints": [` + endpoints + `]}`)
	for variable, value := range l {
		text = strings.ReplaceAll(text, variable, value)
	}
	if strings.Contains(text, "$REDIS") {
		t.Skip("redis-server is not installed")
	}
	return []byte(strings.ReplaceAll(text, "$TEST", t.Name()))
}

// get sends the request of a caller, or of a stranger for "".
func (s specimen) get(t *testing.T, e *Engine, caller, target string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, target, nil)
	if caller != "" {
		s.present(t, r, caller)
	}
	e.Handler().ServeHTTP(w, r)
	return w
}

// passing returns a no-op endpoint with the blocks of specimens, which forwards all headers.
func passing(path, pattern string) string {
	return fmt.Sprintf(`{"endpoint": %q, "output_encoding": "no-op", "input_headers": ["*"], "extra_config": $ENDPOINT, "backend": [{"url_pattern": %q, "extra_config": $BACKEND}]}`, path, pattern)
}
