package datasources

import (
	"net/url"
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/services"
)

func TestTracesAreSelectedAsTrafficIs(t *testing.T) {
	d := services.Directory{
		{Service: "shop", Environment: "production"},
		{Service: "shop", Environment: "staging", Group: "shop-staging"},
		{Service: "edge", Group: "edge", HasNodes: true},
		{Service: "orders", Group: "orders", HasNodes: true},
	}
	for typed, want := range map[string]string{
		"group=-":                           "environment=production&service=shop",
		"group=shop-staging":                "environment=staging&service=shop",
		"group=shop-staging&service=orders": "environment=staging&service=orders",
		"group=edge":                        "tag=binnacle.group%3Aedge",
		"service=edge":                      "tag=binnacle.group%3Aedge",
		"service=orders":                    "service=orders",
		"service=shop":                      "service=shop",
	} {
		query, _ := url.ParseQuery(typed)
		translate(query, d, func(service string) bool { return service != "edge" })
		if got := query.Encode(); got != want {
			t.Errorf("%s: got %s; want %s", typed, got, want)
		}
	}
}
