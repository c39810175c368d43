package node

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
)

// Destination is an address at which a configuration would present credentials of the
// node. The zero value needs no permission: either no credentials are sent, or they go
// to the service that issued them or to an address from the node's environment.
type Destination struct {
	kind, address string
	variables     []string // allow.env must cover all of them
}

// String returns the kind of the credentials and the address, such as
// "aws http://localhost:4566", or "" for the zero value. Nodes store this text.
func (d Destination) String() string { return strings.TrimSpace(d.kind + " " + d.address) }

// Missing returns the names that allow.env lacks for credentials to be sent to d.
func (a *Access) Missing(d Destination) []string {
	if a == nil || slices.Contains(a.Destinations, d.String()) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(d.variables), a.Allow.AllowsEnv)
}

// Other names below amazonaws.com, such as those of buckets and load balancers, belong
// to customers. A region becomes part of a host name.
var (
	awsService = regexp.MustCompile(`^https://(vpce-[a-z0-9-]+\.)?(lambda|sns|sqs|kms)(-fips)?\.[a-z]+(-[a-z]+)+-\d+\.(vpce\.)?(amazonaws\.com(\.cn)?|api\.aws)$`)
	awsRegion  = regexp.MustCompile(`^([a-z]+(-[a-z0-9]+)*)?$`)
	azureVault = regexp.MustCompile(`^[a-z0-9-]+\.(vault|managedhsm)\.(azure\.net|azure\.cn|usgovcloudapi\.net|microsoftazure\.de)$`)
)

// AWS returns the destination of an AWS client. Both arguments may be empty. The name
// AWS_ACCESS_KEY_ID stands for the node's identity, also if that comes from a role.
func AWS(endpoint, region string) Destination {
	d := Destination{"aws", origin(endpoint), []string{"AWS_ACCESS_KEY_ID"}}
	switch {
	case endpoint == "" && !awsRegion.MatchString(region):
		d.address = "region " + region
	case endpoint == "", awsService.MatchString(d.address), inEnvironment("AWS_ENDPOINT_URL", endpoint):
		return Destination{}
	}
	return d
}

// Driver returns the destination of a gocloud.dev URL of a topic, subscription or key.
// Only the drivers for AWS and Azure Key Vault let the URL choose the server.
func Driver(address string) Destination {
	u, err := url.Parse(address)
	if err != nil { // no driver opens it
		return Destination{}
	}
	scheme := u.Scheme[strings.LastIndex(u.Scheme, "+")+1:] // pubsub+awssqs is awssqs
	switch {
	case strings.HasPrefix(scheme, "aws"):
		return AWS(u.Query().Get("endpoint"), u.Query().Get("region"))
	case scheme == "azurekeyvault" && !azureVault.MatchString(strings.ToLower(u.Host)):
		return Destination{"azure", u.Host, []string{"AZURE_CLIENT_ID"}}
	}
	return Destination{}
}

// OTLP returns the destination of an exporter, whose credentials are the headers in the
// environment.
func OTLP(endpoint string) Destination {
	d := Destination{kind: "otlp", address: origin(endpoint)}
	for _, signal := range []string{"", "METRICS_", "TRACES_"} {
		if name := "OTEL_EXPORTER_OTLP_" + signal + "HEADERS"; os.Getenv(name) != "" {
			d.variables = append(d.variables, name)
		}
	}
	if len(d.variables) == 0 || inEnvironment("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint) {
		return Destination{}
	}
	return d
}

func inEnvironment(variable, endpoint string) bool {
	return origin(os.Getenv(variable)) == origin(endpoint)
}

// origin returns scheme, host and port of a URL, and other text as it is.
func origin(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return address
	}
	if u.Scheme == "https" {
		u.Host = strings.TrimSuffix(u.Host, ":443")
	}
	return u.Scheme + "://" + strings.ToLower(u.Host)
}
