//go:build e2e

package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestFormsLoseNobodysWork has one person use the page while a colleague changes the same objects.
func TestFormsLoseNobodysWork(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	f := newFormLab(t, c)
	f.changeReceiverTogether()
	f.addReceiverWithoutResponse()
	f.editSilenceTogether()
	f.typeRanges()
}

// TestObjectiveFormKeepsBothSides needs a stock gateway, because only its latency can have an objective.
func TestObjectiveFormKeepsBothSides(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 10}, "deploy_env")
	testkit.Parallel(t)
	l := startMaintenanceLab(t)
	f := newFormLab(t, l.cluster)
	l.startGateway("production")
	f.keepBothObjectives()
	f.changeObjectiveTogether()
}

// A formLab has the page of one admin, and the command line of another, who is named ann.
type formLab struct {
	*tab
	c        *cluster
	annsFile string
}

func newFormLab(t *testing.T, c *cluster) formLab {
	token := must(c.client.CreateToken(t.Context(), api.NewToken{Kind: "api", Name: "ann", Role: "admin"}))
	return formLab{tab: newTab(t, browser(t, 1280, 900), c), c: c, annsFile: textFile(t, token.Secret)}
}

func (f formLab) ann(args ...string) {
	f.t.Helper()
	f.c.must(append(args, "--token-file", f.annsFile)...)
}

// holds is an expression: the field with a test id has a value.
func holds(id, value string) string {
	return fmt.Sprintf("document.querySelector(%q)?.value === %q", testid(id), value)
}

// lacks is an expression: no element has a test id.
func lacks(id string) string { return fmt.Sprintf("!document.querySelector(%q)", testid(id)) }

// inView is an expression: the element with a test id begins within the window.
func inView(id string) string {
	return fmt.Sprintf("(box => box?.top >= 0 && box.top < innerHeight - 50)(document.querySelector(%q)?.getBoundingClientRect())", testid(id))
}

// loseNextResponse lets the next change reach the manager, and keeps its response from the page.
func (f formLab) loseNextResponse() {
	eval[bool](f.tab, `(real => !!(window.fetch = async (url, init) => {
		if (init.method === 'GET') return real(url, init);
		window.fetch = real;
		await real(url, init);
		throw new TypeError('the connection was reset');
	}))(window.fetch.bind(window))`)
}

// pressEnter sends one event, as a keyboard does. KeyEvent sends the character apart, where no page can prevent it.
func (f formLab) pressEnter() {
	enter := input.DispatchKeyEventParams{Type: "keyDown", Key: "Enter", Text: "\r", WindowsVirtualKeyCode: 13}
	must(chromedp.Call(f.ctx, input.DispatchKeyEvent, enter))
}

func (f formLab) awaitConflict(outcome string) {
	f.t.Helper()
	f.wait("the form names who has changed it", shows(outcome, "Not saved: ")+" && "+shows(outcome, "ann"))
}

func (f formLab) receivers() []api.Receiver { return must(f.c.client.Receivers(f.t.Context())) }

func (f formLab) changeReceiverTogether() {
	f.c.must("receivers", "add", "ops", "--format", "slack", "--url", startPostbox(f.t).URL, "--services", "shop", "--environments", "!staging")
	f.open(f.c.base + "/receivers")
	f.wait("an exclusion is told in words", shows("card-ops", "all environments except staging"))
	f.click("edit-ops")
	f.click("receiver-services-other")
	f.do(chromedp.KeyEvent("blog"))
	f.pressEnter()
	f.wait("Enter adds the name", holds("receiver-services-other", "")+" && !"+lacks("receiver-services-blog"))

	f.ann("receivers", "edit", "ops", "--services", "shop,billing", "--severity", "critical")
	f.click("receiver-save")
	f.awaitConflict("receiver-outcome")
	f.wait("the untouched field has ann's value", holds("receiver-severity", "critical"))
	if got := f.receivers()[0].Settings.Services; !slices.Equal(got, []string{"shop", "billing"}) {
		f.t.Errorf("after the conflict: got the services %q; want ann's", got)
	}
	f.click("receiver-save")
	f.wait("both changes are saved", shows("card-ops", "services shop, billing and blog"))
	if got := f.receivers()[0].Settings; got.Severity != api.Critical || len(got.Services) != 3 {
		f.t.Errorf("got %+v; want three services and ann's severity", got)
	}

	f.click("remove-ops")
	f.ann("receivers", "edit", "ops", "--severity", "warning")
	f.wait("the page has read the change", shows("card-ops", "severity from warning"))
	f.confirm("Remove ops?")
	f.awaitConflict("ask-outcome")
	f.confirm("Remove ops?")
	f.wait("it is removed", lacks("card-ops"))
}

func (f formLab) addReceiverWithoutResponse() {
	f.click("add-receiver")
	f.click("receiver-save")
	f.wait("the empty field says so", shows("receiver-url-remark", "Fill in this field."))
	f.typeInto("receiver-url", startPostbox(f.t).URL)
	f.loseNextResponse()
	f.click("receiver-save")
	f.wait("the page finds it stored", lacks("receiver-form")+" && "+shows("card-slack", "Gets: all."))
	if got := f.receivers(); len(got) != 1 {
		f.t.Errorf("got the receivers %+v; want one", got)
	}
}

func (f formLab) editSilenceTogether() {
	silences := func() []api.Silence { return must(f.c.client.Silences(f.t.Context())) }
	f.c.must("silence", "add", "backend=db", "--for", "2h", "--reason", "first")
	id := silences()[0].ID
	f.open(f.c.base + "/incidents")
	f.click("edit-silence")
	f.typeInto("silence-reason", "abandoned")
	f.typeInto("silence-duration", "90 min")
	f.click("confirm")
	f.wait("the dialog stays, and names the fault", shows("silence-duration-remark", "Enter a duration such as"))
	f.click("cancel")

	f.click("edit-silence")
	f.wait("the abandoned draft is gone", holds("silence-reason", "first")+" && "+holds("silence-duration", ""))
	f.typeInto("silence-reason", "second")
	f.ann("silence", "edit", id, "--for", "3h")
	extended := silences()[0]
	f.wait("the page has read the change", shows("silences", "edited by ann"))
	f.click("confirm")
	f.awaitConflict("silence-outcome")
	f.accessible("a conflict")
	f.loseNextResponse()
	f.click("confirm")
	f.wait("the page finds it stored", lacks("ask")+" && "+shows("silences", "second"))
	got := silences()
	keepsTimes := got[0].StartsAt.Equal(extended.StartsAt) && got[0].EndsAt.Equal(extended.EndsAt)
	if len(got) != 1 || got[0].ID != id || got[0].Reason != "second" || !keepsTimes {
		f.t.Errorf("got %+v; want only %+v, with the reason second", got, extended)
	}
}

func (f formLab) typeRanges() {
	f.click("custom-range")
	f.typeInto("range-last", "90 min")
	f.click("range-show")
	f.wait("the field has a hint", shows("range-last-remark", "Enter a duration such as"))
	f.typeInto("range-last", "1.5h")
	f.click("range-show")
	f.wait("the range is shown", `location.search === '?w=90m'`)
}

// expectObjectives waits for the objectives, each written as its name, its target, its latency and its window.
func (f formLab) expectObjectives(want ...string) {
	f.t.Helper()
	testkit.WaitFor(f.t, "the objectives are stored", func() error {
		var got []string
		for _, o := range must(f.c.client.Objectives(f.t.Context())) {
			got = append(got, fmt.Sprint(o.Name, " ", o.Target, " ", o.Latency, " ", time.Duration(o.Window)*time.Second))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q; want %q", got, want)
		}
		return nil
	})
}

func (f formLab) keepBothObjectives() {
	const latency, failures = "latency 99 0.5 720h0m0s", "service 99.9 0 720h0m0s"

	f.ann("objectives", "set", "--target", "99", "--latency", "500ms", "--yes")
	f.open(f.c.base + "/objectives")
	f.typeInto("objective-target", "99.9")
	f.typeInto("objective-window", "0d")
	f.click("try-objective")
	f.wait("a window of 0 days is an error", shows("objective-window-remark", "whole hours from 1h")+" && "+lacks("trial"))
	f.typeInto("objective-window", "30d")
	f.click("try-objective")
	f.click("keep-both")
	f.expectObjectives(latency, failures)

	f.ann("objectives", "delete", "latency")
	f.open(f.c.base + "/objectives?target=99&ms=500")
	f.click("keep-both")
	f.wait("the second objective is tried", holds("objective-endpoint", "latency")+" && "+lacks("keep-both"))
	f.loseNextResponse()
	f.click("save-objective")
	f.wait("the page finds it stored", `location.pathname === '/objective'`)
	f.expectObjectives(latency, failures)
}

func (f formLab) changeObjectiveTogether() {
	f.do(chromedp.EmulateViewport(390, 800))
	f.click("change-objective")
	f.wait("the form comes into view", settled+" && "+inView("objective-form"))
	f.ann("objectives", "set", "latency", "--target", "99", "--latency", "500ms", "--window", "7d", "--yes")
	f.typeInto("objective-target", "98")
	f.click("try-objective")
	f.click("save-objective")
	f.awaitConflict("objective-outcome")
	f.wait("the form has both changes", holds("objective-window", "7d")+" && "+holds("objective-target", "98"))
	f.click("save-objective")
	f.expectObjectives("latency 98 0.5 168h0m0s", "service 99.9 0 720h0m0s")
}
