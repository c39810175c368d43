//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// inEditor is an expression for an element of CodeMirror, which has a shadow root.
func inEditor(selector string) string {
	return fmt.Sprintf(`document.querySelector('[data-testid="code"]')?.shadowRoot?.querySelector(%q)`, selector)
}

func editorShows(selector, want string) string {
	return fmt.Sprintf("%s?.textContent.includes(%q)", inEditor(selector), want)
}

// overtype selects a text by the editor's search, and types another in its place.
func (p *tab) overtype(old, text string) {
	p.t.Helper()
	p.click("search")
	p.do(chromedp.KeyEvent(old + "\r\x1b" + text))
}

// inspect checks the view in both themes and on a phone. If BINNACLE_PICTURES names
// a folder, it leaves pictures there.
func (p *tab) inspect(name string) {
	p.t.Helper()
	for _, look := range []struct {
		width int64
		theme string
	}{{390, "dark"}, {1280, "light"}} {
		where := fmt.Sprintf("%s-%d-%s", name, look.width, look.theme)
		p.theme(look.theme)
		p.do(chromedp.EmulateViewport(look.width, 900))
		p.accessible(where)
		if over := eval[int](p, overhang); over > 0 {
			p.t.Errorf("%s is %d px too wide", where, over)
		}
		if dir := os.Getenv("BINNACLE_PICTURES"); dir != "" {
			if err := os.WriteFile(filepath.Join(dir, where+".png"), must(chromedp.Run(p.ctx, chromedp.CaptureScreenshot())), 0o644); err != nil {
				p.t.Fatal(err)
			}
		}
	}
}

func (c *cluster) wantConfig(t *testing.T, want string) {
	t.Helper()
	if got, _, err := c.client.GroupConfig(t.Context(), "default", 0); string(got) != want {
		t.Errorf("the current revision is %q, %v; want %q", got, err, want)
	}
}

// TestEditor changes configurations on the page, as a person would.
func TestEditor(t *testing.T) {
	testkit.Parallel(t)
	if testing.Short() {
		t.Skip("needs a browser")
	}
	browser, b, c := chromium.Start(t), startBackends(t), startManager(t)
	t.Run("an endpoint", func(t *testing.T) { fillForm(newTab(t, browser, c), c, b) })
	t.Run("the text", func(t *testing.T) { editText(newTab(t, browser, c), c, b) })
	t.Run("templates and git", func(t *testing.T) { editSettings(newTab(t, browser, c), c, b) })
}

func fillForm(p *tab, c *cluster, b *backends) {
	const row = "endpoint-row-GET /orders/{id}"
	p.open(c.base + "/config/default/edit")
	p.overtype("3", "3 ")
	p.click("review")
	p.click("keep")
	p.wait("the group has its first revision", shows("revision-row-1", ""))
	must(c.client.CreateRevision(p.t.Context(), "default", api.NewRevision{Config: []byte(shopConfig(b))}))

	p.click("endpoints")
	p.click(row)
	p.wait("the form is on the new revision", shows("base", "Revision 2"))
	p.typeInto("field-endpoint", "/search")
	p.wait("the path that stands twice is told", shows("edit-findings", "line 2 another endpoint"))
	p.forgive() // the form may first have looked for the endpoint in revision 1
	p.click("toggle-auth/validator")
	p.click("toggle-qos/http-cache")
	for key, value := range map[string]string{
		"endpoint": "/orders/{id}", "jwk_url": "https://" + hostOf(b.healthy.URL), "roles": "admin, staff", "client_max_rate": "5", "input_headers": "Accept", "timeout": "",
	} {
		p.typeInto("field-"+key, value)
	}
	p.inspect("token")
	// A change of another endpoint needs no merge.
	must(c.client.RemoveEndpoint(p.t.Context(), "default", "GET", "/search", api.EditOptions{}))
	p.wait("the draft follows the new revision", shows("base", "Revision 3"))
	p.click("review")
	p.click("keep")
	p.wait("the table shows both changes", shows(row, "5/s per clienttoken, roles admin staff")+" && !"+shows("endpoint-row-GET /search", ""))
	p.accessible("the table of endpoints")
	p.calm("the form")
}

func editText(p *tab, c *cluster, b *backends) {
	ctx, crlf := p.t.Context(), strings.NewReplacer("\n", "\r\n")
	must(c.client.CreateRevision(ctx, "default", api.NewRevision{Config: []byte(crlf.Replace(shopConfig(b)))}))
	p.open(c.base + "/config/default/edit")
	p.wait("the schema has arrived", editorShows("[aria-autocomplete]", "shop"))
	p.overtype(`"timeout"`, "cache_")
	p.wait("a key is offered, and the fault is told", editorShows(".cm-tooltip-autocomplete", "cache_ttl")+" && "+shows("edit-findings", "line 11 invalid JSON"))
	p.inspect("editor")
	// KeyEvent would type a line break too, although the page has handled the key.
	eval[bool](p, inEditor(".cm-content")+`.dispatchEvent(new KeyboardEvent('keydown', { key: 'Enter', keyCode: 13 }))`)
	p.wait("the key is completed", editorShows(".cm-content", `"cache_ttl": "2s"`))
	eval[bool](p, `(line => {
		const box = line.getBoundingClientRect();
		return line.dispatchEvent(new MouseEvent('mousemove', { bubbles: true, clientX: box.x + 80, clientY: box.y + 9 }));
	})(`+inEditor(".cm-line:nth-child(10)")+`)`)
	p.wait("a key is explained", editorShows(".cm-explanation", "The path"))

	eval[bool](p, `(data => {
		data.setData('text/plain', 'x'.repeat(20 << 20));
		return `+inEditor(".cm-content")+`.dispatchEvent(new ClipboardEvent('paste', { clipboardData: data, bubbles: true, cancelable: true }));
	})(new DataTransfer())`)
	p.wait("20 MB are refused", shows("refusal", "was not changed"))
	p.click("format")
	p.wait("the text is formatted", editorShows(".cm-content", `"name": "shop"`))
	p.click("undo")
	p.calm("the editor")

	p.overtype("/search", "/orders/{id}")
	p.wait("the manager refuses the path that stands twice", shows("verdict", "1 error")+" && "+shows("edit-findings", "Error line"))
	p.do(chromedp.Reload())
	p.overtype("/orders/{id}", "/find")
	p.overtype("shop", "mine")

	p.click("log-out")
	p.wait("the login has ended", `!document.querySelector('[data-testid="log-out"]') && document.readyState === 'complete'`)
	if stored := eval[string](p, `JSON.stringify(localStorage)`); strings.Contains(stored, "s3cret") || !strings.Contains(stored, "mine") {
		p.t.Errorf("the browser stores %s; want the changed lines only", stored)
	}
	must(c.client.PatchConfig(ctx, "default", []byte(`{"name": "theirs", "@comment": "new"}`), api.EditOptions{Message: "rename <b>it</b>"}))
	p.open(c.base + "/login?code=" + must(c.client.LoginCode(ctx)).Code)
	p.open(c.base + "/config/default/edit")
	p.wait("the draft is back, and the newer revision is shown", editorShows(".cm-content", "mine")+" && "+shows("newer", "rename <b>it</b>"))
	p.forgive() // the refusals above
	p.inspect("merge")
	p.click("merge")
	p.click("undo") // it must not take their revision back
	p.click("keep-mine")
	p.click("review")
	p.click("keep")
	p.wait("the draft is a revision", `location.pathname === '/config/default' && localStorage.length === 0`)
	c.wantConfig(p.t, crlf.Replace(strings.NewReplacer("shop", "mine", "s3cret", "new", "timeout", "cache_ttl", `"/search",`, `"/find",`).Replace(shopConfig(b))))
	p.calm("the merge")
}

func editSettings(p *tab, c *cluster, b *backends) {
	c.pushTemplates(b)
	p.open(c.base + "/config/flex/edit")
	p.wait("the commit is shown", shows("commit", "4f2a9c1d"))
	p.overtype("/b", "/c")
	p.inspect("sources")
	p.click("review")
	p.wait("the settings are rendered", shows("structure", "GET /c"))
	p.click("keep")
	p.wait("the draft is a revision", shows("revision-row-2", "Sources"))

	c.shell(0, "managed in git", "binnacle config git --group flex https://git.example.com/shop/gateway")
	p.open(c.base + "/config/flex/edit?revision=1")
	p.wait("an older revision can be read", editorShows(".cm-content", "/b"))
	p.open(c.base + "/config/flex/edit")
	p.wait("the page shows and does not edit", shows("git", "git.example.com")+" && "+editorShows("[aria-readonly]", "/c")+" && !"+shows("review", ""))
	p.inspect("git")
	p.calm("the sources")
}
