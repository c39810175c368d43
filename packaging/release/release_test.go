package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func packed(t *testing.T, umask int) *release {
	defer syscall.Umask(syscall.Umask(umask))
	r := compiled(t)
	if err := r.pack(allFormats); err != nil {
		t.Fatal(err)
	}
	return r
}

// compiled prepares a release around gofmt, a small Go program that stands in for the
// three large ones. `make test-dist` runs a real release.
func compiled(t *testing.T) *release {
	r := &release{source: "../..", work: t.TempDir(), out: t.TempDir(), version: "1.2.3-rc.1", commit: "abc", time: time.Unix(1e9, 0).UTC(), archs: architectures}
	r.chartRepository = defaultChartRepository
	goroot, err := r.command(nil, "go", "env", "GOROOT")
	if err != nil {
		t.Fatal(err)
	}
	write := func(elem ...string) {
		path := filepath.Join(elem...)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, []byte("text"), 0o666))
	}
	write(r.work, licensesFile)
	for _, arch := range r.archs {
		for _, name := range []string{"bin/busybox", "control", "usr/share/doc/busybox-static/copyright"} {
			write(r.shellDir(arch), name)
		}
	}
	page, err := r.pagePackages()
	if err != nil {
		t.Fatal(err)
	}
	text, err := r.read("LICENSE")
	r.licenses = map[string][]string{}
	r.noteLicenses(page[0].name+"@"+page[0].version, text)
	for _, p := range programs {
		write(r.work, p.name, "man", p.name+".1")
		for shell := range completionPaths {
			write(r.work, p.name, shell)
		}
		for _, arch := range r.archs {
			err = errors.Join(err, os.MkdirAll(r.binary("linux", arch, ""), 0o777), os.Symlink(strings.TrimSpace(goroot)+"/bin/gofmt", r.binary("linux", arch, p.name)))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRelease(t *testing.T) {
	r := packed(t, 0o022)
	sums := func(t *testing.T, r *release) string {
		data, err := os.ReadFile(filepath.Join(r.out, checksumsFile))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	// The second build has other folders, another umask and another year.
	synctest.Test(t, func(t *testing.T) {
		again := sums(t, packed(t, 0o077))
		for line := range strings.Lines(sums(t, r)) {
			if !strings.Contains(again, line) {
				t.Errorf("not reproducible: %s", line)
			}
		}
	})

	// The formats' own tools read the files.
	for _, c := range []struct{ command, want string }{
		{"sha256sum -c SHA256SUMS", "binnacle_1.2.3-rc.1_linux_arm64.cdx.json: OK"},
		{"dpkg-deb -f binnacle-manager_*_arm64.deb Depends", "binnacle-gateway (= 1.2.3~rc.1-1)"},
		{"dpkg-deb -f binnacle-gateway_*_arm64.deb Version", "1.2.3~rc.1-1"},
		{"dpkg-deb -I binnacle-gateway_*_amd64.deb conffiles", "/etc/binnacle/krakend.json"},
		{"dpkg-deb -c binnacle_*_amd64.deb", "/usr/share/zsh/vendor-completions/_binnacle"},
		{"rpm -qp binnacle-gateway_*_arm64.rpm", "binnacle-gateway-1.2.3~rc.1-1.aarch64"},
		{"rpm -qpc binnacle-manager_*_amd64.rpm", "/etc/binnacle/manager.yaml"},
		{"tar -xzOf *_amd64.tar.gz binnacle_1.2.3-rc.1_linux_amd64/lib/systemd/system/binnacle-manager.service", "ExecStart=/usr/local/bin/"},
		{"tar -xzOf *.tgz binnacle/Chart.yaml binnacle/files/dashboards/fleet.json", "appVersion: 1.2.3-rc.1"},
		{"skopeo --override-os linux --override-arch arm64 inspect --config oci-archive:binnacle-gateway_1.2.3-rc.1.oci.tar", `"User": "65532:65532"`},
		{"tar -xOf binnacle-gateway-krakend_*_arm64.docker.tar --wildcards '*.tar.gz' | tar -tvzi", "usr/bin/krakend -> ../local/bin/binnacle-gateway"},
		{"tar -xOf binnacle-gateway-krakend-official_*_arm64.docker.tar --wildcards 'sha256:*'", "BINNACLE_RUN_AS=1000:"},
		{"tar -xOf binnacle-manager_*_arm64.docker.tar --wildcards '*.tar.gz' | tar -tvzi", " backups/"},
		{"grep image: *-group.yaml", `"binnacle-manager:1.2.3-rc.1"`},
		{"grep purl *_amd64.cdx.json", "pkg:npm/preact@"},
		{`jq -r '.components[] | select(.purl // "" | startswith("pkg:npm")) | .licenses[0].license.id' *_amd64.cdx.json`, "Apache-2.0"},
	} {
		tool, _, _ := strings.Cut(c.command, " ")
		t.Run(tool, func(t *testing.T) {
			if _, err := exec.LookPath(tool); err != nil {
				t.Skipf("%s is not installed", tool)
			}
			cmd := exec.Command("sh", "-c", c.command)
			cmd.Dir = r.out
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), c.want) {
				t.Errorf("%s: got %v and\n%s\nwant %q", c.command, err, out, c.want)
			}
		})
	}

	signature := filepath.Join(r.out, "SHA256SUMS.asc")
	if err := os.WriteFile(signature, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if clearOutput(r.out) == nil || os.Remove(signature) != nil {
		t.Error("clearOutput did not refuse a folder with somebody's own file")
	}
	if err := errors.Join(clearOutput(r.out), os.Remove(r.out)); err != nil {
		t.Errorf("clear an earlier release: %v", err)
	}
}

func TestVersionOf(t *testing.T) {
	f := func(asked, tags, want string) {
		t.Helper()
		got, err := versionOf("1.2.3", asked, strings.Fields(tags), time.Unix(1e9, 0).UTC())
		if got != want || (err != nil) != (want == "") {
			t.Errorf("versionOf(%q, %q): got %q, %v; want %q", asked, tags, got, err, want)
		}
	}
	f("", "", "1.2.3-dev.20010909014640")
	f("", "v1.2.3-rc.1 v1.2.3", "1.2.3")
	f("v1.2.3-rc.2", "v1.2.3", "1.2.3-rc.2")
	f("", "v1.3.0", "")
	f("1.2.3-a/b", "", "")
}
