//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// shopConfig is laid out by hand, so that any rewriting shows.
func shopConfig(b *backends) string {
	return fmt.Sprintf(`{
  "version": 3,
  "name":    "shop",
  "host":    [%q],
  "@comment": "s3cret",

  "endpoints": [
    { "endpoint": "/search", "backend": [{ "url_pattern": "/search" }] },
    {
      "endpoint": "/orders/{id}",
      "timeout": "2s",
      "backend": [{ "url_pattern": "/orders/{id}" }]
    }
  ]
}
`, b.healthy.URL)
}

// shell runs a script in a folder of its own, with binnacle set up for the cluster.
// The script must end with code, and print want.
func (c *cluster) shell(code int, want, script string) {
	c.t.Helper()
	cmd := exec.CommandContext(c.t.Context(), "sh", "-ec", script)
	cmd.Dir = filepath.Join(c.dir, "checkout")
	if err := os.MkdirAll(cmd.Dir, 0o700); err != nil {
		c.t.Fatal(err)
	}
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "VISUAL=", "TMPDIR="+cmd.Dir,
		"BINNACLE_MANAGER="+c.base, "BINNACLE_TOKEN_FILE="+filepath.Join(c.dir, "tokens", "admin.token"))
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		c.t.Errorf("%s: %v; want exit code %d and %q, got:\n%s", script, err, code, want, out)
	}
}

// pushTemplates makes the group flex of a flexible configuration.
func (c *cluster) pushTemplates(b *backends) {
	c.t.Helper()
	c.shell(0, "revision 1 of group flex", `mkdir settings partials templates
		printf '{\n  "timeout": "3s",\n  "paths": ["/a", "/b"]\n}\n' > settings/service.json
		printf '["`+b.healthy.URL+`"]' > partials/hosts; echo unused > partials/unused
		echo '{"endpoint": "{{ . }}", "backend": [{"url_pattern": "{{ . }}"}]}' > templates/endpoint.tmpl
		echo '{"version": 3, "name": "{{ env "STAGE" }}", "timeout": "{{ .service.timeout }}", "host": {{ include "hosts" }},
			"endpoints": [{{ range $i, $p := .service.paths }}{{ if $i }},{{ end }}{{ template "endpoint.tmpl" $p }}{{ end }}]}' > krakend.tmpl
		STAGE=live FC_ENABLE=1 FC_SETTINGS=settings FC_PARTIALS=partials FC_TEMPLATES=templates binnacle config push --group flex --format krakend \
			--commit 4f2a9c1d07 --commit-url https://git.example.com/shop/gateway/commit/4f2a9c1d07 krakend.tmpl`)
}

func TestEditCommands(t *testing.T) {
	testkit.Parallel(t)
	b, c := startBackends(t), startManager(t)
	c.shell(3, "no revision yet", `binnacle endpoint add /a --backend /a`)
	c.shell(0, "revision 1", `printf %s '`+shopConfig(b)+`' > krakend.json; binnacle config push krakend.json`)

	c.shell(0, "add POST /users/{id}", `binnacle endpoint add post '/users/{id}' --backend `+b.slow.URL+` --rate-limit 100 --client-rate-limit 5`)
	c.shell(3, "already", `binnacle endpoint add /search --backend /a`)
	c.shell(0, "100/s, 5/s per client", `binnacle endpoint list`)
	c.shell(0, `"strategy": "ip"`, `binnacle endpoint show 'POST /users/{id}'`)
	c.shell(0, "changed GET /search", `binnacle rollout start 1; binnacle endpoint set /search --headers A,B --dry-run`)
	c.shell(3, "auth~1validator", `binnacle endpoint set /search --roles admin`)
	c.shell(0, `"roles_key":"roles"`, `binnacle endpoint set /search --roles admin --jwk-url https://`+hostOf(b.healthy.URL)+` --dry-run`)
	c.shell(3, "line 8", `binnacle endpoint set /search --timeout soon`)
	c.shell(3, "/endpoints/3", `echo '[{"op": "copy", "from": "/endpoints/0", "path": "/endpoints/-"}]' | binnacle config patch -`)
	c.shell(3, "at revision 2", `echo '{"name": "late"}' | binnacle config patch - --if-match 1`)
	c.shell(0, "rollout r2", `binnacle endpoint remove POST '/users/{id}' --rollout steps; binnacle endpoint set '/orders/{id}' --timeout 5s
		binnacle config pull pulled.json; sed s/2s/5s/ krakend.json | cmp - pulled.json`)

	c.shell(0, "Edit again?", `echo y | EDITOR="sed -i.old -e s/soon/6s/ -e s/5s/soon/" binnacle config edit; binnacle config pull | grep 6s`)
	c.shell(0, "merging revision", `EDITOR="binnacle endpoint set /search --timeout 9s; sed -i.old s/shop/store/" binnacle config edit
		binnacle config pull | grep -c -e 9s -e store | grep 2`)
	c.shell(3, "changed the same lines", `EDITOR="binnacle endpoint set /search --timeout 8s; sed -i.old s/9s/7s/" binnacle config edit`)
	c.shell(0, `"7s"`, `cat binnacle-edit-*/krakend.json`)

	c.shell(3, "change it at https://git.example.com/shop", `binnacle config git https://git.example.com/shop; binnacle endpoint remove /search`)
	c.shell(0, "(commit abc123)", `printf '# why\r\nversion: 3 # always\r\n' > k.yaml; binnacle config push --commit abc123 k.yaml
		binnacle config pull | cmp - k.yaml; binnacle config history`)

	c.pushTemplates(b)
	c.shell(3, "edit its sources", `binnacle endpoint remove /a --group flex`)
	c.shell(0, `"name": "live", "timeout": "4s"`, `EDITOR="sed -i.old s/3s/4s/" binnacle config edit --group flex settings/service.json; binnacle config pull --group flex`)
	c.shell(0, "variables: STAGE", `binnacle config pull --group flex --sources out; cmp krakend.tmpl out/krakend.tmpl; test ! -e out/partials/unused`)

	const want = "cannot be rendered"
	for _, text := range []string{`{{ env "PATH" }}`, `{{ indent 4000000000 "x" }}`, `{{ "xxxx"` + strings.Repeat(" | b64enc", 200) + ` }}`} {
		_, err := c.client.PutSources(t.Context(), "flex", api.Sources{Main: "k", Files: map[string]string{"k": text}}, api.EditOptions{IfMatch: "*"})
		if p, ok := err.(*api.Problem); !ok || p.Status != http.StatusUnprocessableEntity || !strings.Contains(p.Detail, want) {
			t.Errorf("%s: got %v; want %q", text, err, want)
		}
	}
}

// Each manager of a group takes edits, and shows them as soon as it has answered.
func TestEditThroughAnyManager(t *testing.T) {
	testkit.Parallel(t)
	b, g := startBackends(t), newManagerGroup(startManager(t, "--name", "a"))
	a := g.by["a"]
	follower := g.invite("b", a)
	follower.must("config", "push", textFile(t, shopConfig(b)))
	for _, timeout := range []string{"3s", "4s", "5s"} {
		follower.must("endpoint", "set", "/orders/{id}", "--timeout", timeout)
	}
	follower.refuses("already", "endpoint", "add", "/search", "--backend", "/a")
	follower.refuses("at revision 4", "config", "patch", textFile(t, "{}"), "--if-match", "1")
	for _, c := range g.by {
		c.wantConfig(t, strings.Replace(shopConfig(b), "2s", "5s", 1))
	}
}
