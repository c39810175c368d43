//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// A pair is two people who change the default group at once: the admin on the page, and Ann by the API.
type pair struct {
	*tab
	c   *cluster
	ann *api.Client
	// file is what the group runs.
	file string
}

// TestTwoPeopleChangeAGroup checks that neither loses work without a word.
func TestTwoPeopleChangeAGroup(t *testing.T) {
	testkit.Parallel(t)
	browser, b, c := chromium.Start(t), startBackends(t), startManager(t)
	token := must(c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: "ann", Role: "operator"}))
	p := pair{tab: newTab(t, browser, c), c: c, ann: must(api.NewClient(c.base, token.Secret, nil)), file: shopConfig(b)}
	c.addNode("gw-1", b.config())
	c.addNode("gw-2", b.config()) // A step that adds no node has no gate.
	c.must("config", "push", "--rollout=all", "--yes", textFile(t, p.file))

	p.uploadAnOlderCopy()
	p.decideAboutDrafts()
	p.reviewBesideAnEdit()
	p.mergeTwice()
	p.pushInATerminal()
	p.steerBesideAnn()
	p.mergeAProtection()
	p.goBackOverAnn()
}

// annAdds has Ann save a new endpoint without a rollout.
func (p pair) annAdds(path string) binnacle.Revision {
	body := []byte(`{"backend": [{"url_pattern": "/"}]}`)
	return must(p.ann.PutEndpoint(p.t.Context(), "default", "GET", path, body, api.EditOptions{})).Number
}

// wantStored checks which texts the current revision has. It must lack those that begin with a minus.
func (p pair) wantStored(texts ...string) {
	p.t.Helper()
	config, _, err := p.ann.GroupConfig(p.t.Context(), "default", 0)
	for _, text := range texts {
		text, lacks := strings.CutPrefix(text, "-")
		if err != nil || strings.Contains(string(config), text) == lacks {
			p.t.Fatalf("got the current revision %s, %v; want %q", config, err, texts)
		}
	}
}

// onSave runs a script in place of the page's next call that stores something. Its function call makes that call.
func (p pair) onSave(script string) {
	eval[bool](p.tab, `(real => !!(window.fetch = async (url, init) => {
		const call = () => real(url, init);
		if (init.method === 'GET' || url.includes('dry_run=true')) return call();
		window.fetch = real;
		`+script+`
	}))(window.fetch)`)
}

const (
	loseResponse = `await call(); throw new TypeError('lost');`
	loseRequest  = `throw new TypeError('lost');`
	holdRequest  = `await new Promise(resolve => window.release = resolve); return call();`
)

func (p pair) uploadAnOlderCopy() {
	p.open(p.c.base + "/config/default/upload")
	p.typeInto("config-text", strings.Replace(p.file, "shop", "mall", 1))
	p.click("check")
	p.wait("the file is valid", shows("accepted", "ready to push"))
	p.annAdds("/refunds")
	p.click("push")
	p.wait("the other change is named", shows("outdated", "revision 2 by ann, which differs from revision 1 in GET /refunds"))
	p.wantStored("/refunds", "-mall")

	p.clickOn(testid("outdated") + " a")
	p.wait("the other change is shown", shows("structure", "GET /refunds"))
	eval[bool](p.tab, `!history.back()`)
	p.click("push")
	p.wait("the page asks", shows("drafts-question", "Revision 2 by ann (set GET /refunds) would be left out"))
	p.accessible("the question about drafts")
	p.onSave(loseResponse)
	p.click("keep-drafts")
	p.wait("both are saved", shows("made", "Revision 3 is saved")+" && "+shows("made", "revision 2 is kept in revision 4"))
	p.wantStored("/refunds", "mall")

	p.typeInto("config-text", strings.Replace(p.file, "shop", "market", 1))
	p.click("push")
	p.click("leave-drafts")
	p.wait("the draft is named", shows("made", "Revision 2 by ann (set GET /refunds) is left out"))
	p.wantStored("-/refunds", "market")
	p.forgive() // the status 412
}

func (p pair) decideAboutDrafts() {
	p.c.shell(0, "is a draft by ann that was left out by the push of revision 5", "binnacle status || true")
	p.open(p.c.base + "/config/default")
	p.wait("the draft waits", shows("draft-2", "by ann (set GET /refunds) was left out by the push of revision 5"))
	p.accessible("the drafts")
	p.click("apply-2")
	p.wait("it is applied", shows("drafts", "Revision 6 has the change again")+" && "+shows("draft-6", "the next edit carries it"))
	p.wantStored("/refunds", "market")

	p.click("drop-5")
	p.confirm("This also drops what builds on it: revision 6")
	p.wait("no draft is left", "!"+shows("drafts", ""))
	p.c.wantConfig(p.t, p.file)
	p.calm("deciding about drafts")
}

func (p pair) reviewBesideAnEdit() {
	p.open(p.c.base + "/config/default/endpoints")
	p.click("endpoint-row-GET /search")
	p.wait("the text stands beside the form", `document.querySelector('.codebox')?.offsetHeight > 300`)
	p.typeInto("field-max_rate", "0")
	p.wait("a zero says what it does", shows("field-max_rate-remark", "turns the protection off"))
	p.typeInto("field-max_rate", "100")
	p.typeInto("field-cache_ttl", "1d")
	p.typeInto("field-timeout", "7s")
	p.click("review")
	p.wait("the review is open", shows("review-panel", "7s"))
	n := p.annAdds("/early")
	p.wait("the review has Ann's change", shows("renewed", fmt.Sprintf("Revision %d by ann", n))+" && "+shows("structure", "GET /early"))

	p.onSave(holdRequest)
	p.click("keep")
	p.annAdds("/late")
	p.wait("the request is under way", `window.release && !window.release()`)
	p.wait("what no review has shown is refused", `document.querySelector('main .problem')?.textContent.includes('in GET /late')`)
	p.wantStored("/late", "-7s")

	p.wait("the draft follows", shows("base", fmt.Sprint("Revision ", n+1)))
	p.click("review")
	p.onSave(loseRequest)
	p.click("keep")
	p.wait("a lost request is told", `document.querySelector('main .problem')?.textContent.includes('the manager has not stored the change. Your draft is kept')`)
	p.wantStored("-7s")

	p.click("review")
	p.onSave(loseResponse)
	p.click("keep")
	p.wait("the page has found the revision", `location.pathname.endsWith('/endpoints') && localStorage.length === 0`)
	p.wantStored("/early", "/late", "7s", "24h")
	p.forgive() // the status 412
}

func (p pair) mergeTwice() {
	rename := func(name string) {
		must(p.ann.PatchConfig(p.t.Context(), "default", fmt.Appendf(nil, `{"name": %q}`, name), api.EditOptions{Message: name}))
		p.wait("Ann's revision is shown", shows("newer", name))
	}
	p.open(p.c.base + "/config/default/edit")
	p.overtype("shop", "mine")
	rename("first")
	p.click("merge")
	rename("second")
	p.wait("the merge waits", shows("newer", "Resolve the open conflict in your draft first")+` && document.querySelector('[data-testid="merge"]').disabled`)
	p.click("keep-mine")
	p.click("merge")
	p.click("keep-mine")
	p.click("review")
	p.click("keep")
	p.wait("the draft is a revision", `location.pathname === '/config/default'`)
	p.wantStored("mine", "/late", "-<<<")
	p.calm("merging twice")
}

func (p pair) pushInATerminal() {
	file := textFile(p.t, strings.Replace(p.file, "2s", "4s", 1))
	push := func(answer string) string {
		return fmt.Sprintf(`echo %s | CI= script -qec 'binnacle config push %s' /dev/null`, answer, file)
	}
	p.c.shell(3, "a draft by ann: set GET /late", push("s"))
	p.c.shell(3, "is now at revision", "binnacle config push --if-match 1 "+file)
	p.wantStored("/late", "-4s")
	p.c.shell(0, "is kept in revision", push("k"))
	p.wantStored("/early", "/late", "mine", "4s")
}

func (p pair) steerBesideAnn() {
	ctx := p.t.Context()
	first, second := p.annAdds("/one"), p.annAdds("/two")
	p.c.waitStates(testkit.Timeout, map[string]api.NodeState{"gw-1": api.Alive, "gw-2": api.Alive})
	p.open(fmt.Sprintf("%s/config/default?rollout=%d", p.c.base, first))
	p.click("start-rollout")
	p.endPreview()
	steps := []api.NewStep{{Nodes: 1, Bake: 600}, {Percent: 100, Bake: 600}}
	ro := must(p.ann.StartRollout(ctx, "default", api.NewRollout{Revision: second, Strategy: "steps", Steps: steps}))
	p.click("confirm")
	p.wait("Ann's rollout stays", shows("progress-rollout/default", "since rollout "+ro.ID+" by ann"))
	p.c.shell(3, "by ann", fmt.Sprintf("binnacle rollout start %d --from 1 --yes", first))

	p.open(p.c.base + "/rollouts/" + ro.ID)
	p.click("promote")
	must(p.ann.PromoteStep(ctx, ro.ID, 1))
	p.wait("the step has passed", shows("step-0", "promoted by"))
	p.click("confirm")
	p.wait("the second click is refused", shows("steer", "ann has already promoted step 1"))
	p.click("cancel")
	p.c.shell(3, "no further gate was skipped", "binnacle rollout promote --step 1 "+ro.ID)
	p.forgive() // the status 409

	p.click("abort")
	p.confirm("by ann (set GET /one) will be left out")
	p.wait("the rollout names the draft", shows("rollout", "by ann (set GET /one) was left out"))
	p.c.shell(0, "a draft by ann: set GET /one", "binnacle rollout status "+ro.ID)
	p.c.shell(0, "by ann again", fmt.Sprint("binnacle config apply ", first))
	p.wantStored("/one", "-/two", "-/late")
	p.calm("aborting")
}

// mergeAProtection has both set a timeout, while Ann also requires a key.
func (p pair) mergeAProtection() {
	p.open(p.c.base + "/config/default/endpoints")
	p.click("endpoint-row-GET /search")
	p.typeInto("field-timeout", "8s")
	body := []byte(`{"timeout": "9s", "extra_config": {"auth/api-keys": {}}, "backend": [{"url_pattern": "/search"}]}`)
	n := must(p.ann.PutEndpoint(p.t.Context(), "default", "GET", "/search", body, api.EditOptions{})).Number
	p.click("merge")
	p.click("keep-mine")
	const keyBox = `document.querySelector('[data-testid="toggle-auth/api-keys"]')`
	p.wait("the key check is merged", keyBox+".checked")

	p.click("toggle-auth/api-keys")
	p.click("review")
	p.wait("the review says what it lacks", shows("carried-drafts", fmt.Sprintf("lacks all or part of revision %d by ann", n)))
	p.wait("the loss needs consent", shows("drops", "auth/api-keys")+` && document.querySelector('[data-testid="keep"]').disabled`)
	p.accessible("the question about a protection")
	p.click("agree-drops")
	p.wait("it can be saved", `!document.querySelector('[data-testid="keep"]').disabled`)

	p.click("toggle-auth/api-keys")
	p.click("review")
	p.wait("nothing is dropped", shows("review-panel", "8s")+" && !"+shows("drops", ""))
	p.click("keep")
	p.wait("the draft is a revision", `location.pathname.endsWith('/endpoints')`)
	p.wantStored("8s", "auth/api-keys", "-9s")
	p.calm("merging a protection")
}

// goBackOverAnn keeps the form of one revision open while Ann rolls out a later one.
func (p pair) goBackOverAnn() {
	ctx := p.t.Context()
	mine := must(p.c.client.PatchConfig(ctx, "default", []byte(`{"name": "older"}`), api.EditOptions{})).Number
	p.open(fmt.Sprintf("%s/config/default?rollout=%d", p.c.base, mine))
	const start = `document.querySelector('[data-testid="start-rollout"]')`
	p.wait("the form is ready", start+"?.disabled === false")
	live := p.annAdds("/live")
	ro := must(p.ann.StartRollout(ctx, "default", api.NewRollout{Revision: live, Strategy: "all", Consent: true}))
	p.wait("the form stops", shows("rollout-outdated", fmt.Sprintf("ann has rolled out revision %d since", live))+" && "+start+".disabled")
	p.accessible("the outdated form")
	p.c.must("rollout", "watch", ro.ID)
	draft := p.annAdds("/draft")

	terminal := fmt.Sprintf(`echo n | CI= script -qec 'binnacle rollout start %d --skip-preview=test' /dev/null`, mine)
	p.c.shell(3, fmt.Sprintf("would undo revision %d, a live change by ann", live), terminal)
	p.click("compare-again")
	p.wait("the draft is named", shows("left-out", fmt.Sprintf("Revision %d by ann (set GET /draft) will be left out", draft)))
	p.click("start-rollout")
	p.endPreview()
	p.confirm(fmt.Sprintf("Revision %d by ann (set GET /live) will be taken off the gateways", live))
	p.wait("the rollout names the change", shows("undoes", "by ann (set GET /live) is undone"))

	p.open(p.c.base + "/config/default")
	p.click(fmt.Sprint("apply-", live))
	p.wait("it is applied", shows("drafts", "has the change again"))
	p.wantStored("/live", "older", "-/draft")
	p.calm("going back over a change")
}
