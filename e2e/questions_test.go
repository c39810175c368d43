//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
)

// mostSteps is how many clicks or entries a question may take. The first is the click on Traffic.
const mostSteps = 4

// askQuestions asks the page what a new user would ask about an outage, and compares each answer with the client's log.
func askQuestions(p *tab, log clientLog) {
	click := func(id string) func() { return func() { p.click(id) } }
	enter := func(text string) func() {
		return func() {
			p.typeInto("search", text)
			p.wait("the box understands "+text, `document.querySelector('[aria-label="Suggestions"]')?.textContent.includes('X-Request-Id') === false`)
			p.click("find")
		}
	}
	pointAtLastStep := func() {
		p.wait("the lines are drawn", settled+" && "+shows("legend", "gw-3"))
		at := eval[[]float64](p, `(scrollTo(0, 0), (r => [r.right - r.width / 6, r.top + 9])(document.querySelector('.u-over').getBoundingClientRect()))`)
		p.do(chromedp.MouseEvent(chromedp.MouseMoved, at[0], at[1]))
	}
	selectLastStep := func() {
		p.wait("the chart is drawn", settled)
		at := eval[[]float64](p, `(r => [r.right - r.width / 4, r.top + 9])(document.querySelector('.u-over').getBoundingClientRect())`)
		p.do(chromedp.DragAndDropXY(at[0], at[1], at[0]+40, at[1]))
	}
	// column is an expression: the cells of a column have these values.
	column := func(selector string, want ...string) string {
		return fmt.Sprintf(`[...document.querySelectorAll('%s')].map(e => e.dataset.value ?? e.textContent).join() === %s`, selector, must(json.Marshal(strings.Join(want, ","))))
	}
	// Each question begins at the overview. Loading the page anew would take most of the test's time.
	toOverview := fmt.Sprintf(`(history.pushState(null, '', '/?from=%d&to=%d'), dispatchEvent(new Event('popstate')))`, log.begin.Unix(), log.begin.Add(30*time.Second).Unix())
	var lastStep []string
	for node := range outageNodes {
		lastStep = append(lastStep, fmt.Sprint(log.count(func(r loggedRequest) bool { return r.node == node && r.step == 2 })))
	}
	all := func(loggedRequest) bool { return true }
	orders := func(r loggedRequest) bool { return r.consumer == "acme" }
	onlyOrders := column(`td[data-col="endpoint"]`, "GET /orders/{id}")
	noZeros := func() {
		p.wait("an unknown value has no counts", shows("notice", "defualt")+` && !document.querySelector('.tiles, .rows')`)
		p.accessible("an unknown value")
		p.click("correct")
	}

	for _, q := range []struct {
		question string
		steps    []func()
		counts   func(loggedRequest) bool
		shows    string
	}{
		{"Which backend makes this endpoint slow?", []func(){enter("GET /orders/{id}"), click("by-backend")}, orders, column(`td[data-col="backend"]`, log.ordersHost)},
		{"Which endpoints need this backend?", []func(){enter("backend " + log.ordersHost), click("by-endpoint")}, orders, onlyOrders},
		{"What failed at that time?", []func(){selectLastStep, click("zoom")}, func(r loggedRequest) bool { return r.step == 2 }, shows("endpoint-row-GET /orders/{id}", "connection")},
		{"Is the load even, and since when is it not?", []func(){click("by-node"), click("lines-requests"), pointAtLastStep}, all, column(testid("legend")+" td:nth-child(2)", lastStep...)},
		{
			"Is the canary slower?", []func(){click("by-node"), click("lines-requests")}, all,
			fmt.Sprintf(`document.querySelector('%s tr:last-child td:last-child').dataset.value > %g`, testid("legend"), 0.8*canaryDelay.Seconds()),
		},
		{"How is everything below /orders/?", []func(){enter("/orders/")}, orders, onlyOrders},
		{"How is /orders/*?", []func(){enter("/orders/*")}, orders, onlyOrders},
		{"How is the endpoint of /orders/7?", []func(){enter("/orders/7")}, orders, shows("notice", "/orders/{id}")},
		{"How are these two nodes together?", []func(){enter("gw-1"), enter("gw-3")}, func(r loggedRequest) bool { return r.node != 1 }, shows("filter-node", "gw-1")},
		{"How is everything but one consumer?", []func(){enter("-globex")}, orders, shows("filter-not_consumer", "globex")},
		{"How is a mistyped group?", []func(){enter("group:defualt"), noZeros}, all, shows("filter-group", "default")},
		{"Which endpoints gave a 5xx?", []func(){enter("5xx")}, func(r loggedRequest) bool { return r.failed }, onlyOrders},
	} {
		if 1+len(q.steps) > mostSteps {
			p.t.Errorf("%s takes %d steps; want at most %d", q.question, 1+len(q.steps), mostSteps)
		}
		p.do(chromedp.MouseEvent(chromedp.MouseMoved, 0, 0))
		eval[bool](p, toOverview)
		p.wait("the overview is open", `document.querySelector('h1').textContent === 'Overview'`)
		p.clickOn(`.top a[href^="/traffic"]`)
		for _, step := range q.steps {
			step()
		}
		failed := log.count(func(r loggedRequest) bool { return q.counts(r) && r.failed })
		p.wait(q.question, showsCounts(log.count(q.counts), failed)+" && "+q.shows)
	}

	enter("not gw-2")()
	p.clickOn(`.top a[href^="/requests"]`)
	elsewhere := log.count(func(r loggedRequest) bool { return r.failed && r.node != 1 })
	p.wait("the requests keep a class and an exclusion", fmt.Sprintf(`document.querySelectorAll('[data-testid^="request-row-"]').length === %d`, elsewhere))
	p.calm("the questions")
}
