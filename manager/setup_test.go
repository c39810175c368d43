package manager

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func wantMissingSteps(t *testing.T, c *api.Client, want ...string) {
	t.Helper()
	steps, err := c.SetupSteps(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, step := range steps {
		if !step.Done && !step.Dismissed {
			got = append(got, step.ID)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the missing steps %q; want %q", got, want)
	}
}

func adminClientOf(t *testing.T, m *Manager) *api.Client {
	t.Helper()
	c, err := api.NewClient(m.HTTPAddr(), adminSecret(t, m), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSetupStepsCanBeDismissed(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	c := adminClientOf(t, m)
	wantMissingSteps(t, c, "receiver", "links", "heartbeat", "backups", "versions")
	if err := errors.Join(c.DismissSetupStep(t.Context(), "links"), c.DismissSetupStep(t.Context(), "versions")); err != nil {
		t.Fatal(err)
	}
	if err := c.RestoreSetupStep(t.Context(), "versions"); err != nil {
		t.Fatal(err)
	}
	wantMissingSteps(t, c, "receiver", "heartbeat", "backups", "versions")
	if p, ok := errors.AsType[*api.Problem](c.DismissSetupStep(t.Context(), "other")); !ok || p.Status != http.StatusNotFound {
		t.Errorf("an unknown step: got %v; want 404", p)
	}
}

func TestManagerCallsItsWatchdog(t *testing.T) {
	parallel(t)
	services := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(services.Close)
	m := startTest(t, func(o *Options) {
		o.Heartbeat.URL = services.URL + "/s3cret"
		o.Alerts.Webhooks, o.Alerts.PageURL, o.Alerts.Interval = []string{services.URL}, services.URL, minAlertInterval
	})
	wantMissingSteps(t, adminClientOf(t, m), "receiver", "heartbeat", "backups", "versions") // No call has succeeded.
	testkit.WaitFor(t, "the watchdog's refusal is a warning", func() error {
		lines := must(adminClientOf(t, m).Cluster(t.Context())).Health.Attention
		isWarning := func(l api.Trouble) bool {
			return l.Key == "heartbeat/watchdog" && l.Severity == api.Warning && !strings.Contains(l.Text, "s3cret")
		}
		if !slices.ContainsFunc(lines, isWarning) {
			return fmt.Errorf("got %+v", lines)
		}
		return nil
	})
}
