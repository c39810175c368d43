//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// followIncident goes from the overview to the cause of the failures at /gone as an operator
// would, and then looks back at the time since they began.
func followIncident(p *tab, c *cluster, b *backends, began time.Time) {
	const cause, endpoint = "connection refused", "GET /gone/{id}"
	quoted := must(http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+c.nodes[0].addr+"/gone/quoted", nil))
	quoted.Header.Set("X-Request-Id", "ticket-4711")
	must(defaultClient.Do(quoted)).Body.Close()

	// Links are replaced as the page loads newer data, so one script finds and follows each.
	const link = `[...document.querySelectorAll('%s')].find(a => a.textContent.includes('/gone/'))`
	p.wait("the overview names the cause on the first screen", fmt.Sprintf(
		"(a => a.textContent.includes(%q) && a.getBoundingClientRect().bottom <= innerHeight && (a.click(), true))("+link+")", cause, `.headline a[href^="/incidents/"]`))
	p.wait("the incident has its cause and its chart", shows("cause", cause)+" && document.querySelector('.plot canvas') !== null")
	p.accessible("an incident")
	p.wait("the incident has an example", fmt.Sprintf("("+link+".click(), true)", testid("example")))
	p.wait("the trace begins with reason and error", shows("outcome", cause+" at "+b.gone)+" && "+shows("outcome", "dial tcp"))
	p.accessible("a failed request")

	// The page searches only once.
	testkit.WaitFor(p.t, "the node to export the request", func() bool {
		return len(must(c.client.Requests(p.t.Context(), api.RequestQuery{RequestID: "ticket-4711"})).Items) > 0
	})
	p.open(c.base + "/requests")
	p.typeInto("search", "ticket-4711")
	p.click("find")
	p.wait("the request is found by its id", `(rows => rows.length === 1 && rows[0].textContent.includes('/gone/quoted'))(document.querySelectorAll('tbody tr'))`)
	p.typeInto("search", "user-17")
	p.click("find")
	p.wait("another text is a user, whose range is shown", shows("filter-consumer", "user-17")+" && "+shows("searched", "last 1"))

	window := fmt.Sprintf("?from=%d&to=%d", began.Add(-time.Minute).Unix(), time.Now().Unix())
	p.open(c.base + "/" + window)
	p.wait("the past has its incident and its figures", shows("past-sentence", cause)+" && "+shows("incidents", cause)+" && "+shows("endpoint-row-"+endpoint, cause))
	p.clickOn(testid("endpoint-row-"+endpoint) + " a")
	p.wait("the endpoint's traffic keeps the window", shows("reason-row-connection_refused", cause)+fmt.Sprintf(" && location.search.endsWith(%q)", "&"+window[1:]))
	p.calm("the way to the cause")
}
