package services

import (
	"fmt"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/filter"
)

var directory = Directory{
	{Service: "shop", Environment: "production"},
	{Service: "shop", Environment: "staging", Group: "shop-staging"},
	{Service: "billing", Environment: "production", Group: "billing"},
	{Service: "billing", Environment: "staging", Group: "billing"},
	{Service: "billing", Environment: "test", Group: "billing", IsGone: true},
	{Service: "edge", Alias: "front", Group: "edge"},
	{Service: "Edge", Group: "edge-unmanaged"},
}

func TestSelect(t *testing.T) {
	f := func(c Choice, want string) {
		t.Helper()
		s := directory.Select(c)
		if got := strings.TrimSpace(fmt.Sprintf("%q %s", s.Groups, s.Shared())); got != want {
			t.Errorf("%+v: got %s; want %s", c, got, want)
		}
	}
	f(Named("shop", ""), `["" "shop-staging"]`)
	f(Named("SHOP", "Production"), `[""]`)
	f(Named("billing", ""), `["billing"]`)
	f(Named("", "staging"), `["billing" "shop-staging"] The service billing (staging) is counted together with billing (production)`)
	f(Named("front", ""), `["edge"]`)
	f(Named("Edge", ""), `["edge-unmanaged"]`)
	f(Named("shop", "test"), `[]`)
	f(Choice{Services: filter.Set[string]{Not: []string{"shop", "billing", "front"}}}, `["edge-unmanaged"]`)
	f(Choice{Services: filter.Is("billing"), Environments: filter.Set[string]{Not: []string{"test"}}}, `["billing"]`)
}

func TestUnknown(t *testing.T) {
	f := func(d Directory, c Choice, want string) {
		t.Helper()
		if got := strings.Join(d.Unknown(c), " "); got != want {
			t.Errorf("%+v: got %q; want %q", c, got, want)
		}
	}
	f(directory, Named("shop", "staging"), "")
	f(directory, Named("shp", ""), `No service is called "shp". The known services are Edge, billing, edge and shop.`)
	f(directory, Named("staging", ""), `No service is called "staging". That is the name of an environment.`)
	f(directory[:2], Named("", "prod"), `No environment is called "prod". The known environments are production and staging.`)
	f(directory[1:3], Named("shop", "production"), "No service fits all these names. The known services are billing (production) and shop (staging).")
	f(directory[5:], Named("", "prod"), `No environment is called "prod". The gateways of Edge and edge name none: select them with the environment -, or set deploy_env in their telemetry/opentelemetry.`)
	f(nil, Named("shop", ""), `No service is called "shop". No service is known yet.`)
}
