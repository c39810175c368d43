package adopt

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// packaged is the unit of KrakenD's packages, with a drop-in of its user.
const packaged = `# /lib/systemd/system/krakend.service
[Unit]
Description=Krakend API Gateway

[Service]
User=krakend
ExecStart=/usr/bin/krakend run -c /etc/krakend/krakend.json
KillMode=process

# /etc/systemd/system/krakend.service.d/debug.conf
[Service]
ExecStart=
ExecStart=/usr/bin/krakend run -d \
  -c %CONFIG%
`

// withSystemctl puts a program of that name on the path that knows the one unit, and
// notes what it is asked for. It fails to restart while a file says so.
func withSystemctl(t *testing.T, unit string) (o Options, asked func() string) {
	t.Helper()
	dir := t.TempDir()
	write := func(name, text string, mode os.FileMode) string {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	config := write("krakend.json", `{"version": 3, "port": 8081}`, 0o600)
	write("unit", strings.ReplaceAll(unit, "%CONFIG%", config), 0o600)
	write("systemctl", `#!/bin/sh
echo "$*" >>"`+dir+`/asked"
case $1 in
cat) cat "`+dir+`/unit" ;;
restart) [ ! -e "`+dir+`/broken" ] || { rm "`+dir+`/broken"; echo "it failed" >&2; exit 1; } ;;
esac
`, 0o700)
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	o = Options{Service: "krakend", Gateway: "/usr/bin/binnacle-gateway", Managers: []string{"10.0.0.5"}, TokenFile: write("join.token", "secret", 0o600),
		Units: filepath.Join(dir, "units"), State: filepath.Join(dir, "lib"), Flags: []string{"--group=edge"}}
	return o, func() string {
		b, _ := os.ReadFile(filepath.Join(dir, "asked"))
		os.Remove(filepath.Join(dir, "asked"))
		return strings.ReplaceAll(strings.TrimSpace(string(b)), "\n", "; ")
	}
}

func TestAdoptAndRelease(t *testing.T) {
	o, asked := withSystemctl(t, packaged)
	if err := Adopt(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if got, want := asked(), "cat krakend.service; daemon-reload; restart krakend.service"; got != want {
		t.Errorf("systemctl was asked for %s; want %s", got, want)
	}
	b, err := os.ReadFile(o.dropIn())
	if err != nil {
		t.Fatal(err)
	}
	config := filepath.Join(filepath.Dir(o.TokenFile), "krakend.json")
	for _, want := range []string{
		"\nExecStart=\nExecStart=/usr/bin/binnacle-gateway supervise --manager=10.0.0.5 --token-file=%S/binnacle-krakend/join.token --state-dir=%S/binnacle-krakend/node" +
			" --config-file=%S/binnacle-krakend/krakend.json --group=edge --health=http://127.0.0.1:8081/__health" +
			` "--check=/usr/bin/krakend check -tc {}" -- /usr/bin/krakend run -d    -c %S/binnacle-krakend/krakend.json` + "\n",
		"\nExecStartPre=/bin/cp -u " + config + " %S/binnacle-krakend/krakend.json\n",
		"\nStateDirectory=binnacle-krakend\n", "\nKillMode=process\n",
	} {
		if !strings.Contains(string(b), want) {
			t.Errorf("the drop-in lacks %q:\n%s", want, b)
		}
	}
	if token, err := os.ReadFile(filepath.Join(o.State, "binnacle-krakend", "join.token")); err != nil || string(token) != "secret" {
		t.Errorf("the node's token: %q, %v", token, err)
	}
	if err := Adopt(t.Context(), o); err == nil || !strings.Contains(err.Error(), "already a node") {
		t.Errorf("adopted again: %v", err)
	}

	asked()
	if err := Release(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	if got, want := asked(), "daemon-reload; restart krakend.service"; got != want {
		t.Errorf("systemctl was asked for %s; want %s", got, want)
	}
	if left, _ := os.ReadDir(o.Units); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	if err := Release(t.Context(), o); err == nil || !strings.Contains(err.Error(), "is not a node") {
		t.Errorf("released again: %v", err)
	}
}

// TestAdoptFails leaves the service as it was.
func TestAdoptFails(t *testing.T) {
	o, asked := withSystemctl(t, packaged)
	if err := os.WriteFile(filepath.Join(filepath.Dir(o.TokenFile), "broken"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Adopt(t.Context(), o); err == nil || !strings.Contains(err.Error(), "was restored") || !strings.Contains(err.Error(), "it failed") {
		t.Errorf("got %v", err)
	}
	if got := asked(); !strings.HasSuffix(got, "restart krakend.service; daemon-reload; restart krakend.service") {
		t.Errorf("systemctl was asked for %s", got)
	}
	if left, _ := os.ReadDir(o.Units); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
	for unit, want := range map[string]string{
		"ExecStart=/usr/bin/docker run krakend run -c /k.json": "inside that container",
		"[Service]\n":                                               "0 ExecStart= lines",
		"[Service]\nExecStart=/usr/sbin/nginx\n":                    "does not start KrakenD",
		"[Service]\nExecStart=/usr/bin/krakend run\n":               "no configuration file",
		"[Service]\nExecStart=/usr/bin/krakend run -c /nowhere/x\n": "--health",
	} {
		o, _ := withSystemctl(t, unit)
		if err := Adopt(t.Context(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v; want %s", unit, err, want)
		}
	}
}
