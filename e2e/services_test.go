//go:build e2e

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A labService is one of two services in one of two environments. Its mark is in its routes and its versions.
type labService struct{ service, environment, mark, backend string }

func (s labService) name() string { return s.service + " (" + s.environment + ")" }

// labServices begin with the cluster's first service, which has the empty group.
var labServices = []labService{
	{"shop", "production", "alpha", "127.0.0.21"},
	{"shop", "staging", "bravo", "127.0.0.22"},
	{"billing", "production", "charlie", "127.0.0.23"},
	{"billing", "staging", "delta", "127.0.0.24"},
}

// selections has what people type, and the marks of the services that it means.
var selections = []struct {
	query, want string
	// unknown is the name that a notice must have.
	unknown string
}{
	{query: "group=-", want: "alpha"},
	{query: "group=", want: "alpha bravo charlie delta"},
	{query: "group=-&group=billing-staging", want: "alpha delta"},
	{query: "environment=production", want: "alpha charlie"},
	{query: "environment=production&environment=staging", want: "alpha bravo charlie delta"},
	{query: "service=SHOP", want: "alpha bravo"},
	{query: "service=shop&service=billing&environment=staging", want: "bravo delta"},
	{query: "service=shop&group=shop-staging", want: "bravo"},
	{query: "service=shpo", unknown: "shpo"},
	{query: "environment=nope", unknown: "nope"},
	{query: "group=shop-stage", unknown: "shop-stage"},
}

// A listing is a route that lists what belongs to services, and its command.
type listing struct {
	// route has the further parameters that it needs. command is empty if there is none.
	route, command string
	// isBlank says that stock gateways give it nothing that names them. It must still take the names.
	isBlank bool
	// refusesUnknown says that an unknown service or environment is an error, and not a notice.
	refusesUnknown bool
}

var listings = []listing{
	{route: "/v1/activity?by=endpoint", command: "activity endpoint"},
	{route: "/v1/alerts", command: "alert"},
	{route: "/v1/availability", command: "availability", refusesUnknown: true},
	{route: "/v1/backends", command: "backends"},
	{route: "/v1/clients", command: "clients", isBlank: true},
	{route: "/v1/consumers", command: "consumers", isBlank: true},
	{route: "/v1/deploys", command: "deploys"},
	{route: "/v1/events?kind=deploy.", command: "events --kind deploy."},
	{route: "/v1/events?kind=incident.", command: "events --kind incident."},
	{route: "/v1/groups", command: "config groups", isBlank: true},
	{route: "/v1/headline", command: "status"},
	{route: "/v1/incidents", command: "incidents"},
	{route: "/v1/marks", command: "marks"},
	{route: "/v1/thresholds", command: "thresholds"},
	{route: "/v1/nodes", command: "nodes"},
	{route: "/v1/objectives", command: "objectives", refusesUnknown: true},
	{route: "/v1/objectives/period", command: "objectives --month " + time.Now().Format("2006-01"), refusesUnknown: true},
	{route: "/v1/requests?limit=500", command: "requests --limit 500"},
	{route: "/v1/requests/programs", command: "requests --by version", isBlank: true},
	{route: "/v1/requests/summary", command: "requests --summary", isBlank: true},
	{route: "/v1/rollouts", command: "rollout status", isBlank: true},
	{route: "/v1/senders", command: "senders"},
	{route: "/v1/services", command: "services -o json"},
	{route: "/v1/silences", command: "silence"},
	{route: "/v1/traffic?by=service", command: "traffic --by service"},
	{route: "/v1/traffic/differences", isBlank: true},
	{route: "/v1/traffic/peaks", command: "traffic --peak"},
	{route: "/v1/weekly-message", command: "weekly"},
}

// unlisted has the other routes that read, by the reason for which they are not among the listings.
var unlisted = map[string][]string{
	"it takes the names, and has a step of its own in this test": {
		"/v1/backends/{id}", "/v1/consumers/export", "/v1/deploys/history", "/v1/events/stream", "/v1/objectives/budget", "/v1/objectives/trial",
	},
	"it is about the cluster or its managers": {
		"/v1/audit", "/v1/audit/csv", "/v1/audit/export", "/v1/audit/verify", "/v1/backup", "/v1/cluster", "/v1/cluster-key", "/v1/license",
		"/v1/license/simulate", "/v1/managers", "/v1/me", "/v1/openapi.json", "/v1/reasons", "/v1/schema/config", "/v1/sessions",
		"/v1/alert-settings", "/v1/receivers", "/v1/settings", "/v1/setup", "/v1/tokens",
	},
	"it needs spans of backends, as in TestOrigin": {"/v1/dependencies"},
	"it is about one service, as a mark is":        {"/v1/marks/trial"},
	"it is computed once for all viewers":          {"/v1/activity/stream", "/v1/overview"},
	"a backend has its name in all services":       {"/v1/backend-names"},
	"its matchers name the services":               {"/v1/silences/preview"},
	"it names the one pool of a load balancer":     {"/v1/discovery/http_sd", "/v1/discovery/traefik"},
	"it is about the one group that is deployed":   {"/v1/deploys/presence"},
}

// TestServicesAreSelectedAlike gives every list the same names of two services in two environments.
func TestServicesAreSelectedAlike(t *testing.T) {
	stock.Require(t, stock.Version{Major: 2, Minor: 10}, "deploy_env")
	testkit.Parallel(t)
	l := &serviceLab{cluster: startManager(t)}
	l.checkRoutesAreListed()
	l.play()

	for _, list := range listings {
		for _, s := range selections {
			isRefused := list.refusesUnknown && s.unknown != "" && !strings.HasPrefix(s.query, filter.Group)
			l.checkRoute(list, s.query, s.want, s.unknown, isRefused)
			if list.command != "" {
				l.checkCommand(list, s.query, s.want, s.unknown, isRefused)
			}
		}
	}
	for _, s := range selections {
		l.checkCommand(listing{command: "top -n 1 -o json"}, s.query, s.want, s.unknown, false)
	}
	l.checkLimitComesLast()
	l.checkOtherRoutes()
	l.checkCommandsOfOneService()
}

// A serviceLab has the stock gateways of labServices.
type serviceLab struct {
	*cluster
	isBroken atomic.Bool
}

func (l *serviceLab) checkRoutesAreListed() {
	var description struct {
		Paths map[string]map[string]json.RawMessage
	}
	if err := l.get("/v1/openapi.json", l.token("admin.token"), &description); err != nil {
		l.t.Fatal(err)
	}
	excused := slices.Concat(slices.Collect(maps.Values(unlisted))...)
	for path, methods := range description.Paths {
		isOfOneThing := strings.Contains(path, "{")
		isListed := slices.ContainsFunc(listings, func(list listing) bool { return strings.Split(list.route, "?")[0] == path })
		if methods["get"] != nil && strings.HasPrefix(path, "/v1/") && !isOfOneThing && !isListed && !slices.Contains(excused, path) {
			l.t.Errorf("GET %s is new: give it feature.SelectionParams and a row in listings, or a reason in unlisted", path)
		}
	}
}

// play gives each service traffic, a deploy, an objective, a silence and an incident.
func (l *serviceLab) play() {
	var deploys []func()
	for _, s := range labServices {
		deploys = append(deploys, l.startService(s))
		// The order of the first exports decides who has the empty group.
		l.await("/v1/services", s.service+`","environment":"`+s.environment)
	}
	for i, s := range labServices {
		l.await("/v1/traffic?by=endpoint", "/"+s.mark)
		deploys[i]()
		l.must("objectives", "set", "--service", s.service, "--environment", s.environment, "--target", "50", "--yes")
		l.must("marks", "vital", "/"+s.mark, "--service", s.service, "--environment", s.environment, "--yes")
		l.must("thresholds", "set", "402 above 0 in 5m", "--route", "/"+s.mark, "--service", s.service, "--environment", s.environment, "--yes")
		l.must("silence", "add", "service="+s.service, "environment="+s.environment, "kind=slow", "--for", "1h", "--reason", s.mark)
	}
	for _, s := range labServices {
		l.await("/v1/events?kind=deploy.", s.mark+"-2")
	}
	l.isBroken.Store(true)
	for _, s := range labServices {
		l.await("/v1/alerts", "/"+s.mark)
		l.await("/v1/events?kind=incident.", "/"+s.mark)
	}
}

func (l *serviceLab) await(path, want string) {
	testkit.WaitFor(l.t, path+" has "+want, func() bool {
		body, _ := l.read(path)
		return strings.Contains(body, want)
	})
}

// startService starts a backend, a gateway and its clients. It returns a function that deploys another version.
func (l *serviceLab) startService(s labService) (deploy func()) {
	backend := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if l.isBroken.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "{}")
	}))
	backend.Listener.Close()
	backend.Listener = must(net.Listen("tcp", s.backend+":0"))
	backend.Start()
	l.t.Cleanup(backend.Close)

	port := testkit.FreePort(l.t)
	address := fmt.Sprint("127.0.0.1:", port)
	run := func(version string) *process {
		file := filepath.Join(l.dir, version+".json")
		writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
			"version": 3, "listen_ip": "127.0.0.1", "port": %d, "host": [%q], "timeout": "20s",
			"extra_config": {"telemetry/opentelemetry": {
				"service_name": %q, "deploy_env": %q, "service_version": %q, "metric_reporting_period": 5, "trace_sample_rate": 1,
				"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
			}},
			"endpoints": [{"endpoint": "/%s", "backend": [{"url_pattern": "/"}]}]
		}`, port, backend.URL, s.service, s.environment, version, netip.MustParseAddrPort(l.grpc).Port(), s.mark)))
		p := startCommand(l.t, version, stock.Program(l.t), "run", "-c", file)
		testkit.WaitFor(l.t, "the stock gateway listens", listens(address))
		return p
	}
	old := run(s.mark + "-1")
	l.t.Cleanup(repeat(l.t, 200*time.Millisecond, func(int) {
		if resp, err := http.Get("http://" + address + "/" + s.mark); err == nil {
			resp.Body.Close()
		}
	}))
	return func() {
		old.stop(l.t)
		run(s.mark + "-2")
	}
}

// read returns the body of a response, or its error.
func (l *serviceLab) read(path string) (body string, isRefused bool) {
	b, _, err := l.client.Do(l.t.Context(), http.MethodGet, path, nil)
	if err != nil {
		return err.Error(), true
	}
	return string(b), false
}

// marksIn returns the marks of the services that a text shows.
func marksIn(text string) string {
	var marks []string
	for _, s := range labServices {
		row := regexp.MustCompile(regexp.QuoteMeta(s.name()) + `|` + s.mark + `|` + regexp.QuoteMeta(s.backend) +
			`|` + s.service + `"?,?\s+(gateway.*)?` + s.environment + `|"service":"` + s.service + `"[^{]*"environment":"` + s.environment)
		if row.MatchString(text) {
			marks = append(marks, s.mark)
		}
	}
	return strings.Join(marks, " ")
}

// checkAnswer wants the services that were meant, and for an unknown name a notice that offers a known one.
func (l *serviceLab) checkAnswer(what string, list listing, answer, notices, want, unknown string) {
	l.t.Helper()
	if got := marksIn(answer); got != want && !list.isBlank {
		l.t.Errorf("%s: got the services %q; want %q in:\n%.2000s", what, got, want, answer)
	}
	offers := strings.Contains(notices, "billing") || strings.Contains(notices, "production")
	if unknown != "" && !(strings.Contains(notices, unknown) && offers) {
		l.t.Errorf("%s: got the notices %q; want one that names %s and offers the known names", what, notices, unknown)
	}
}

func (l *serviceLab) checkRoute(list listing, query, want, unknown string, wantsRefusal bool) {
	path := list.route + "?" + query
	if strings.Contains(list.route, "?") {
		path = list.route + "&" + query
	}
	body, isRefused := l.read(path)
	if isRefused != wantsRefusal {
		l.t.Errorf("GET %s: got %.300s; want a refusal: %v", path, body, wantsRefusal)
		return
	}
	if isRefused {
		l.checkAnswer("GET "+path, list, "", body, want, unknown)
		return
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(body), &fields); err != nil {
		l.t.Fatal(err)
	}
	notices := fields["notices"]
	delete(fields, "notices")
	l.checkAnswer("GET "+path, list, string(must(json.Marshal(fields))), string(notices), want, unknown)
}

func (l *serviceLab) checkCommand(list listing, query, want, unknown string, wantsRefusal bool) {
	const exitRefused = 3

	args := strings.Fields(list.command)
	for param := range strings.SplitSeq(query, "&") {
		args = append(args, "--"+param)
	}
	stdout, stderr, code := l.cli(args...)
	if wantCode := map[bool]int{true: exitRefused}[wantsRefusal]; code != wantCode {
		l.t.Errorf("binnacle %v: got the exit code %d and %q; want %d", args, code, stderr, wantCode)
		return
	}
	if args[0] == "top" { // The health is that of the whole cluster.
		var o api.Overview
		if err := json.Unmarshal([]byte(stdout), &o); err != nil {
			l.t.Fatal(err)
		}
		stdout = string(must(json.Marshal([]any{o.Nodes, o.Backends})))
	}
	l.checkAnswer(fmt.Sprint("binnacle ", args), list, stdout, stderr, want, unknown)
}

// checkLimitComesLast wants the newest event and request of each service, although others have newer ones.
func (l *serviceLab) checkLimitComesLast() {
	for _, s := range labServices {
		query := "service=" + s.service + "&environment=" + s.environment
		l.checkRoute(listing{route: "/v1/events?limit=1"}, query, s.mark, "", false)
		l.checkRoute(listing{route: "/v1/requests?limit=1"}, query, s.mark, "", false)
	}
}

func (l *serviceLab) checkOtherRoutes() {
	first := labServices[0]
	backend := "/v1/backends/" + first.backend
	l.checkRoute(listing{route: backend}, "group=-", first.mark, "", false)
	l.checkRoute(listing{route: backend}, "service=billing", "", "", true)
	l.checkRoute(listing{route: "/v1/consumers/export"}, "service=shpo", "", "shpo", true)
	l.checkRoute(listing{route: "/v1/deploys/history"}, "service=billing&environment=staging", "delta", "", false)
	l.checkRoute(listing{route: "/v1/deploys/history"}, "service=billing", "", "", true)
	for _, route := range []string{"/v1/objectives/budget", "/v1/objectives/trial?target=99"} {
		for _, query := range []string{"group=-", "unnamed=true", "service=SHOP&environment=production"} {
			l.checkRoute(listing{route: route}, query, first.mark, "", false)
		}
		l.checkRoute(listing{route: route}, "service=shop&environment=production&environment=staging", "", "", true)
	}

	// The stream begins with all events after the first, and the newest of the last service comes last.
	request := must(http.NewRequestWithContext(l.t.Context(), http.MethodGet, l.base+"/v1/events/stream?service=billing&environment=staging", nil))
	request.Header.Set("Last-Event-ID", "1")
	response := must(l.caller().Do(request))
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() && !strings.Contains(lines.Text(), "incident.") {
		if got := marksIn(lines.Text()); strings.HasPrefix(lines.Text(), "data") && got != "delta" {
			l.t.Errorf("the stream of billing (staging) has an event of %q: %.300s", got, lines.Text())
		}
	}
}

func (l *serviceLab) checkCommandsOfOneService() {
	const exitUsage, exitRefused = 2, 3

	wait := "deploys wait --since now --dry-run "
	for command, want := range map[string]int{
		wait + "--group=":  0,
		wait + "--group -": 0,
		wait + "--service SHOP --environment production":                                   0,
		wait + "--service shop":                                                            exitUsage,
		wait + "--service shpo":                                                            exitUsage,
		wait + "--service shop --environment production --environment staging":             exitUsage,
		"objectives try --target 99 --group -":                                             0,
		"objectives try --target 99 --service shop":                                        exitRefused,
		"objectives delete service --service shop --service billing --environment staging": exitUsage,
		"objectives service --service shop --service billing --environment staging":        exitUsage,
		"rollback --group default --group edge":                                            exitUsage,
	} {
		if _, stderr, code := l.cli(strings.Fields(command)...); code != want {
			l.t.Errorf("binnacle %s: got the exit code %d and %q; want %d", command, code, stderr, want)
		}
	}
}
