//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/internal/testing/testkit/chromium"
)

// clientLog is what a client saw in three steps.
type clientLog struct {
	begin          time.Time
	served, failed [3]int
	failedPaths    []string
	requests       []loggedRequest
	ordersHost     string
}

type loggedRequest struct {
	step, node int
	consumer   string
	failed     bool
}

func (l clientLog) count(selects func(loggedRequest) bool) (n int) {
	for _, r := range l.requests {
		if selects(r) {
			n++
		}
	}
	return n
}

// The last of outageNodes is a canary: its orders take canaryDelay, and it gets no requests in the last step.
const (
	outageNodes = 3
	canaryDelay = 100 * time.Millisecond
)

// showsCounts is an expression: the tiles have these counts, and the table adds up to them.
func showsCounts(requests, failed int) string {
	const tile, column = `document.querySelector('[data-testid="tile-%s"]').dataset.value == %d`, `[...document.querySelectorAll('td[data-col="%s"]')].reduce((n, e) => n + +e.dataset.value, 0) == %d`
	return fmt.Sprintf(strings.Join([]string{settled, tile, tile, column, column, `!document.querySelector('[data-testid$="-row-rest"]')`}, " && "),
		"requests", requests, "failed", failed, "requests", requests, "failed", failed)
}

// checkLastMinute compares the last minute of the headline with the steps of the log that lie within it.
func checkLastMinute(t *testing.T, c *cluster, log clientLog) {
	t.Helper()
	minute := must(c.client.Headline(t.Context())).LastMinute
	if minute == nil {
		t.Fatal("the headline has no last minute")
	}
	var requests, failed int
	for step := range log.served {
		age := minute.Until.Sub(log.begin.Add(time.Duration(step) * tally.Step))
		if age > 0 && age <= time.Minute {
			requests += log.served[step] + log.failed[step]
			failed += log.failed[step]
		}
	}
	if got := minute.Traffic; int(got.Requests) != requests || int(got.Failures) != failed {
		t.Errorf("the last minute has %d requests and %d failures; the client had %d and %d", got.Requests, got.Failures, requests, failed)
	}
}

// playOutage sends acme's orders and globex's searches for three steps. The backend of the orders
// is down for ten seconds, from the middle of the second step on.
func playOutage(t *testing.T, c *cluster) (log clientLog) {
	orders, search := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "-down") {
			panic(http.ErrAbortHandler)
		}
		if strings.HasSuffix(r.URL.Path, "-slow") {
			time.Sleep(canaryDelay) // Real time: the canary is slow.
		}
		fmt.Fprint(w, `{"order":1}`)
	})), httptest.NewServer(respondWith(`{"hits":1}`))
	t.Cleanup(orders.Close)
	t.Cleanup(search.Close)
	conf := consumersConfig(t, "acme", "globex")
	endpoints := []object{drillEndpoint("/orders/{id}", orders.URL), drillEndpoint("/search", search.URL), drillEndpoint("/unused", search.URL)}
	for _, e := range endpoints {
		e["timeout"], e["extra_config"] = "1m", object{"auth/api-keys": object{"roles": []string{"orders"}}}
	}
	conf["endpoints"] = endpoints
	must(c.client.CreateRevision(t.Context(), "default", api.NewRevision{Config: must(json.Marshal(conf))}))
	alive := map[string]api.NodeState{}
	for i := range outageNodes {
		name := fmt.Sprint("gw-", i+1)
		c.addNode(name, conf)
		alive[name] = api.Alive
	}
	c.waitStates(testkit.Timeout, alive)
	for _, n := range c.nodes {
		testkit.WaitFor(t, "the node serves", func() error { return once(defaultClient, "http://"+n.addr+"/__health") })
	}

	log.ordersHost = hostOf(orders.URL)
	log.begin = time.Now().Add(tally.Step / 2).Truncate(tally.Step)
	for i, tick := 0, time.Tick(200*time.Millisecond); time.Since(log.begin) < 27*time.Second; i++ {
		<-tick
		// Near the end of a step, the client could not know in which one a request counts.
		elapsed := time.Since(log.begin)
		if within := elapsed % tally.Step; within < 2*time.Second || within > 8*time.Second {
			continue
		}
		step, node := int(elapsed/tally.Step), i%outageNodes
		if step == 2 {
			node = i % (outageNodes - 1)
		}
		path := fmt.Sprint("/orders/", i)
		if node == outageNodes-1 {
			path += "-slow"
		}
		if elapsed >= 15*time.Second && elapsed < 25*time.Second {
			path += "-down"
		}
		for consumer, target := range map[string]string{"acme": path + "?k=key-0", "globex": "/search?k=key-1"} {
			served := statusAt(c.nodes[node], target, "") == http.StatusOK
			log.requests = append(log.requests, loggedRequest{step, node, consumer, !served})
			if served {
				log.served[step]++
			} else {
				log.failed[step]++
				log.failedPaths = append(log.failedPaths, "GET "+path)
			}
		}
	}
	return log
}

// TestOutageOnPage compares chart, tiles, tables and requests with a client's log of an outage.
func TestOutageOnPage(t *testing.T) {
	testkit.Parallel(t)
	c := startManager(t)
	log := playOutage(t, c)
	failed := len(log.failedPaths)
	all := failed + log.served[0] + log.served[1] + log.served[2]
	if log.failed[1] == 0 || log.failed[2] == 0 {
		t.Fatalf("the client saw no outage: %+v", log)
	}
	t.Logf("the client saw %v served and %v failed", log.served, log.failed)
	p := newTab(t, chromium.Start(t), c)
	testkit.WaitFor(t, "the node to export its last step", func() bool {
		rows := must(c.client.Traffic(t.Context(), api.TrafficQuery{Since: log.begin})).Rows
		return len(rows) == 1 && int(rows[0].Requests) >= all && int(must(c.client.Consumers(t.Context(), api.ConsumerQuery{})).Total.Requests) >= all &&
			len(must(c.client.Requests(t.Context(), api.RequestQuery{Failed: true})).Items) >= failed
	})
	checkLastMinute(t, c, log)
	counts := func(what string, requests, failed int) {
		t.Helper()
		p.wait("tiles and table "+what, showsCounts(requests, failed))
	}

	p.open(fmt.Sprintf("%s/traffic?from=%d&to=%d", c.base, log.begin.Unix(), log.begin.Unix()+30))
	for _, by := range []string{"consumer", "node", "reason", "status", "revision", "group", "endpoint"} {
		p.click("by-" + by)
		counts("by "+by, all, failed)
	}
	p.wait("an endpoint without requests is listed", shows("endpoint-row-GET /unused", "none stored"))
	eval[bool](p, `(URL.createObjectURL = blob => (window.saved = blob, '#'), HTMLAnchorElement.prototype.click = () => {}, true)`)
	p.click("export")
	if csv := eval[string](p, `saved.text()`); !strings.HasPrefix(csv, "Endpoint,Requests,") || !strings.Contains(csv, fmt.Sprintf("\r\nGET /orders/{id},%d,", all/2)) {
		t.Errorf("the export lacks the %d orders:\n%s", all/2, csv)
	}

	box := eval[[]float64](p, `(scrollTo(0, 0), (r => [r.left, r.top + r.height / 2, r.width / 3])(document.querySelector('[data-testid="chart-requests"] .u-over').getBoundingClientRect()))`)
	x, y := func(step int) float64 { return box[0] + (float64(step)+0.5)*box[2] }, box[1]
	for step := range 3 {
		p.do(chromedp.MouseEvent(chromedp.MouseMoved, x(step), y))
		p.wait(fmt.Sprint("the chart has step ", step), fmt.Sprintf(`['served', 'failed'].map(l => document.querySelector('[data-line=' + l + ']').textContent).join() === '%d,%d' && `,
			log.served[step], log.failed[step])+shows("cursor-time", log.begin.Add(time.Duration(step)*tally.Step).Format("04:05 –")))
	}

	p.do(chromedp.DragAndDropXY(x(1), y, x(2), y))
	p.wait("the spike is explained", shows("difference-failed", fmt.Sprint(failed, " more failed"))+" && "+shows("difference-failed", "acme")+" && !"+shows("difference-failed", "globex"))
	p.accessible("a selected spike")
	p.clickOn(testid("difference-failed") + ` [data-by="endpoint"] a`)
	counts("of the endpoint", all/2, failed)
	p.clickOn(testid("difference-failed") + " h3 a")
	p.wait("the requests keep the filter", settled+" && location.pathname === '/requests' && "+shows("filter-route", "GET /orders/{id}"))
	if got := eval[[]string](p, `[...document.querySelectorAll('td[data-col="path"]')].map(e => e.textContent).reverse()`); !slices.Equal(got, log.failedPaths) {
		t.Errorf("the page lists %v; the client saw %v fail", got, log.failedPaths)
	}

	p.clickOn(`.top a[href^="/traffic"]`)
	for _, length := range []string{"5m", "24h", "396d"} {
		p.click("w-" + length)
		counts("over "+length, all/2, failed)
	}
	p.typeInto("compare", "1d")
	p.wait("yesterday had none", shows("compared", "no traffic"))
	p.click("copy-link")
	p.wait("the link has its range and its filters", `['from', 'to', 'route', 'compare'].every(key => new URLSearchParams(location.search).has(key))`)
	p.calm("an outage")

	askQuestions(p, log)
}
