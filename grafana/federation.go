package grafana

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// FederationUID is the data source that reads the tenants of all clusters.
const FederationUID = "binnacle-clusters"

const federationName = "Binnacle clusters"

// Federation is a Cortex or Mimir in which each cluster has a tenant. Its dashboard would be empty
// without such an engine, so it is not among Dashboards and Files.
type Federation struct {
	// URL is where Grafana reaches the engine's Prometheus API.
	URL     string
	Tenants []string
	// Authorization is the value of that header, if the engine needs one. When it is empty, a data
	// source that exists keeps its value.
	Authorization string
}

// tenantName matches the names that both engines accept.
var tenantName = regexp.MustCompile(`^[\w!.*'()-]{1,150}$`)

// Validate reports why Grafana could not read the clusters with these settings.
func (f Federation) Validate() error {
	u, err := url.Parse(f.URL)
	isHTTP := err == nil && u.Host != "" && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP {
		return errors.New("the URL of remote storage must be that of its Prometheus API, such as http://cortex:9009/prometheus")
	}
	if u.User != nil {
		return errors.New("the URL of remote storage has credentials, which Grafana would show to its users: send them in the Authorization header")
	}
	for i, tenant := range f.Tenants {
		if !tenantName.MatchString(tenant) || tenant == "." || tenant == ".." {
			return fmt.Errorf("the tenant %q is not valid: use 1 to 150 letters, digits and characters of !-_.*'()", tenant)
		}
		if slices.Contains(f.Tenants[:i], tenant) {
			return fmt.Errorf("the tenant %q is named twice: give each cluster a tenant of its own", tenant)
		}
	}
	if len(f.Tenants) < 2 {
		return errors.New("name at least two tenants, because remote storage does not label the series of a single one")
	}
	if strings.ContainsAny(f.Authorization, "\r\n") {
		return errors.New(`the engine's Authorization header has several lines: want one, such as "Bearer TOKEN"`)
	}
	return nil
}

func (f Federation) source() dataSource {
	d := dataSource{
		UID: FederationUID, Name: federationName, Type: "prometheus", Access: "proxy", URL: strings.TrimSuffix(f.URL, "/"),
		JSONData:       map[string]any{"httpMethod": "POST", "timeInterval": "15s", "httpHeaderName1": "X-Scope-OrgID", "httpHeaderName2": "Authorization"},
		SecureJSONData: map[string]string{"httpHeaderValue1": strings.Join(f.Tenants, "|")},
	}
	if f.Authorization != "" {
		d.SecureJSONData["httpHeaderValue2"] = f.Authorization
	}
	return d
}

// Files returns the dashboard and its provisioning files, by paths that fit those of the package's Files.
// They hold no secret: Grafana takes the Authorization header from its variable BINNACLE_ENGINE_AUTHORIZATION.
func (f Federation) Files() (map[string][]byte, error) {
	if err := f.Validate(); err != nil {
		return nil, err
	}
	f.URL = strings.ReplaceAll(f.URL, "$", "$$") // Grafana expands variables in the file.
	f.Authorization = "$BINNACLE_ENGINE_AUTHORIZATION"
	source, err := yaml.Marshal(map[string]any{"apiVersion": 1, "datasources": []dataSource{f.source()}})
	if err != nil {
		return nil, fmt.Errorf("encode the data source: %w", err)
	}
	dashboard, err := f.Dashboard().Encode()
	if err != nil {
		return nil, err
	}
	const providerPath = "provisioning/dashboards/binnacle.yaml"
	provider, err := Files.ReadFile(providerPath)
	if err != nil {
		return nil, err
	}
	return map[string][]byte{
		"dashboards/clusters.json":                        dashboard,
		"provisioning/datasources/binnacle-clusters.yaml": source,
		providerPath: provider,
	}, nil
}

// InstallFederation makes or renews the data source and the dashboard of f, and asks the data source
// whether it works. It needs no manager, and leaves alone what Install has made.
func (in Installer) InstallFederation(ctx context.Context, f Federation) error {
	if err := f.Validate(); err != nil {
		return err
	}
	if err := in.put(ctx, []dataSource{f.source()}, []Dashboard{f.Dashboard()}); err != nil {
		return err
	}
	if err := in.checkSource(ctx, FederationUID); err != nil {
		return fmt.Errorf("everything is installed, but Grafana cannot read from remote storage at %s: check that Grafana can reach this address and that remote storage has tenant federation enabled: %w", f.URL, err)
	}
	in.say("Grafana can query remote storage")
	return nil
}
