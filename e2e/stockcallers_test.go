//go:build slow && e2e

package e2e

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/stock"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const callerCount = 200

// A callerVisit is a line of the clients' log.
type callerVisit struct {
	at                  time.Time
	user, address, path string
	status              int
}

// A callerLab is nginx before a stock gateway that checks tokens.
type callerLab struct {
	*cluster
	front    string
	isBroken atomic.Bool
	log      []callerVisit
}

func TestARequestIsFoundBehindABalancer(t *testing.T) {
	testkit.Parallel(t)
	nginx := needCommand(t, "nginx")
	l := &callerLab{cluster: startManager(t, "--user-header", "X-Auth-User")}
	l.startBalancer(nginx, l.startGateway())
	random := rand.New(rand.NewPCG(1, 2))
	visitFor := func(length time.Duration) {
		for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(50 * time.Millisecond) { // Real time: the gateway's exports.
			l.visit(random.IntN(callerCount))
		}
	}
	visitFor(20 * time.Second)
	l.isBroken.Store(true)
	visitFor(20 * time.Second)
	testkit.WaitFor(t, "the summary equals the clients' log", l.compareSummary)

	for range 50 {
		v := l.log[random.IntN(len(l.log))]
		l.wantFound(v, "--consumer", v.user)
		l.wantFound(v, "--client", v.address)
	}
	testkit.WaitFor(t, "the incident has the harmed users", l.compareUsers)
	if out := l.must("requests", "--status", "500", "--limit", "1"); !strings.Contains(out, "(status 503)") {
		t.Errorf("got %q; want the backend's status behind the 500", out)
	}
	if out := l.must("clients"); !strings.Contains(out, "traced requests") || !strings.Contains(out, "(reported)") {
		t.Errorf("got the clients %q; want those of the traced requests, with their users", out)
	}
	if _, stderr, _ := l.cli("traffic", "--since", "30d", "--consumer", l.log[0].user); !strings.Contains(stderr, l.log[0].address) {
		t.Errorf("the traffic of a user: got the warnings %q; want that user's requests", stderr)
	}
	out, stderr, _ := l.cli("traffic", "--since", "30d")
	if !strings.Contains(stderr, "before the first data") || !(strings.Contains(out, "under 10 ms") || strings.Contains(out, "0 to ")) {
		t.Errorf("got %q with the warnings %q; want a range for the latency, and the start of the data", out, stderr)
	}
	l.checkPrivacy(l.log[0].user)
}

func (l *callerLab) startGateway() (address string) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if l.isBroken.Load() && r.URL.Path != "/keys" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, `{"keys": [{"kty": "oct", "kid": "k", "alg": "HS256", "k": %q}]}`, base64.RawURLEncoding.EncodeToString([]byte(signingSecret)))
	}))
	l.t.Cleanup(backend.Close)
	port := testkit.FreePorts(l.t, 1)[0]
	file := filepath.Join(l.dir, "krakend.json")
	writeJSON(l.t, file, json.RawMessage(fmt.Sprintf(`{
		"version": 3, "listen_ip": "127.0.0.1", "port": %d, "timeout": "20s",
		"extra_config": {
			"router": {"forwarded_by_client_ip": true, "remote_ip_headers": ["X-Forwarded-For"], "trusted_proxies": ["127.0.0.1"]},
			"telemetry/opentelemetry": {
				"service_name": "shop", "metric_reporting_period": 10, "layers": {"proxy": {"report_headers": true}},
				"exporters": {"otlp": [{"name": "binnacle", "host": "127.0.0.1", "port": %d}]}
			}
		},
		"endpoints": [{
			"endpoint": "/orders/{id}", "input_headers": ["X-Auth-User"], "backend": [{"host": [%[3]q], "url_pattern": "/orders"}],
			"extra_config": {"auth/validator": {
				"alg": "HS256", "jwk_url": "%[3]s/keys", "disable_jwk_security": true, "cache": true, "propagate_claims": [["sub", "X-Auth-User"]]
			}}
		}]
	}`, port, netip.MustParseAddrPort(l.grpc).Port(), backend.URL)))
	startCommand(l.t, "stock", stock.Program(l.t), "run", "-c", file)
	address = fmt.Sprint("127.0.0.1:", port)
	testkit.WaitFor(l.t, "the stock gateway listens", listens(address))
	return address
}

func (l *callerLab) startBalancer(nginx, gateway string) {
	l.front = l.startNginx(nginx, "", "proxy_pass http://"+gateway+"; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;")
}

// startNginx runs nginx with some directives for its http block and for its only location, and returns its address.
func (c *cluster) startNginx(nginx, shared, location string) string {
	front := fmt.Sprint("127.0.0.1:", testkit.FreePorts(c.t, 1)[0])
	file := filepath.Join(c.dir, "nginx.conf")
	conf := fmt.Sprintf(`daemon off; master_process off; pid %[1]s/nginx.pid; error_log stderr; events {}
		http {
			access_log off; client_body_temp_path %[1]s; proxy_temp_path %[1]s; fastcgi_temp_path %[1]s; uwsgi_temp_path %[1]s; scgi_temp_path %[1]s;
			%[3]s
			server { listen %[2]s; location / { %[4]s } }
		}`, c.dir, front, shared, location)
	if err := os.WriteFile(file, []byte(conf), 0o600); err != nil {
		c.t.Fatal(err)
	}
	startCommand(c.t, "nginx", nginx, "-p", c.dir, "-c", file)
	testkit.WaitFor(c.t, "nginx listens", listens(front))
	return front
}

// visit makes a request of a user, who also claims another name and another address.
func (l *callerLab) visit(user int) {
	v := callerVisit{at: time.Now(), user: fmt.Sprint("user-", user), address: fmt.Sprint("127.0.1.", user+1), path: fmt.Sprint("/orders/", len(l.log))}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(v.address)}}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}}
	req := must(http.NewRequest(http.MethodGet, "http://"+l.front+v.path, nil))
	req.Header.Set("Authorization", bearerWith(jwt.MapClaims{"sub": v.user, "exp": 4000000000}))
	req.Header.Set("X-Auth-User", "forged")
	req.Header.Set("X-Forwarded-For", "192.0.2.1")
	resp, err := client.Do(req)
	if err != nil {
		l.t.Fatal(err)
	}
	resp.Body.Close()
	v.status = resp.StatusCode
	l.log = append(l.log, v)
}

// users returns the number of users who have got a status, or any for 0.
func (l *callerLab) users(status int) int {
	names := map[string]bool{}
	for _, v := range l.log {
		if status == 0 || v.status == status {
			names[v.user] = true
		}
	}
	return len(names)
}

func (l *callerLab) compareSummary() error {
	s := must(l.client.RequestSummary(l.t.Context(), api.RequestQuery{Route: "/orders/{id}"}))
	if want := l.users(0); s.Requests != len(l.log) || s.ClientCount != want || s.ConsumerCount != want {
		return fmt.Errorf("got %d requests of %d clients and %d users; want %d of %d", s.Requests, s.ClientCount, s.ConsumerCount, len(l.log), want)
	}
	return nil
}

// wantFound searches for a request by a flag and by its minute. The gateway can have seen it a moment later.
func (l *callerLab) wantFound(v callerVisit, flag, value string) {
	minute := v.at.Truncate(time.Minute)
	until := minute.Add(time.Minute + 5*time.Second)
	out := l.must("requests", flag, value, "--since", minute.Format(time.RFC3339), "--until", until.Format(time.RFC3339), "-o", "json")
	var found []api.KeptRequest
	if err := json.Unmarshal([]byte(out), &found); err != nil {
		l.t.Fatal(err)
	}
	isSought := func(r api.KeptRequest) bool { return r.Path == v.path && r.Status == v.status }
	isOfAnother := func(r api.KeptRequest) bool {
		return r.Consumer != v.user || r.Client != v.address || !r.ConsumerIsReported
	}
	if !slices.ContainsFunc(found, isSought) || slices.ContainsFunc(found, isOfAnother) {
		l.t.Errorf("%s %s: got %+v; want %+v among only that user's requests", flag, value, found, v)
	}
}

func (l *callerLab) compareUsers() error {
	want := l.users(http.StatusInternalServerError)
	all := must(l.client.Incidents(l.t.Context(), time.Now().Add(-time.Hour), time.Now()))
	all = slices.DeleteFunc(all, func(in api.Incident) bool { return in.Kind != api.IncidentFailing })
	if len(all) != 1 || all[0].ReportedUsers != want || all[0].ConsumerCount != 0 {
		return fmt.Errorf("got the incidents %+v; want one with %d reported users and no consumer", all, want)
	}
	if len(all[0].UserLinks) != 1 {
		return fmt.Errorf("got the links %q; want one to the users", all[0].UserLinks)
	}
	query := must(url.Parse(all[0].UserLinks[0])).Query()
	query.Del("show")
	query.Set("limit", "500")
	var listed api.RequestSummary
	if err := l.get("/v1/requests/summary?"+query.Encode(), l.token("admin.token"), &listed); err != nil {
		return err
	}
	if len(listed.Consumers) != want {
		return fmt.Errorf("%s lists %d users; want %d", all[0].UserLinks[0], len(listed.Consumers), want)
	}
	return nil
}

// checkPrivacy wants a user's name out of the usage, hidden from a reader of traces, and gone after its erasure.
func (l *callerLab) checkPrivacy(user string) {
	ctx := l.t.Context()
	if out := l.must("consumers"); strings.Contains(out, "user-") {
		l.t.Errorf("got the usage %q; want no reported user", out)
	}
	trace := must(l.client.Requests(ctx, api.RequestQuery{Consumer: user, Limit: 1})).Items[0].TraceID
	token := filepath.Join(l.dir, "traces.token")
	if err := os.WriteFile(token, []byte(l.must("token", "create", "--name", "traces", "--role", "viewer", "--right", "traces:read")), 0o600); err != nil {
		l.t.Fatal(err)
	}
	for _, args := range [][]string{{"traces", "show", trace}, {"requests"}, {"requests", "--summary"}} {
		if out := l.must(slices.Concat(args, []string{"-o", "json", "--token-file", token})...); strings.Contains(out, `"user-`) {
			l.t.Errorf("%v without the right to read consumers: got a user in %s", args, out)
		}
	}
	l.refuses("consumers:read", "traces", "--tag", "http.request.header.x-auth-user="+user, "--token-file", token)
	if out := l.must("traces", "show", trace, "-o", "json"); strings.Count(out, user) != 1 {
		l.t.Errorf("got the trace %s; want the user once", out)
	}
	l.must("consumers", user, "--erase", "--yes")
	if out := l.must("traces", "show", trace, "-o", "json"); strings.Contains(out, user) {
		l.t.Errorf("got the erased user in %s", out)
	}
	if found := must(l.client.Requests(ctx, api.RequestQuery{Consumer: user})).Items; len(found) > 0 {
		l.t.Errorf("got the requests %+v of an erased user; want none", found)
	}
}
