//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/peak"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// capped runs a program with a limit on its data, and returns its output, its exit code and its peak memory in MiB.
// Linux does not apply that limit to all of Go's heap, so tests check the peak too.
func capped(t *testing.T, dir string, env []string, stdin io.Reader, line string) (output string, code int, most int64) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -d 2000000 && exec "$0"/`+line, bin)
	cmd.Dir, cmd.Env, cmd.Stdin = dir, append(env, "HOME="+dir), stdin
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	most, err := peak.Run(cmd)
	if cmd.ProcessState == nil {
		t.Fatalf("%s: %v", line, err)
	}
	return out.String(), cmd.ProcessState.ExitCode(), most >> 20
}

// padded returns a text of exactly size bytes. JSON and YAML ignore the spaces at its end.
func padded(text string, size int) string { return text + strings.Repeat(" ", size-len(text)) }

func withEndpoints(n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf(`{"endpoint": "/%d", "backend": [{"host": ["http://a.test"], "url_pattern": "/"}]}`, i)
	}
	return `{"version": 3, "endpoints": [` + strings.Join(list, ",") + "]}"
}

// withBackends returns a file whose endpoints have some backends each, and some parameters in each path.
func withBackends(endpoints, backends, parameters int) string {
	var path strings.Builder
	for i := range parameters {
		fmt.Fprintf(&path, "/{p%d}", i)
	}
	backend := fmt.Sprintf(`{"url_pattern": "/b%s"}`, &path)
	list := make([]string, endpoints)
	for i := range list {
		list[i] = fmt.Sprintf(`{"endpoint": "/%d%s", "backend": [%s]}`, i, &path, strings.Repeat(backend+",", backends-1)+backend)
	}
	return `{"version": 3, "host": ["http://a.test"], "endpoints": [` + strings.Join(list, ",") + "]}"
}

func TestEachReaderHasALimit(t *testing.T) {
	testkit.Parallel(t)
	const (
		mebibyte = 1 << 20
		// A reader may take a few times its limit to refuse. A check may take what a manager allows its child process.
		refusing, checking = 250, 960
	)
	c := startManager(t)
	dir := t.TempDir()
	aliases := "a: &a " + strings.Repeat("x", 250_000) + "\ngroups: [" + strings.Repeat("*a, ", 4000) + "]\n"
	for name, text := range map[string]string{
		"small.json":     withEndpoints(1),
		"largest.json":   padded(withEndpoints(1), 16*mebibyte),
		"push.json":      padded(withEndpoints(1), 8*mebibyte),
		"endpoints.json": withEndpoints(testkit.Bulk(20_000, 2_000)),
		"more.json":      withEndpoints(20_001),
		"wide.json":      withBackends(2, 200, 200),
		"wider.json":     withBackends(1, 100_000, 0),
		"backends.json":  withBackends(10_001, 5, 0),
		"long.json":      withBackends(1, 1, 60_000),
		"empty.json":     `{"version": 3, "endpoints": [` + strings.Repeat("{},", 2_500_000) + "{}]}",
		"values.json":    `{"version": 3, "@a": [` + strings.Repeat("1,", 999_990) + "1]}",
		"values.yaml":    "version: 3\n'@a': [" + strings.Repeat("1,", 4_000_000) + "1]\n",
		"values.toml":    "version = 3\n\"@a\" = [" + strings.Repeat("1,", 4_000_000) + "1]\n",
		"deep.toml":      "version = 3\na = " + strings.Repeat("[", 500_000),
		"deep.json":      `{"version": 3, "@a": ` + strings.Repeat("[", 9000) + strings.Repeat("]", 9000) + "}",
		"aliases.yaml":   aliases,
		"settings.yaml":  padded("no-such-setting: 1\n", 4*mebibyte),
		"rules.yaml":     padded("{}\n", 4*mebibyte),
		"doubling.tmpl":  `{{ $s := "x" }}{{ range until 99 }}{{ $s = print $s $s }}{{ end }}`,
		"indent.tmpl":    `{{ indent 9000000000 "x" }}`,
		"hoarding.tmpl":  `{{ $l := list }}{{ range until 9999 }}{{ $l = append $l (repeat 99999 "0123456789") }}{{ end }}`,
		"huge":           "",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Truncate(filepath.Join(dir, "huge"), 4<<30); err != nil {
		t.Fatal(err)
	}
	const (
		check, manager = "binnacle-gateway check -c ", "binnacle-manager run --data-dir data --http-addr 127.0.0.1:0 --node-addr 127.0.0.1:0 --gossip-addr off --otlp-grpc-addr '' --otlp-http-addr '' "
		over16, over4  = "is larger than 16 MiB: check that it is the right file", "is larger than 4 MiB: check that it is the right file"
	)
	for _, r := range []struct {
		// refusal is empty if the command succeeds. Its standard input has no end.
		line, refusal string
		most          int64
	}{
		{check + "largest.json", "", checking},
		{check + "huge", over16, refusing},
		{check + "endpoints.json", "", checking},
		{check + "more.json", "more than 20,000 endpoints", refusing},
		{check + "wide.json", "", checking},
		{check + "wider.json", "more than 200 backends", refusing},
		{check + "backends.json", "more than 50,000 backends", refusing},
		{check + "long.json", "more than 200 parameters", refusing},
		{check + "values.json", "", checking},
		{check + "empty.json", "more than 1,000,000 values", refusing},
		{check + "values.yaml", "more than 1,000,000 values", refusing},
		{check + "values.toml", "more than 1,000,000 values", refusing},
		{check + "deep.toml", "levels deep", refusing},
		{check + "deep.json", "levels deep", refusing},
		{check + "aliases.yaml", "use fewer aliases", refusing},
		{check + "doubling.tmpl", "would exceed 64 MiB", checking},
		{check + "indent.tmpl", "would exceed 64 MiB", refusing},
		{check + "hoarding.tmpl", "holds more than 512 MiB", checking},
		{"binnacle-gateway check --revision", over16, refusing},
		{"binnacle-gateway render", over16, refusing},
		{"binnacle-gateway audit -c small.json --ignore-file huge", over4, refusing},

		{"binnacle config push --dry-run push.json", "", refusing},
		{"binnacle config push --dry-run largest.json", "at most 8 MiB", refusing},
		{"binnacle config push --dry-run -", over16, refusing},
		{"binnacle config push --dry-run aliases.yaml", "use fewer aliases", refusing},
		{"binnacle config push --dry-run values.yaml", "more than 1,000,000 values", refusing},
		{"binnacle config push --dry-run empty.json", "more than 1,000,000 values", refusing},
		{"binnacle config push --dry-run deep.toml", "levels deep", refusing},
		{"binnacle config patch huge", over16, refusing},
		{"binnacle api POST /v1/silences --body -", over16, refusing},
		{"binnacle license inspect huge", over16, refusing},
		{"binnacle deploys check small.json --old -", over16, refusing},
		{"binnacle status --ca-file huge", over4, refusing},

		// The largest files pass the reader, and are then refused for what they say.
		{manager + "--config settings.yaml", "no-such-setting", refusing},
		{manager + "--config huge", over4, refusing},
		{manager + "--config aliases.yaml", "use fewer aliases", refusing},
		{manager + "--alert-rules rules.yaml", "has no rules", refusing},
		{manager + "--alert-rules huge", over4, refusing},
		{manager + "--alert-rules aliases.yaml", "use fewer aliases", refusing},
		{manager + "--tls-cert huge --tls-key huge", over4, refusing},
	} {
		var env []string
		if strings.HasPrefix(r.line, "binnacle ") {
			env = []string{"BINNACLE_MANAGER=" + c.base, "BINNACLE_TOKEN=" + c.token("admin.token")}
		} else if strings.HasSuffix(r.line, ".tmpl") {
			env = []string{"FC_ENABLE=1"}
		}
		out, code, most := capped(t, dir, env, &cycle{block: strings.Repeat(" ", 4096)}, r.line)
		if (code == 0) != (r.refusal == "") || !strings.Contains(out, r.refusal) || most > r.most {
			t.Errorf("%s: got exit code %d after %d MiB, and %.400q; want the refusal %q within %d MiB", r.line, code, most, out, r.refusal, r.most)
		}
	}
	long := `count(up{job!~"` + strings.Repeat(`gw-0\\.example\\.org|`, 2000) + `x"}) or vector(0)`
	if _, stderr, code := c.cli("query", long); code != 0 {
		t.Errorf("a query of %d bytes: got exit code %d and %.200q; want an answer", len(long), code, stderr)
	}
	if most := peak.Of(c.manager.cmd.Process.Pid) >> 20; most == 0 || most > 2*refusing {
		t.Errorf("the manager has peaked at %d MiB; want at most %d", most, 2*refusing)
	}
}

// TestTheLargestQueriesFitTogether has several viewers ask at once for as many steps and samples as a query may have.
func TestTheLargestQueriesFitTogether(t *testing.T) {
	testkit.Parallel(t)
	const container, viewers, each = 256, 8, 3
	c := prepareManager(t, "--query-timeout", testkit.Timeout.String())
	c.env = []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", container*8/10)}
	c.runManager()
	queries := [each]string{"max_over_time(up[999999s:1s])", "vector(1 / 7)[900000s:1s]", "count_over_time(vector(1)[450000s:1s])"}
	var asking sync.WaitGroup
	for viewer := range viewers {
		token, err := c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Role: "viewer", Name: fmt.Sprint("viewer-", viewer)})
		if err != nil {
			t.Fatal(err)
		}
		for _, query := range queries {
			asking.Go(func() {
				// The time keeps equal queries from sharing an answer.
				form := url.Values{"query": {query}, "time": {fmt.Sprint(1_700_000_000 + viewer)}}
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, c.base+"/prometheus/api/v1/query?"+form.Encode(), nil)
				req.Header.Set("Authorization", "Bearer "+token.Secret)
				resp, err := defaultClient.Do(req)
				if err != nil {
					t.Errorf("%s: %v", query, err)
					return
				}
				defer resp.Body.Close()
				if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
					t.Errorf("%s: got %s, %v, %.200s; want an answer", query, resp.Status, err, body)
				}
			})
		}
	}
	asking.Wait()
	most := peak.Of(c.manager.cmd.Process.Pid) >> 20
	if most == 0 || most > container {
		t.Errorf("the manager has peaked at %d MiB; want at most %d", most, container)
	}
	t.Logf("The manager has peaked at %d MiB.", most)
}
