package grafana

import (
	"net/http/httptest"
	"strings"
	"testing"
)

func TestInstallFederation(t *testing.T) {
	g := &double{sources: map[string]dataSource{}, folders: map[string]bool{}, dashboards: map[string]string{}, healthy: true}
	srv := httptest.NewServer(g.handler())
	defer srv.Close()
	in := Installer{URL: srv.URL, Token: "glsa_secret"}
	f := Federation{URL: "http://cortex.invalid/prometheus", Tenants: []string{"eu", "us"}, Authorization: "Bearer secret"}
	if err := in.InstallFederation(t.Context(), f); err != nil {
		t.Fatal(err)
	}

	g.healthy = false
	f.Tenants = append(f.Tenants, "ap")
	if err := in.InstallFederation(t.Context(), f); err == nil || !strings.Contains(err.Error(), f.URL) {
		t.Errorf("with an engine that Grafana cannot read: got %v; want an error with its address", err)
	}
	headers := g.sources[FederationUID].SecureJSONData
	if headers["httpHeaderValue1"] != "eu|us|ap" || headers["httpHeaderValue2"] != f.Authorization {
		t.Errorf("got the headers %v; want three tenants and the token", headers)
	}
	if len(g.sources) != 1 || len(g.dashboards) != 1 {
		t.Errorf("got %v and %v; want one data source and one dashboard", g.sources, g.dashboards)
	}
}

func TestFederationFiles(t *testing.T) {
	files, err := Federation{URL: "http://cortex.invalid/$a/", Tenants: []string{"eu", "us"}, Authorization: "secret"}.Files()
	if err != nil {
		t.Fatal(err)
	}
	source := string(files["provisioning/datasources/binnacle-clusters.yaml"])
	for _, line := range []string{"url: http://cortex.invalid/$$a", "secureJsonData:", "httpHeaderValue1: eu|us", "httpHeaderValue2: $BINNACLE_ENGINE_AUTHORIZATION"} {
		if !strings.Contains(source, line+"\n") {
			t.Errorf("the data source lacks %q:\n%s", line, source)
		}
	}
}

func TestFederationRefusesBadSettings(t *testing.T) {
	const engine = "http://cortex.invalid"
	two := []string{"eu", "us"}
	for want, f := range map[string]Federation{
		"Prometheus API": {URL: "cortex:9009", Tenants: two},
		"credentials":    {URL: "http://user:secret@cortex.invalid", Tenants: two},
		"at least two":   {URL: engine, Tenants: []string{"eu"}},
		"twice":          {URL: engine, Tenants: []string{"eu", "eu"}},
		`"eu|us"`:        {URL: engine, Tenants: []string{"eu|us"}},
		`"$1"`:           {URL: engine, Tenants: []string{"eu", "$1"}},
		"several lines":  {URL: engine, Tenants: two, Authorization: "secret\nmore"},
	} {
		err := f.Validate()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: got %v; want %s", f, err, want)
		}
	}
}
