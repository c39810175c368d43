//go:build slow && e2e

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// followLink returns the summary of the requests behind a count, and what the link from there finds in the traffic.
func (c *cluster) followLink(count api.HarmCount) (s api.RequestSummary, inTraffic uint64, err error) {
	link := must(url.Parse(count.Link))
	if err := c.get("/v1/requests/summary?"+link.RawQuery, c.token("admin.token"), &s); err != nil || !s.TrafficIsSame {
		return s, 0, err
	}
	var traffic api.TrafficList
	err = c.get("/v1"+s.TrafficLink, c.token("admin.token"), &traffic)
	for _, row := range traffic.Rows {
		inTraffic += row.Requests
	}
	return s, inTraffic, err
}

// compareLinks follows each count of each incident. isClose says whether as many requests were found as were counted.
func (c *cluster) compareLinks(isClose func(found, counted uint64) bool) (err error) {
	for _, in := range must(c.client.Incidents(c.t.Context(), time.Now().Add(-time.Hour), time.Now())) {
		if in.Card.Harm.All == nil {
			continue
		}
		for _, count := range append(in.Card.Harm.Counts, *in.Card.Harm.All) {
			if count.Kind == api.HarmMissing {
				continue
			}
			s, inTraffic, failed := c.followLink(count)
			found := uint64(s.Requests)
			hasSlow := count.Kind == api.HarmSlow || count.Kind == "" && in.Counts[api.HarmSlow] > 0
			switch {
			case failed != nil:
			case s.Counted == nil || *s.Counted != count.Requests || (found == count.Requests) != (s.Difference == ""):
				failed = fmt.Errorf("the list has %d and says %q", found, s.Difference)
			case count.Certainty != "":
			case !isClose(found, count.Requests):
				failed = fmt.Errorf("the list has %d", found)
			case !hasSlow && inTraffic != count.Requests:
				failed = fmt.Errorf("%s has %d", s.TrafficLink, inTraffic)
			}
			if failed != nil {
				err = errors.Join(err, fmt.Errorf("%s: %+v: %w", in.Title, count, failed))
			}
		}
	}
	return err
}

// A linkLab is a stock gateway whose backend fails for one endpoint and for a part of another. It also becomes slow
// for two endpoints whose usual durations differ.
type linkLab struct {
	*cluster
	address  string
	isBroken atomic.Bool

	mu  sync.Mutex // guards log
	log api.HarmCounts
}

func TestACountOfAnIncidentLinksToItsRequests(t *testing.T) {
	testkit.Parallel(t)
	l := &linkLab{cluster: startManager(t), address: fmt.Sprint("127.0.0.1:", testkit.FreePorts(t, 1)[0]), log: api.HarmCounts{}}
	backend := httptest.NewServer(http.HandlerFunc(l.respond))
	t.Cleanup(backend.Close)
	endpoint := func(path string, calls ...string) string {
		for i, call := range calls {
			calls[i] = fmt.Sprintf(`{"host": [%q], "url_pattern": %q}`, backend.URL, call)
		}
		return fmt.Sprintf(`{"endpoint": %q, "backend": [%s]}`, path, strings.Join(calls, ","))
	}
	l.startGateway(endpoint("/plain", "/failing"), endpoint("/merged", "/failing", "/sound"), endpoint("/quick", "/quick"), endpoint("/heavy", "/heavy"))
	l.sendFor(50 * time.Second)
	l.isBroken.Store(true)
	l.sendFor(40 * time.Second)

	testkit.WaitFor(t, "the links find what the clients have got", l.compareLog)
	testkit.WaitFor(t, "each count has its requests", func() error {
		return l.compareLinks(func(found, counted uint64) bool { return max(found, counted)-min(found, counted) <= 1 })
	})
}

// respond makes the slow responses of one path quicker than the usual ones of another.
func (l *linkLab) respond(w http.ResponseWriter, r *http.Request) {
	took := map[string]time.Duration{"/heavy": 600 * time.Millisecond}
	if l.isBroken.Load() {
		took = map[string]time.Duration{"/quick": 400 * time.Millisecond, "/heavy": 4 * time.Second}
	}
	time.Sleep(took[r.URL.Path]) // Real time: a slow backend.
	if l.isBroken.Load() && r.URL.Path == "/failing" {
		w.WriteHeader(http.StatusBadGateway)
	}
	fmt.Fprintf(w, `{%q: true}`, r.URL.Path)
}

func (l *linkLab) startGateway(endpoints ...string) {
	file := filepath.Join(l.dir, "krakend.json")
	writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
		"version": 3, "listen_ip": "127.0.0.1", "port": %d, "timeout": "20s", "endpoints": [%s],
		"extra_config": {"telemetry/opentelemetry": {
			"service_name": "shop", "metric_reporting_period": 10,
			"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
		}}
	}`, netip.MustParseAddrPort(l.address).Port(), strings.Join(endpoints, ","), netip.MustParseAddrPort(l.grpc).Port())))
	startCommand(l.t, "stock", stock.Program(l.t), "run", "-c", file)
	testkit.WaitFor(l.t, "the stock gateway listens", listens(l.address))
}

func (l *linkLab) sendFor(length time.Duration) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(200 * time.Millisecond) { // Real time: the gateway's exports.
		for _, path := range []string{"/plain", "/merged", "/quick", "/heavy"} {
			requests.Go(func() { l.send(path) })
		}
	}
}

func (l *linkLab) send(path string) {
	resp, err := http.Get("http://" + l.address + path)
	if err != nil {
		l.t.Error(err)
		return
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case resp.StatusCode == http.StatusInternalServerError:
		l.log[api.HarmFailed]++
	case path == "/merged" && !strings.Contains(string(body), "failing"):
		l.log[api.HarmIncomplete]++
	case l.isBroken.Load() && (path == "/quick" || path == "/heavy"):
		l.log[api.HarmSlow]++
	}
}

// compareLog adds up what the links of all incidents find.
func (l *linkLab) compareLog() error {
	found := api.HarmCounts{}
	for _, in := range must(l.client.Incidents(l.t.Context(), time.Now().Add(-time.Hour), time.Now())) {
		for _, count := range in.Card.Harm.Counts {
			if count.Link == "" {
				continue
			}
			s, _, err := l.followLink(count)
			if err != nil {
				return err
			}
			found[count.Kind] += uint64(s.Requests)
		}
	}
	// A busy machine can make further requests slow.
	found[api.HarmSlow] = min(found[api.HarmSlow], l.log[api.HarmSlow])
	if found.String() != l.log.String() {
		return fmt.Errorf("got %v; want %v, in:\n%s", found, l.log, l.must("incidents"))
	}
	return nil
}
