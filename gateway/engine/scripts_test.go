package engine

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// scriptPlaces are all places of a configuration that run Lua: the block of the
// service, of the endpoint, of its backend.
var scriptPlaces = map[string][3]string{
	"service":          {`"modifier/lua-endpoint": {"allow_open_libs": true, "pre": %s}`},
	"endpoint":         {"", `"modifier/lua-endpoint": {"allow_open_libs": true, "pre": %s}`},
	"endpoint sources": {"", `"modifier/lua-endpoint": {"allow_open_libs": true, "sources": [%s], "pre": "local a = 1"}`},
	"proxy pre":        {"", `"modifier/lua-proxy": {"allow_open_libs": true, "pre": %s}`},
	"proxy sources":    {"", `"modifier/lua-proxy": {"allow_open_libs": true, "sources": [%s]}`},
	"proxy post":       {"", `"modifier/lua-proxy": {"allow_open_libs": true, "post": %s}`},
	"backend pre":      {"", "", `"modifier/lua-backend": {"allow_open_libs": true, "pre": %s}`},
	"backend post":     {"", "", `"modifier/lua-backend": {"allow_open_libs": true, "post": %s}`},
}

// scripted is a configuration with code at a place.
func scripted(t *testing.T, place, code, backend, timeout string) []byte {
	t.Helper()
	blocks := scriptPlaces[place]
	if strings.HasSuffix(place, "sources") {
		file := filepath.Join(t.TempDir(), "a.lua")
		if err := os.WriteFile(file, []byte(code), 0o600); err != nil {
			t.Fatal(err)
		}
		code = file
	}
	quoted, err := json.Marshal(code)
	if err != nil {
		t.Fatal(err)
	}
	for i, b := range blocks {
		blocks[i] = strings.ReplaceAll(b, "%s", string(quoted))
	}
	return fmt.Appendf(nil, `{"version": 3, "timeout": %q, "extra_config": {%s}, "endpoints": [{"endpoint": "/a", "extra_config": {%s},
		"backend": [{"host": [%q], "url_pattern": "/a", "extra_config": {%s}}]}]}`, timeout, blocks[0], blocks[1], backend, blocks[2])
}

// TestScriptsEndWithTheirRequest has scripts without an end, which close with
// the engine at the latest: newEngine waits for that.
func TestScriptsEndWithTheirRequest(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{"a": 1}`})
	endless := map[string]string{
		"loop":      `while true do end`,
		"pcall":     `while true do pcall(function() while true do end end) end`,
		"xpcall":    `local function again() xpcall(function() while true do end end, function(e) return again() end); return again() end; again()`,
		"recursion": `local function f() pcall(f); return f() end; f()`,
		"coroutine": `while true do coroutine.wrap(function() while true do end end)() end`,
		"channel":   `channel.make():receive()`,
		"select":    `while true do pcall(channel.select, {"|<-", channel.make()}) end`,
		"sort":      `while true do pcall(table.sort, {3, 1, 2}, function() while true do end end) end`,
		"text":      `while true do string.rep("long", 1000000) end`,
	}
	for place := range scriptPlaces {
		t.Run(place, func(t *testing.T) {
			t.Parallel()
			_, url := serve(t, newEngine(t, scripted(t, place, endless["pcall"], backend.URL, "50ms")), ServerSettings{})
			if status, _, body := get(t, url+"/a"); status != http.StatusInternalServerError {
				t.Errorf("got %d %s; want 500", status, body)
			}
		})
	}
	for name, code := range endless {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, url := serve(t, newEngine(t, scripted(t, "proxy pre", code, backend.URL, "50ms")), ServerSettings{})
			if status, _, body := get(t, url+"/a"); status != http.StatusInternalServerError {
				t.Errorf("got %d %s; want 500", status, body)
			}
		})
	}
	for _, place := range []string{"endpoint", "proxy pre"} {
		t.Run(place+" whose client leaves", func(t *testing.T) {
			t.Parallel()
			_, url := serve(t, newEngine(t, scripted(t, place, endless["loop"], backend.URL, "1h")), ServerSettings{})
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/a", nil)
			if err != nil {
				t.Fatal(err)
			}
			if resp, err := http.DefaultClient.Do(req); err == nil {
				t.Errorf("got %s; want no answer", resp.Status)
			}
		})
	}
}

// TestScriptsTimeIsTheirOwn: the time that a script of an endpoint takes is not
// taken from the backends.
func TestScriptsTimeIsTheirOwn(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{"a": 1}`})
	for _, place := range []string{"service", "endpoint"} {
		_, url := serve(t, newEngine(t, scripted(t, place, `ctx.load():headers("X-A", "1")`, backend.URL, "1m")), ServerSettings{})
		for range 2 {
			if status, _, body := get(t, url+"/a"); status != http.StatusOK || body != `{"a":1}` {
				t.Errorf("%s: got %d %s", place, status, body)
			}
		}
	}
}

// TestConfinedScripts runs, without leave for the machine, what needs it and
// what does not.
func TestConfinedScripts(t *testing.T) {
	backend := newBackend(t, map[string]string{"/a": `{"a": 1}`})
	files := []string{os.TempDir() + "/"} // for the places whose code is a file
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("NAME='value'"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, code := range map[string]string{
		"io.open":     fmt.Sprintf(`if not io.open(%q) then error("no file") end`, secret),
		"io.popen":    `io.popen("true"):close()`,
		"os.execute":  `os.execute("true")`,
		"os.getenv":   `os.getenv("HOME")`,
		"loadfile":    fmt.Sprintf(`if not loadfile(%q) then error("no file") end`, secret),
		"dofile":      fmt.Sprintf(`dofile(%q)`, secret),
		"loaded":      `package.loaded.os.getenv("HOME")`,
		"environment": `getfenv(0).os.getenv("HOME")`,
	} {
		for place := range scriptPlaces {
			for _, libs := range []bool{true, false} {
				e := New(Options{Log: testkit.Log(t)})
				err := e.ApplyWithin(t.Context(), scripted(t, place, code, backend.URL, "10s"), ref(1), Leave{LuaLibs: libs, Files: files})
				if !libs && name != "environment" { // all others are seen before a request comes
					if err == nil || !strings.Contains(err.Error(), "lua_libs") {
						t.Errorf("%s, %s: got %v; want a refusal that names the key", place, name, err)
					}
					continue
				}
				if err != nil {
					t.Fatal(err)
				}
				_, url := serve(t, e, ServerSettings{})
				if status, _, _ := get(t, url+"/a"); (status == http.StatusOK) != libs {
					t.Errorf("%s, %s with LuaLibs %v: got %d", place, name, libs, status)
				}
				e.Close(t.Context())
			}
		}
	}
	e := New(Options{Log: testkit.Log(t)})
	harmless := `local t = {os.time(), os.date("%Y"), string.rep("a", 3), math.max(1, 2)}; table.sort(t, function(a, b) return tostring(a) < tostring(b) end); loadstring("return 1")()`
	for place := range scriptPlaces {
		if err := e.ApplyWithin(t.Context(), scripted(t, place, harmless, backend.URL, "10s"), ref(1), Leave{Files: files}); err != nil {
			t.Fatal(err)
		}
		_, url := serve(t, e, ServerSettings{})
		if status, _, body := get(t, url+"/a"); status != http.StatusOK {
			t.Errorf("%s: a harmless script got %d %s", place, status, body)
		}
	}
	e.Close(t.Context())
}

// TestNamedFiles has configurations of others name files where they can, in and
// outside of the list.
func TestNamedFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.Symlink(absolute(t, "testdata/keys.json"), filepath.Join(dir, "link.json")); err != nil {
		t.Fatal(err)
	}
	write := func(name, content string) string {
		t.Helper()
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	certificate, key, _ := selfSigned(t)
	endpoint := func(extra string) string {
		return fmt.Sprintf(`{"version": 3, "endpoints": [{"endpoint": "/a", "method": "POST", "extra_config": {%s}, "backend": [{"host": ["http://127.0.0.1:10"], "url_pattern": "/a"}]}]}`, extra)
	}
	keys := write("keys.json", `{"keys": [{"kty": "oct", "k": "c2VjcmV0", "kid": "1", "alg": "HS256"}]}`)
	for name, raw := range map[string]string{
		"source":           endpoint(fmt.Sprintf(`"modifier/lua-proxy": {"sources": [%q]}`, write("a.lua", "local a = 1"))),
		"live source":      endpoint(fmt.Sprintf(`"modifier/lua-endpoint": {"live": true, "sources": [%q]}`, write("b.lua", "local a = 1"))),
		"schema":           endpoint(fmt.Sprintf(`"validation/json-schema": {"$ref": "file://%s"}`, write("schema.json", `{"type": "object"}`))),
		"schema by its id": endpoint(fmt.Sprintf(`"validation/json-schema": {"$id": "file://%s/", "properties": {"a": {"$ref": "schema.json"}}}`, dir)),
		"keys":             endpoint(fmt.Sprintf(`"auth/validator": {"alg": "HS256", "JWK_local_path": %q, "disable_jwk_security": true}`, keys)),
		"signer's keys":    endpoint(fmt.Sprintf(`"auth/signer": {"alg": "HS256", "kid": "1", "keys_to_sign": ["a"], "jwk_local_path": %q, "disable_jwk_security": true}`, keys)),
		"certificates": fmt.Sprintf(`{"version": 3, "client_tls": {"ca_certs": [%[1]q], "client_certs": [{"certificate": %[1]q, "private_key": %q}]},
			"endpoints": []}`, certificate, key),
	} {
		e := New(Options{Log: testkit.Log(t)})
		if err := e.ApplyWithin(t.Context(), []byte(raw), ref(1), Leave{}); err == nil || !strings.Contains(err.Error(), "allow.files") {
			t.Errorf("%s: without leave: got %v", name, err)
		}
		if err := e.ApplyWithin(t.Context(), []byte(raw), ref(1), Leave{Files: []string{filepath.Dir(dir) + "/"}}); err != nil {
			t.Errorf("%s: with leave: %v", name, err)
		}
		if err := e.Apply(t.Context(), []byte(raw), ref(1)); err != nil {
			t.Errorf("%s: as the node's own: %v", name, err)
		}
		if faults := Check(t.Context(), []byte(raw)); len(faults) > 0 {
			t.Errorf("%s: a check says %v", name, faults)
		}
		e.Close(t.Context())
	}
	link := endpoint(fmt.Sprintf(`"auth/validator": {"alg": "HS256", "jwk_local_path": %q, "disable_jwk_security": true}`, filepath.Join(dir, "link.json")))
	e := New(Options{Log: testkit.Log(t)})
	if err := e.ApplyWithin(t.Context(), []byte(link), ref(1), Leave{Files: []string{dir + "/"}}); err == nil || !strings.Contains(err.Error(), "allow.files") {
		t.Errorf("a link out of the list: got %v", err)
	}
}

// TestCheckOpensNoSchema: the files of a schema are those of another machine.
func TestCheckOpensNoSchema(t *testing.T) {
	raw := conf(`{"endpoint": "/a", "method": "POST", "extra_config": {"validation/json-schema": {"$ref": "file:///nowhere.json"}}, "backend": [{"host": ["http://a:80"], "url_pattern": "/a"}]}`)
	if faults := Check(t.Context(), raw); len(faults) > 0 {
		t.Errorf("got %v", faults)
	}
}
