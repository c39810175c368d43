package adopt

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestHealthAddress(t *testing.T) {
	const run = "ExecStart=/usr/bin/krakend run -c DIR/k.json"
	for name, c := range map[string]struct{ unit, config, want string }{
		"defaults":         {run, `{"version": 3}`, "http://127.0.0.1:8080/__health"},
		"version 2":        {run, `{"version": 2, "port": 81}`, "http://127.0.0.1:81/__health"},
		"port flag":        {"ExecStart=/usr/bin/krakend run -dc 'DIR/k.json' -p82", `{"port": 81}`, "http://127.0.0.1:82/__health"},
		"environment":      {"Environment=\"A=b c\" KRAKEND_PORT=83\n" + run, `{"port": 81}`, "http://127.0.0.1:83/__health"},
		"environment file": {"EnvironmentFile=DIR/env\nEnvironmentFile=-DIR/none\n" + run, `{"port": 81}`, "http://127.0.0.1:84/__health"},
		"env command":      {"ExecStart=/usr/bin/env KRAKEND_PORT=86 krakend run --config=DIR/k.json", `{}`, "http://127.0.0.1:86/__health"},
		"template":         {"WorkingDirectory=DIR\nEnvironment=FC_ENABLE=1 FC_SETTINGS=s FC_OUT=DIR/out\n" + run, `{"port": {{ .site.port }}}`, "http://127.0.0.1:85/__health"},
		"own page":         {run, `{"listen_ip": "::1", "extra_config": {"router": {"health_path": "/up"}}}`, "http://[::1]:8080/up"},
		"no page":          {run, `{"listen_ip": "0.0.0.0", "extra_config": {"router": {"disable_health": true}}}`, "tcp://127.0.0.1:8080"},
		"TLS":              {run, `{"port": 443, "tls": {"public_key": "a", "private_key": "b"}}`, "tcp://127.0.0.1:443"},
		"port variable":    {run + " -p $PORT", `{}`, ""},
		"broken file":      {run, `{`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.Mkdir(filepath.Join(dir, "s"), 0o700); err != nil {
				t.Fatal(err)
			}
			for file, text := range map[string]string{"k.json": c.config, "env": "KRAKEND_PORT=\"84\"\n#KRAKEND_PORT=1\n", "s/site.json": `{"port": 85}`} {
				if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			u := unit(strings.ReplaceAll(c.unit, "DIR", dir))
			command, err := u.command()
			if err != nil {
				t.Fatal(err)
			}
			if got, err := healthOf(u, command); got != c.want || (err != nil) != (c.want == "") {
				t.Errorf("got %q, %v; want %q", got, err, c.want)
			}
			if _, err := os.Stat(filepath.Join(dir, "out")); err == nil {
				t.Error("FC_OUT was written")
			}
		})
	}
}

func FuzzUnit(f *testing.F) {
	f.Add(packaged)
	f.Add("ExecStart=-")
	f.Add(`ExecStart=/usr/bin/env "A=b c" krakend run -c /k.json`)
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := unit(text).command(); err == nil && (!filepath.IsAbs(c.config) || strings.HasPrefix(c.check(), " ")) {
			t.Errorf("%q: got file %q and check %q", text, c.config, c.check())
		}
	})
}
