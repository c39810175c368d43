package notify

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A pagingService keeps its pages as Grafana OnCall does, by groupKey, and as GoAlert does, by the common summary.
type pagingService struct {
	mu               sync.Mutex
	byKey, bySummary map[string]string // with the present summary of the alert
	// status is that of its responses. It takes the requests all the same.
	status int
}

func (p *pagingService) RoundTrip(r *http.Request) (*http.Response, error) {
	var m struct {
		Status, GroupKey  string
		CommonAnnotations struct{ Summary string }
		Alerts            []wireAlert
	}
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range m.Alerts {
		p.byKey[m.GroupKey], p.bySummary[m.CommonAnnotations.Summary] = a.Annotations["summary"], a.Annotations["summary"]
	}
	if m.Status == "resolved" {
		delete(p.byKey, m.GroupKey)
		delete(p.bySummary, m.CommonAnnotations.Summary)
	}
	w := httptest.NewRecorder()
	w.WriteHeader(p.status)
	return w.Result(), nil
}

func (p *pagingService) answer(status int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.status = status
}

// want lets time pass, and checks the number of open pages and the text of one.
func (p *pagingService) want(t *testing.T, after time.Duration, count int, summary string) {
	t.Helper()
	testkit.Step(after)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pages := range []map[string]string{p.byKey, p.bySummary} {
		hasIt := count == 0
		for _, text := range pages {
			hasIt = hasIt || text == summary
		}
		if len(pages) != count || !hasIt {
			t.Fatalf("got the pages %q; want %d, with %q", pages, count, summary)
		}
	}
}

func TestAPagerOpensAndClosesEachPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &pagingService{byKey: map[string]string{}, bySummary: map[string]string{}, status: http.StatusGatewayTimeout}
		o := Options{Settings: Settings{Webhooks: []string{hookURL}, Repeat: time.Hour}, Dir: t.TempDir(), Store: statetest.Memory(t), Transport: p}
		alert := func(severity, summary string) api.Alert {
			labels := map[string]string{"alertname": "Errors", "severity": severity}
			return api.Alert{Labels: labels, Annotations: map[string]string{"summary": summary}, Since: time.Now()}
		}
		n, stop := start(t, o)
		n.Update([]api.Alert{alert("warning", "5 fail"), alert("critical", "5 fail")})
		p.want(t, 0, 1, "5 fail")

		// The first request has arrived without a response, and the figures change before one is answered.
		// A receiver begins with its stored queue, so the service must not answer until the update is in.
		stop()
		n, stop = start(t, o)
		n.Update([]api.Alert{alert("warning", "9 fail"), alert("critical", "9 fail")})
		synctest.Wait()
		p.answer(http.StatusOK)
		p.want(t, time.Minute, 2, "9 fail")

		// Another manager takes over.
		stop()
		o.Dir = t.TempDir()
		n, _ = start(t, o)
		testkit.Step(restartGrace + time.Minute)
		n.Update([]api.Alert{alert("critical", "70 fail")})
		p.want(t, time.Hour, 1, "70 fail")
		n.Update(nil)
		p.want(t, 0, 0, "")
	})
}

func TestNamesStayTextInGoogleChat(t *testing.T) {
	for line, want := range map[string]string{
		"GET /a/* and /b/* fail":       "GET `/a/*` and `/b/*` fail",
		"set url_pattern, not _this_":  "set url_pattern, not `_this_`",
		"Run `binnacle alert` or `x*y": "Run `binnacle alert` or '`x*y`",
	} {
		if got := googleChatLiteral(line); got != want {
			t.Errorf("%q: got %q; want %q", line, got, want)
		}
	}
	if got := googleChatLiteral("<users/all> `<https://a.test|b>`"); strings.Contains(got, "<u") || strings.Contains(got, "<h") {
		t.Errorf("got %q; want no mention and no link with another text", got)
	}
}
