package weekly

import (
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting/notify"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

func TestEphemeralEnvironmentsMustBeNamed(t *testing.T) {
	d := services.Directory{{Service: "shop"}, {Service: "shop", Environment: "preview-1", Group: "shop-preview-1", IsEphemeral: true}}
	f := func(to notify.Audience, want bool) {
		t.Helper()
		known := facts{directory: d, audience: to}
		if got := known.admits("shop-preview-1"); got != want || !known.admits("") {
			t.Errorf("%+v: got the preview %v; want %v, and the other service", to, got, want)
		}
	}
	f(notify.Audience{}, false)
	f(notify.Audience{Environments: []string{"preview-1"}}, true)
	f(notify.Audience{Groups: []string{"shop-preview-1"}}, true)
}

func TestNoCrashIsADeploy(t *testing.T) {
	known := facts{deploys: []api.Deploy{
		{Version: "2", PreviousVersion: "1"},
		{Version: "2", PreviousVersion: "2"},
		{Version: "2", PreviousVersion: "2", Result: api.VerdictFail, CrashLoop: true},
	}}
	if got, want := strings.Join(known.deploysOf(""), " "), "1 deploy. 1 restart. 1 crash loop."; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestDeploysOfBackendsAreNamed(t *testing.T) {
	known := facts{backendDeploys: []api.BackendDeploy{
		{Backend: "orders", Version: "1.1"},
		{Backend: "seats", Version: "3.0"},
		{Backend: "orders", Version: "1.2"},
		{Backend: "orders", Version: "1.3", Traces: api.TracesMissing},
		{Backend: "orders", Version: "2.0", Group: "staging"},
	}}
	if got, want := strings.Join(known.deploysOf(""), " "), "3 deploys of backends: orders to 1.2; seats to 3.0."; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
