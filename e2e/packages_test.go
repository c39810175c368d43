//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// distDir returns the folder of the release under test. Its programs use their
// default ports, so scripts/test-dist provides a network namespace.
func distDir(t *testing.T) string {
	dir := os.Getenv("BINNACLE_DIST")
	if dir == "" {
		t.Skip("tests a built release, as root: make dist test-dist")
	}
	return dir
}

// debian is a fresh system in a container, with systemd as process 1 and the
// release in /dist.
type debian struct {
	t         *testing.T
	root, pid string
}

func bootDebian(t *testing.T) *debian {
	dist := distDir(t)
	d := &debian{t: t, root: filepath.Join(t.TempDir(), "debian")}
	mustRun(t, "cp", "-a", os.Getenv("BINNACLE_DEBIAN"), d.root)
	p := startCommand(t, "container", "systemd-nspawn", "--boot", "--directory", d.root, "--bind-ro", dist+":/dist",
		"--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--console=read-only")
	testkit.WaitFor(testkit.Within(t, time.Minute), "the system has booted", func() error {
		child, err := exec.Command("pgrep", "-x", "-P", fmt.Sprint(p.cmd.Process.Pid), "systemd").Output()
		if err == nil {
			d.pid = strings.TrimSpace(string(child))
			_, err = d.try("systemctl is-active multi-user.target")
		}
		return err
	})
	logs := testkit.Output(t)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := d.try("journalctl -u 'binnacle*' -o cat | grep -v GIN | tail -n 60")
			fmt.Fprintln(logs, out)
		}
	})
	return d
}

func (d *debian) try(script string) (string, error) {
	cmd := exec.Command("nsenter", "--target", d.pid, "--mount", "--pid", "--uts", "--ipc", "sh", "-ec", script)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "ARCH=" + runtime.GOARCH,
		"BINNACLE_TOKEN_FILE=/var/lib/binnacle-manager/tokens/admin.token"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out)), err
}

func (d *debian) run(script string) string {
	d.t.Helper()
	out, err := d.try(script)
	if err != nil {
		d.t.Fatal(err)
	}
	return out
}

func (d *debian) await(script string) {
	d.t.Helper()
	testkit.WaitFor(d.t, "a command succeeds", func() error { _, err := d.try(script); return err })
}

// startServices starts both with the files that they came with.
func (d *debian) startServices() {
	d.t.Helper()
	d.run("systemd-analyze verify --man=no binnacle-manager.service binnacle-gateway.service")
	d.run("systemctl enable --now binnacle-manager binnacle-gateway; binnacle-gateway health")
	d.await("binnacle health")
}

func TestDistArchive(t *testing.T) {
	d := bootDebian(t)
	d.run(`tar -xzf /dist/binnacle_*_linux_$ARCH.tar.gz -C /usr/local --strip-components=1 --keep-directory-symlink --no-overwrite-dir
		systemd-sysusers; systemd-tmpfiles --create --prefix=/etc/binnacle; systemctl daemon-reload`)
	d.startServices()

	// The socket that systemd keeps must follow a changed address, and close at a stop.
	d.run(`sed -i 's/"port": 8080/"listen_ip": "127.0.0.1", &/' /etc/binnacle/krakend.json
		systemctl restart binnacle-gateway; binnacle-gateway health
		sed -i s/8080/80/ /etc/binnacle/krakend.json; systemctl reload binnacle-gateway`)
	d.await("binnacle-gateway health --url http://127.0.0.1/__health; binnacle-gateway health 2>&1 | grep refused")
	d.run("systemctl stop binnacle-gateway")
	d.await("binnacle-gateway health --url http://127.0.0.1/__health 2>&1 | grep refused")
}

// TestDistPackages follows the Debian packages from installation to purge.
func TestDistPackages(t *testing.T) {
	d := bootDebian(t)
	d.run("dpkg -i /dist/*_$ARCH.deb")
	d.startServices()
	t.Log(d.run("systemd-analyze security binnacle-manager binnacle-gateway | grep Overall"))
	d.joinGateway()
	d.checkPage()

	// The next version has the same files under a higher number.
	d.run(`mkdir /next; cd /next
		for deb in /dist/*_$ARCH.deb; do
			dpkg-deb -R $deb files; sed -i -E 's/-1($|\))/-2\1/g' files/DEBIAN/control; dpkg-deb -Znone -b files .; rm -r files
		done`)
	load := startStrictLoad("127.0.0.1:8080", 20, 100)
	for _, step := range []struct{ name, script string }{
		{"upgrade", "dpkg -i /next/*.deb; systemctl restart binnacle-gateway"},
		{"downgrade", "dpkg -i /dist/*_$ARCH.deb; systemctl restart binnacle-gateway"},
		{"killed agent", "kill -9 $(systemctl show -P MainPID binnacle-gateway)"},
	} {
		away := watchManager()
		d.run(step.script)
		d.await("binnacle-gateway status -c /etc/binnacle/krakend.json | grep 'last poll'; binnacle nodes | grep alive")
		d.run(`for s in manager gateway; do test /proc/$(systemctl show -P MainPID binnacle-$s)/exe -ef /usr/bin/binnacle-$s; done`)
		calls := load.take()
		var slowest time.Duration
		for _, c := range calls {
			slowest = max(slowest, c.ended.Sub(c.began))
		}
		lost, first := failures(calls)
		t.Logf("%s: %d of %d requests lost, the slowest took %.1f s; the manager was away for %.1f s", step.name, lost, len(calls), slowest.Seconds(), away().Seconds())
		if lost > 0 || len(calls) == 0 {
			t.Errorf("%s: want requests and no loss; the first loss: %s", step.name, first)
		}
	}
	load.stop()

	d.run("dpkg -r binnacle-manager binnacle-gateway binnacle; ! grep -s binnacle /proc/[0-9]*/comm")
	d.run("dpkg -i /dist/*_$ARCH.deb")
	d.startServices()
	d.await("binnacle nodes | grep alive") // removal kept the cluster and the changed configuration

	d.run("dpkg -P binnacle-manager binnacle-gateway binnacle")
	if left := d.run("find /etc /usr /var -name '*binnacle*'"); left != "" {
		t.Errorf("the purge left:\n%s", left)
	}
}

// joinGateway follows the comments in krakend.json, then rolls out the endpoint /x.
func (d *debian) joinGateway() {
	d.run(`install -m 640 -g binnacle-gateway /var/lib/binnacle-manager/tokens/join.token /etc/binnacle/
		sed -i 's/"@example"/"@cluster"/; s/":9898"/"off"/' /etc/binnacle/krakend.json
		systemctl restart binnacle-gateway`)
	d.await("binnacle nodes | grep alive")
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		wait, _ := time.ParseDuration(r.URL.Query().Get("wait"))
		time.Sleep(wait) // Real time: a slow backend.
		fmt.Fprint(w, `{"ok": true}`)
	}))
	d.t.Cleanup(backend.Close)
	var endpoints []any
	for _, method := range []string{"GET", "POST"} {
		endpoints = append(endpoints, map[string]any{
			"endpoint": "/x", "method": method, "input_query_strings": []string{"wait"},
			"backend": []any{map[string]any{"host": []string{backend.URL}, "url_pattern": "/"}},
		})
	}
	writeJSON(d.t, filepath.Join(d.root, "revision.json"), map[string]any{"version": 3, "timeout": "15s", "endpoints": endpoints})
	d.run("binnacle config push --rollout=all /revision.json")
}

func (d *debian) checkPage() {
	link := regexp.MustCompile(`http://\S+`).FindString(d.run("binnacle login"))
	d.t.Run("page", func(t *testing.T) {
		ctx := browser(t, 1280, 900)
		if _, err := chromedp.Run(ctx, chromedp.Navigate(link)); err != nil {
			t.Fatal(err)
		}
		if _, err := chromedp.Run(ctx, chromedp.WaitVisible(`[data-testid="sentence"]`)); err != nil {
			t.Fatalf("wait for the overview: %v", err)
		}
	})
}

// watchManager adds up the time in which the manager is not ready, until the
// returned function is called.
func watchManager() func() time.Duration {
	result := make(chan time.Duration)
	go func() {
		var away time.Duration
		for {
			began := time.Now()
			select {
			case result <- away:
				return
			case <-time.After(50 * time.Millisecond):
			}
			if once(defaultClient, "http://127.0.0.1:9897/readyz") != nil {
				away += time.Since(began)
			}
		}
	}()
	return func() time.Duration { return <-result }
}
