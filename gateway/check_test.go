package gateway

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A file in YAML, rendered from a template, is checked as what it becomes.
func TestCheckReadsAllForms(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "settings"), 0o700); err != nil {
		t.Fatal(err)
	}
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("settings/service.json", `{"host": "http://users.example"}`)
	file := write("krakend.yaml", `
version: 3
extra_config: {telemetry/metrics: {}}
endpoints:
  - endpoint: /users
    extra_config: {security/policies: {req: {policies: ["true"]}}}
    backend: [{host: ["{{ .service.host }}"], url_pattern: /u}]
`)
	t.Setenv("FC_ENABLE", "1")
	t.Setenv("FC_SETTINGS", filepath.Join(dir, "settings"))
	faults, warnings, err := Check(t.Context(), file)
	if err != nil {
		t.Fatal(err)
	}
	if len(faults) != 1 || faults[0].Path != "/endpoints/0/extra_config/security~1policies" {
		t.Errorf("faults %+v; want one, of security/policies", faults)
	}
	if len(warnings) != 1 || warnings[0].Path != "/extra_config/telemetry~1metrics" {
		t.Errorf("warnings %+v; want one, of telemetry/metrics", warnings)
	}
}

// TestRunSaysWhatCheckSays, word for word, and with the lines of the file.
func TestRunSaysWhatCheckSays(t *testing.T) {
	t.Setenv("KRAKEND_PORT", strconv.Itoa(testkit.FreePort(t))) // Run listens before it builds
	const yaml = "version: 3\nport: 0\nlisten_ip: 127.0.0.1\nendpoints:\n- endpoint: /a\n  backend:\n  - {host: a, url_pattern: /}\n"
	for name, c := range map[string]struct {
		text string
		line int
	}{
		"method.yaml": {yaml + "  method: BREW\n", 8},
		"comma.json":  {"{\"version\": 3,\n}", 2},
		"host.toml":   {"version = 3\n\nhost = [\"http://a b\"]\n", 3},
		"schema.json": {"{\"version\": 3,\n\"extra_config\": {\"ai/mcp\": {}}}", 2},
		"source.json": {`{"version": 3, "listen_ip": "127.0.0.1",
"extra_config": {"modifier/lua-endpoint": {"sources": ["none.lua"]}}}`, 2},
	} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		faults, _, err := Check(t.Context(), file)
		if err != nil || len(faults) == 0 || c.line > 0 && faults[0].Line != c.line {
			t.Errorf("%s: Check: %v, %v; want a fault on line %d", name, faults, err, c.line)
			continue
		}
		err = Run(t.Context(), Options{ConfigFile: file})
		if want := (&krakendfile.Error{Faults: faults}).Error(); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: Run: %v; want %s", name, err, want)
		}
	}
}

func TestCheckLocatesFaultsInTheClusterBlock(t *testing.T) {
	f := func(setting string, line int, want string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "krakend.yaml")
		if err := os.WriteFile(file, []byte("version: 3\nextra_config:\n  '@cluster':\n    manager: m\n    "+setting), 0o600); err != nil {
			t.Fatal(err)
		}
		faults, _, err := Check(t.Context(), file)
		if err != nil || len(faults) != 1 || faults[0].Line != line || !strings.Contains(faults[0].Path+faults[0].Message+faults[0].Detail, want) {
			t.Errorf("%s: got %+v, %v; want one fault with %q on line %d", setting, faults, err, want, line)
		}
	}
	f("token-file: t", 5, "token_file")
	f("allow:\n      luaLibs: true", 6, "lua_libs")
	f("drain_delay: 5", 5, "drain_delay")
	f("name: gw", 4, "token_file")
}

func TestCheckNamesEmptyVariables(t *testing.T) {
	t.Setenv("FC_ENABLE", "1")
	t.Setenv("SHOP_EMPTY", "")
	t.Setenv("SHOP_SET", "a")
	f := func(settings string, want ...string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "krakend.yaml")
		if err := os.WriteFile(file, []byte("version: 3\nextra_config: {'@allow_references': {env: [SHOP_*]}}\n"+settings), 0o600); err != nil {
			t.Fatal(err)
		}
		_, warnings, err := Check(t.Context(), file)
		var got []string
		for _, w := range krakendfile.Public(warnings) { // as the log has them
			if strings.Contains(w.Message, "SHOP_") && w.Stage == krakendfile.StageAdvice {
				got = append(got, w.Path)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want advice at %q", settings, warnings, err, want)
		}
	}
	f(`name: {{ env "SHOP_UNSET" }}`, "/name")
	f(`name: {{ env "SHOP_EMPTY" | b64enc | quote }}`, "/name")
	f(`name: {{ expandenv "a-$SHOP_UNSET" | upper }}`, "/name")
	f(`host: [{{ env "SHOP_UNSET" | default "a" }}, b{{ env "SHOP_UNSET" }}]`, "/host/1")
	f(`host: [{{ env "SHOP_UNSET" }}]`, "")
	f(`name: {{ env "SHOP_UNSET" | default "a" }}{{ env "SHOP_SET" }}`)
	f(`{{ with env "SHOP_UNSET" }}name: {{ . }}{{ end }}`)
	f(`name: a-${env:SHOP_EMPTY}-${env:SHOP_SET}`, "/name")
}
