package manager

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/licensing"
)

// takesNoVersion lists the writing routes that need none, by the reason.
var takesNoVersion = map[string]string{
	"It stores nothing.": "postPrometheus diffConfig testAlert testReceiver tryRequest tryThreshold",
	"It only adds, and refuses a name that is taken.": "addIncidentNote addReceiver beginDeviceLogin collectLogin createAPIKey " +
		"createLoginCode createSilence createToken inviteManager logIn recordBackendDeploy startPreview",
	"It ends an access or a harm, which no stale version may delay.": "abortRollout backChannelLogout endOldClusterKey endSession endSilence " +
		"eraseConsumer logOut pauseRollout refuseClearText revokeAPIKey revokeJWTs revokeNode revokeToken rotateClusterKey stopPreview",
	"It is an order, and replaces nothing that a person has written.": "drainNode forgetNode moveLead removeManager resetQuotas " +
		"restartGroup restartNode resumeRollout undrainNode",
	"It sets or removes a mark that has no content.": "confirmClock confirmRestore decideRevocationReview declareIncidentUsual " +
		"declareEpisodeUsual dismissDeploy dismissSetupStep dropKeptBackups liftRevocation removeBackendDeploy restoreSetupStep",
	"It names a revision, which never changes and stays in the history.": "setRevisionAside",
}

// A contest is a write by Bob that rests on what he has read before a write by Ann.
// A call has a method, a path and a body. SERIAL differs in each call, and VERSION is what Bob has read.
type contest struct {
	// before has calls that set the stage.
	before []string
	// read is the path that Bob reads. version finds the version in its body; without it, he takes the ETag.
	read, version string
	ann, bob      string
	// told has what Bob must learn, beside Ann's name.
	told string
	// needsGateway says that Bob cannot repeat his write, because this manager renders no templates.
	needsGateway bool
}

func contests() map[string]contest {
	const (
		version     = `"version":"(\w+)"`
		config      = "/v1/groups/default"
		endpoint    = config + `/endpoints/GET/a {"backend": [{"url_pattern": "/SERIAL"}]}`
		file        = `{"version": 3, "name": "SERIAL", "host": ["http://127.0.0.1:8080"]}`
		sources     = `{"main": "main.tmpl", "files": {"main.tmpl": "{\"version\": 3, \"name\": \"SERIAL\"}"}}`
		receiver    = `/v1/receivers/ops {"url": "http://WATCHDOG/s3cretSERIAL", "format": "slack", "services": ["shopSERIAL"]}`
		objective   = `PUT /v1/objectives {"group": "payments", "target": 99.SERIAL}`
		threshold   = `PUT /v1/thresholds {"id": "pay", "filters": "group=payments", "condition": {"measure": "requests", "comparison": "below", "value": 1SERIAL, "window": 60}}`
		gateway     = `PUT /v1/senders/declarations/edge {"group": "edgeSERIAL"}`
		git         = `PUT /v1/groups/other/git {"url": "https://git.example/SERIAL"}`
		backendName = `PUT /v1/backend-names/cart {"hosts": ["cart-SERIAL"]}`
		preview     = "/v1/groups/other/require-preview"
		ack         = "/v1/incidents/1/acknowledgement"
		heartbeat   = `PATCH /v1/alert-settings {"heartbeat_url": "http://WATCHDOG/s3cretSERIAL"}`
		rendered    = `POST /v1/groups/rendered/revisions {"config": "{\"version\": 3, \"name\": \"SERIAL\"}", "sources": ` + sources + "}"
		newRollout  = `PATCH /v1/groups/payments/config?rollout=steps {"name": "SERIAL"}`
	)
	onConfig := func(bob string, before ...string) contest {
		return contest{before: before, read: config + "/config", ann: "PUT " + endpoint, bob: bob, told: "GET /a"}
	}
	onReceiver := func(bob string) contest {
		return contest{read: "/v1/receivers", version: version, ann: "PUT " + receiver, bob: bob, told: "shop"}
	}
	onObjective := func(bob string) contest {
		return contest{read: "/v1/objectives", version: version, ann: objective, bob: bob, told: "99."}
	}
	onMark := func(bob string) contest {
		const mark = `PUT /v1/marks {"group": "payments", "route": "/pay", "level": `
		return contest{before: []string{mark + `"optional"}`}, read: "/v1/marks", version: version, ann: mark + `"vital"}`, bob: bob, told: "vital /pay"}
	}
	onThreshold := func(bob string) contest {
		return contest{read: "/v1/thresholds", version: version, ann: threshold, bob: bob, told: "requests below"}
	}
	onGateway := func(bob string) contest {
		return contest{read: "/v1/senders", version: version, ann: gateway, bob: bob, told: "edge"}
	}
	onBackendName := func(bob string) contest {
		return contest{read: "/v1/backend-names", version: version, ann: backendName, bob: bob, told: "cart-"}
	}
	onSettings := func(bob string) contest {
		return contest{read: "/v1/groups", version: `"settings_version":"(\w+)"`, ann: git, bob: bob, told: "git.example"}
	}
	onAcknowledgement := func(bob string) contest {
		return contest{read: "/v1/incidents/1", version: version, ann: "POST " + ack + ` {"note": "on it"}`, bob: bob, told: "on it"}
	}
	return map[string]contest{
		"createRevision": onConfig("POST " + config + "/revisions " + file),
		"replaceConfig":  onConfig("PUT " + config + "/config " + file),
		"patchConfig":    onConfig("PATCH " + config + `/config {"name": "SERIAL"}`),
		"putEndpoint":    onConfig("PUT " + endpoint),
		"patchEndpoint":  onConfig("PATCH " + endpoint),
		"removeEndpoint": onConfig("DELETE " + config + "/endpoints/GET/a"),
		"applyDraft":     onConfig("POST "+config+"/revisions/2/apply", "PATCH "+config+`/config {"timeout": "9s"}`, "POST "+config+"/revisions "+file),
		"replaceSources": {
			before: []string{rendered}, read: "/v1/groups/rendered/sources", told: "settings of the service",
			ann: rendered, bob: "PUT /v1/groups/rendered/sources " + sources, needsGateway: true,
		},
		"startRollout": {
			read: "/v1/groups", version: `"name":"payments".*?"target":(\d+)`, told: "rollout r",
			ann: newRollout, bob: `POST /v1/groups/payments/rollouts?from=VERSION {"revision": 1}`,
		},

		"changeReceiver": onReceiver("PUT " + receiver), "removeReceiver": onReceiver("DELETE /v1/receivers/ops"),
		"setObjective": onObjective(objective), "deleteObjective": onObjective("DELETE /v1/objectives?group=payments&name=service"),
		"setMark": onMark(`PUT /v1/marks {"group": "payments", "route": "/pay", "level": "optional"}`), "deleteMark": onMark("DELETE /v1/marks?route=/pay"),
		"setThreshold": onThreshold(threshold), "deleteThreshold": onThreshold("DELETE /v1/thresholds/pay"),
		"declareGateway": onGateway(gateway), "undeclareGateway": onGateway("DELETE /v1/senders/declarations/edge"),
		"setBackendName": onBackendName(backendName), "deleteBackendName": onBackendName("DELETE /v1/backend-names/cart"),
		"setGit": onSettings(git), "unsetGit": onSettings("DELETE /v1/groups/other/git"),
		"requirePreview": onSettings("PUT " + preview), "unrequirePreview": onSettings("DELETE " + preview),
		"acknowledgeIncident": onAcknowledgement("POST " + ack + " {}"), "unacknowledgeIncident": onAcknowledgement("DELETE " + ack),

		"changeAlertSettings": {read: "/v1/alert-settings", version: version, ann: heartbeat, bob: heartbeat, told: "heartbeat"},
		"installLicense": {
			read: "/v1/license", version: version, told: "plan",
			ann: `PUT /v1/license {"license": "LICENSE"}`, bob: `PUT /v1/license {"license": "LICENSE"}`,
		},
		"replaceSilence": {
			read: "/v1/silences", version: version, told: "other words",
			ann: `PUT /v1/silences/SILENCE {"reason": "other words"}`, bob: `PUT /v1/silences/SILENCE {"duration": "2h"}`,
		},
	}
}

// An arena is a manager with one object of each kind, and the tokens of two admins.
type arena struct {
	t                 *testing.T
	m                 *Manager
	ann, bob          string
	silence, watchdog string
	issuer            licensing.IssuerKey
	serial            atomic.Int64
}

func newArena(t *testing.T) *arena {
	file := func(text []byte) string {
		path := filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	watchdog := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(watchdog.Close)
	a := &arena{t: t, issuer: must(licensing.GenerateIssuer()), watchdog: watchdog.Listener.Addr().String()}
	a.m = startTest(t, func(o *Options) {
		o.LicenseKeys = file(a.issuer.Public().PEM())
		o.Alerts.Interval = 200 * time.Millisecond
		o.Alerts.RulesFile = file([]byte("groups: [{name: own, rules: [{alert: Always, expr: vector(1)}]}]"))
	})
	a.ann = must(a.m.access.Create(t.Context(), api.NewToken{Name: "ann", Role: "admin"})).Secret
	a.bob = must(a.m.access.Create(t.Context(), api.NewToken{Name: "bob", Role: "admin"})).Secret
	a.must(a.bob, `PUT /v1/license {"license": "LICENSE"}`, "")
	newFleetOfPayments(t, a.m)
	a.must(a.bob, "POST /v1/groups/default/revisions "+handWritten, "")
	a.must(a.bob, "POST /v1/groups/other/revisions "+handWritten, "")
	a.must(a.bob, `POST /v1/receivers {"name": "ops", "url": "http://WATCHDOG/s3cret", "format": "slack", "services": ["none"]}`, "")
	a.must(a.bob, `POST /v1/silences {"matchers": [{"name": "backend", "value": "db"}], "duration": "1h", "reason": "work"}`, "")
	a.silence = a.m.silences.List()[0].ID
	return a
}

// call sends a version as If-Match, unless it is empty.
func (a *arena) call(token, call, version string) *httptest.ResponseRecorder {
	serial := strconv.FormatInt(a.serial.Add(1), 10)
	license := must(licensing.Issue(a.issuer, licensing.Claims{Customer: "a team", Plan: "plan" + serial}))
	call = strings.NewReplacer("SERIAL", serial, "VERSION", version, "SILENCE", a.silence, "LICENSE", license, "WATCHDOG", a.watchdog).Replace(call)
	method, rest, _ := strings.Cut(call, " ")
	path, body, _ := strings.Cut(rest, " ")
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+token)
	if strings.Contains(body, `"sources"`) {
		r.Header.Set("Content-Type", api.RenderedType)
	}
	if version != "" {
		r.Header.Set("If-Match", strconv.Quote(version))
	}
	a.m.handler.ServeHTTP(w, r)
	return w
}

func (a *arena) must(token, call, version string) {
	a.t.Helper()
	if w := a.call(token, call, version); w.Code >= http.StatusMultipleChoices {
		a.t.Fatalf("%s: got %d %s; want success", call, w.Code, w.Body)
	}
}

func (a *arena) read(c contest) string {
	w := a.call(a.bob, "GET "+c.read, "")
	if c.version == "" {
		return strings.Trim(w.Header().Get("ETag"), `"`)
	}
	if found := regexp.MustCompile(c.version).FindStringSubmatch(w.Body.String()); found != nil {
		return found[1]
	}
	return api.NoVersion
}

func (a *arena) play(c contest) {
	for _, call := range c.before {
		a.must(a.bob, call, "")
	}
	if strings.HasPrefix(c.read, "/v1/incidents") {
		testkit.WaitFor(a.t, "there is an incident", func() bool { return a.call(a.bob, "GET "+c.read, "").Code == http.StatusOK })
	}
	stale := a.read(c)
	a.must(a.ann, c.ann, stale)
	anns := a.read(c)

	w := a.call(a.bob, c.bob, stale)
	var p api.Problem
	_ = json.Unmarshal(w.Body.Bytes(), &p) // Without a problem, the checks fail.
	isRefused := w.Code == http.StatusPreconditionFailed || w.Code == http.StatusConflict && strings.Contains(c.bob, "VERSION")
	if !isRefused || !strings.Contains(p.Detail, " ann") || !strings.Contains(p.Detail, c.told) || strings.Contains(w.Body.String(), "s3cret") {
		a.t.Errorf("got %d %s; want a refusal with ann, %q and no secret", w.Code, w.Body, c.told)
	}
	if got := a.read(c); got != anns || cmp.Or(p.Version, anns) != anns {
		a.t.Errorf("got the version %s, and %q in the refusal; want ann's, %s", got, p.Version, anns)
	}
	if !c.needsGateway {
		a.must(a.bob, c.bob, anns)
	}
}

// TestNoStaleWriteUndoesAnother takes the writing routes from the OpenAPI description.
func TestNoStaleWriteUndoesAnother(t *testing.T) {
	parallel(t)
	var description struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal(openapi.JSON, &description); err != nil {
		t.Fatal(err)
	}
	// These need live nodes. Package rollout has them, in TestTwoPromotionsSkipOneGate and TestARolloutNamesWhatItReplaces.
	unplayed := map[string]bool{"promoteRollout": true, "rollBack": true}
	for _, ids := range takesNoVersion {
		for id := range strings.FieldsSeq(ids) {
			unplayed[id] = true
		}
	}
	all := contests()
	for path, operations := range description.Paths {
		for method, op := range operations {
			_, hasContest := all[op.OperationID]
			if writes := method != "get" && method != "head"; writes && hasContest == unplayed[op.OperationID] {
				t.Errorf("%s %s must have either a contest, or a reason to take no version", method, path)
			}
			delete(unplayed, op.OperationID)
		}
	}
	if len(unplayed) > 0 {
		t.Errorf("these routes do not exist: %v", unplayed)
	}
	a := newArena(t)
	for _, id := range slices.Sorted(maps.Keys(all)) {
		t.Run(id, func(t *testing.T) {
			a.t = t
			a.play(all[id])
		})
	}
}

func TestOneOfManyWritersWins(t *testing.T) {
	parallel(t)
	a := newArena(t)
	for _, id := range []string{"replaceSilence", "changeReceiver", "setObjective"} {
		c := contests()[id]
		version := a.read(c)
		var saved atomic.Int32
		var writers sync.WaitGroup
		for range 8 {
			writers.Go(func() {
				if a.call(a.bob, c.bob, version).Code == http.StatusOK {
					saved.Add(1)
				}
			})
		}
		writers.Wait()
		if saved.Load() != 1 {
			t.Errorf("%s: %d writers of one version have succeeded; want 1", id, saved.Load())
		}
	}
	if got := a.m.silences.List(); len(got) != 1 {
		t.Errorf("got the silences %+v; want one", got)
	}
}

func TestAStaleVersionDelaysNoEnd(t *testing.T) {
	parallel(t)
	a := newArena(t)
	for _, call := range []string{
		"POST /v1/rollouts/r1/abort",
		`POST /v1/groups/payments/revocations?wait=0s {"claim": "sub", "values": ["eve"], "expires_in": 60}`,
		"DELETE /v1/tokens/" + newAPIToken(t, a.m, "viewer").ID,
		"DELETE /v1/silences/SILENCE",
	} {
		a.must(a.bob, call, "stale")
	}
	if w := a.call(a.ann, `PUT /v1/silences/SILENCE {"reason": "late"}`, "stale"); !strings.Contains(w.Body.String(), "has ended") {
		t.Errorf("an edit after the end: got %d %s; want to hear of the end", w.Code, w.Body)
	}
}
