package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// scriptedManager is away until a time. Its presence follows from the time since then.
type scriptedManager struct {
	returns  time.Time
	list     []api.Deploy
	presence func(time.Duration) (api.Presence, error)
}

func (m scriptedManager) Deploys(context.Context, time.Time, time.Time) ([]api.Deploy, error) {
	if time.Now().Before(m.returns) {
		return nil, api.ErrUnreachable
	}
	return m.list, nil
}

func (m scriptedManager) Presence(context.Context, binnacle.Group, string, time.Time) (api.Presence, error) {
	return m.presence(time.Since(m.returns))
}

func always(state string) func(time.Duration) (api.Presence, error) {
	return func(time.Duration) (api.Presence, error) { return api.Presence{State: state}, nil }
}

func waitFor(ctx context.Context, since time.Time, m scriptedManager) (api.Deploy, error) {
	o := deployWait{since: since, serviceFlags: serviceFlags{service: "shop"}, startTimeout: time.Minute, timeout: 5 * time.Minute}
	return o.await(ctx, io.Discard, m)
}

func TestWaitForGatewaysThatStayAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(name string, list []api.Deploy, presence func(time.Duration) (api.Presence, error), want api.VerdictResult, wantErr error) {
			t.Helper()
			began := time.Now()
			got, err := waitFor(t.Context(), began, scriptedManager{began, list, presence})
			if got.Result != want || !errors.Is(err, wantErr) || time.Since(began) < time.Minute {
				t.Errorf("%s: got %q and %v after %v; want %q and %v after a minute", name, got.Result, err, time.Since(began), want, wantErr)
			}
		}
		f("never starts", nil, always(api.PresenceGone), api.VerdictFail, nil)
		f("starts and dies", []api.Deploy{{ID: 1, Service: "shop", Started: time.Now()}}, always(api.PresenceGone), api.VerdictFail, nil)
		f("manager away", nil, always(api.PresenceUnknown), api.VerdictInconclusive, nil)
		f("down before", nil, always(api.PresenceAbsent), "", errNoDeploy)
		f("stops just in time", nil, func(waited time.Duration) (api.Presence, error) {
			if waited < 70*time.Second {
				return api.Presence{State: api.PresenceOverdue}, nil
			}
			return api.Presence{State: api.PresenceGone}, nil
		}, api.VerdictFail, nil)
	})
}

func TestWaitAnswersOnlyForItsDeploy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		since := time.Now()
		deploy := func(id uint64, after time.Duration, result api.VerdictResult) api.Deploy {
			return api.Deploy{ID: id, Service: "shop", Started: since.Add(after), Result: result}
		}
		earlier := deploy(1, -time.Second, api.VerdictPass)
		staging := deploy(2, time.Second, api.VerdictPass)
		staging.Group = "shop-staging"
		replaced := deploy(2, time.Second, api.VerdictPass)
		replaced.Renewed = since.Add(time.Minute)
		for _, tt := range []struct {
			name string
			list []api.Deploy
			want api.VerdictResult
			err  error
		}{
			{"only others", []api.Deploy{staging, earlier}, "", errNoDeploy},
			{"rolled back", []api.Deploy{deploy(3, time.Minute, api.VerdictPass), deploy(2, 0, api.VerdictFail), earlier}, api.VerdictFail, nil},
			{"never judged", []api.Deploy{deploy(2, 0, ""), earlier}, api.VerdictInconclusive, nil},
			{"replaced early", []api.Deploy{replaced}, api.VerdictInconclusive, nil},
		} {
			got, err := waitFor(t.Context(), since, scriptedManager{time.Now().Add(10 * time.Second), tt.list, always(api.PresenceReporting)})
			if got.Result != tt.want || !errors.Is(err, tt.err) {
				t.Errorf("%s: got %q and %v; want %q and %v", tt.name, got.Result, err, tt.want, tt.err)
			}
		}
	})
}

func TestWaitAcceptsOnlyWhatWasMeant(t *testing.T) {
	accept, err := parseAcceptances([]string{"GET /old", "endpoint_restricted:GET /me"})
	if err != nil {
		t.Fatal(err)
	}
	f := func(want api.VerdictResult, harm ...api.DeployFinding) {
		t.Helper()
		o := deployWait{accept: accept, startTimeout: time.Minute, timeout: time.Minute}
		got, err := o.await(t.Context(), io.Discard, scriptedManager{list: []api.Deploy{{ID: 1, Result: api.VerdictFail, Harm: harm}}})
		if got.Result != want || err != nil {
			t.Errorf("%v: got %q and %v; want %q", harm, got.Result, err, want)
		}
	}
	removed := api.DeployFinding{Endpoint: "GET /old", What: "vanished"}
	f(api.VerdictInconclusive, removed, api.DeployFinding{Endpoint: "GET /me", What: "rejecting"})
	f(api.VerdictFail, removed, api.DeployFinding{Endpoint: "GET /me", What: "failing"})
	f(api.VerdictFail)
}

func TestWaitNeedsOneService(t *testing.T) {
	senders := []api.Sender{
		{Role: "gateway", Service: "shop", Environment: "production"},
		{Role: "gateway", Service: "shop", Environment: "staging", Group: "shop-staging"},
	}
	flags := newDeploysWait(new(connection)).Flags()
	o := serviceFlags{typed: api.ObjectiveScope{Environment: "staging"}}
	if _, ok := errors.AsType[usageError](o.chooseService(senders, flags)); !ok {
		t.Error("without flags: want an error of usage")
	}
	err := errors.Join(flags.Set("environment", "staging"), o.chooseService(senders, flags))
	if err != nil || o.group != "shop-staging" {
		t.Errorf("with --environment: got the group %q and %v; want shop-staging", o.group, err)
	}
}

func TestWaitFollowsUpAcceptedHarm(t *testing.T) {
	accept, err := parseAcceptances([]string{"GET /old", "GET /older"})
	if err != nil {
		t.Fatal(err)
	}
	vanished := func(endpoint string) []api.DeployFinding {
		return []api.DeployFinding{{Endpoint: endpoint, What: "vanished"}}
	}
	synctest.Test(t, func(t *testing.T) {
		f := func(want api.VerdictResult, wantWait bool, rest api.DeployFollowUp) {
			t.Helper()
			o := deployWait{accept: accept, startTimeout: time.Minute, timeout: time.Minute}
			d := api.Deploy{ID: 1, Result: api.VerdictFail, Harm: vanished("GET /old"), FollowUp: &rest}
			began := time.Now()
			got, err := o.await(t.Context(), io.Discard, scriptedManager{list: []api.Deploy{d}, presence: always(api.PresenceReporting)})
			if hasWaited := time.Since(began) > 0; got.Result != want || hasWaited != wantWait || err != nil {
				t.Errorf("%+v: got %q and %v after %v; want %q", rest, got.Result, err, time.Since(began), want)
			}
		}
		f(api.VerdictInconclusive, true, api.DeployFollowUp{})
		f(api.VerdictInconclusive, true, api.DeployFollowUp{Harm: vanished("GET /older")})
		f(api.VerdictInconclusive, false, api.DeployFollowUp{Result: api.VerdictPass, Harm: vanished("GET /older")})
		f(api.VerdictFail, false, api.DeployFollowUp{Harm: vanished("GET /cart")})
		f(api.VerdictFail, false, api.DeployFollowUp{Result: api.VerdictFail})
	})
}

func TestWaitChoosesARenamedService(t *testing.T) {
	since := time.Now()
	old := api.Sender{Role: "gateway", Service: "shop"}
	renamed := api.Sender{Role: "gateway", Service: "store", Group: "store", ServiceSince: since.Add(time.Second), FormerService: "shop"}
	other := api.Sender{Role: "gateway", Service: "admin", Group: "admin"}
	f := func(flag, want string, senders ...api.Sender) {
		t.Helper()
		o := deployWait{since: since}
		flags := pflag.NewFlagSet("wait", pflag.ContinueOnError)
		o.register(flags)
		if err := flags.Parse(strings.Fields(flag)); err != nil {
			t.Fatal(err)
		}
		err := o.chooseDeployed(senders, flags)
		if (err == nil) != (want != "") || (err == nil && o.service != want) {
			t.Errorf("%q among %+v: got %q and %v; want %q", flag, senders, o.service, err, want)
		}
	}
	f("", "shop", old, renamed)
	f("", "store", renamed)
	f("--service store", "store", old, renamed, other)
	f("--service shop", "store", renamed, other)
	f("", "", old, renamed, other)
	f("--service shp", "", renamed, other)
}
