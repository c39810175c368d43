package backendnames

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle"
)

var today = time.Date(2026, time.November, 1, 0, 0, 0, 0, time.UTC)

func seen(address binnacle.BackendID, route string, age time.Duration, services ...string) sighting {
	return sighting{Address: address, Route: route, IsMerged: route != "", Services: services, Seen: today.Add(-age)}
}

func byIndex(list ...sighting) map[string]sighting {
	all := map[string]sighting{}
	for i, s := range list {
		all[fmt.Sprint(i)] = s
	}
	return all
}

func testDirectory() *Directory {
	const month = 30 * 24 * time.Hour

	return newDirectory(map[string]given{
		"basket":  {Hosts: []binnacle.BackendID{"cart-2"}},
		"ingress": {Hosts: []binnacle.BackendID{"edge:80"}},
		"orders":  {Hosts: []binnacle.BackendID{"orders", "orders-canary:80"}},
		"admin":   {Hosts: []binnacle.BackendID{"orders:9000"}},
	}, byIndex(
		seen("cart-1:80", "/cart", 0, "cart"), seen("cart-2:80", "/cart", 0, "cart"), seen("cart-3:80", "", 0, "cart"),
		seen("apps:8001", "/rates", 0, "rates"), seen("apps:8002", "/labels", 0),
		seen("ingress:80", "/a", 0, "a"), seen("ingress:80", "/b", 0, "b"),
		seen("moved:1", "/m", month, "former"), seen("moved:2", "/m", 0, "present"),
		seen("dead:80", "/d", month, "dead"),
	), nil, nil)
}

func TestNameOf(t *testing.T) {
	d := testDirectory()
	for id, want := range map[binnacle.BackendID]string{
		"cart-1": "cart", "cart-1:80": "cart", "cart-1:81": "", "cart-3:80": "cart",
		"cart-2": "basket", "cart-2:80": "basket", "cart-2:81": "basket",
		"apps": "", "apps:8001": "rates", "apps:8002": "",
		"orders": "", "orders:80": "orders", "orders:9000": "admin", "orders-canary": "orders",
		"ingress": "", "ingress:80": "", "moved": "present", "dead": "dead", "": "",
	} {
		if got := d.NameOf(id); got != want {
			t.Errorf("NameOf(%s): got %q; want %q", id, got, want)
		}
	}
}

func TestHostKeepsItsMeaningBesideAName(t *testing.T) {
	d := testDirectory()
	for text, want := range map[string]bool{"cart": true, "orders": true, "dead": true, "ingress": false, "apps": false, "former": false} {
		if got := d.IsName(text); got != want {
			t.Errorf("IsName(%s): got %t; want %t", text, got, want)
		}
	}
	for text, want := range map[string]string{"host:cart": "cart", "host:cart:80": "cart:80", "host:80": "host:80", "cart": "cart"} {
		if got, _ := CutHostPrefix(text); got != want {
			t.Errorf("CutHostPrefix(%s): got %q; want %q", text, got, want)
		}
	}
}

func TestNameThatFitsNothingSaysSo(t *testing.T) {
	team := map[string]given{
		"fits":     {Hosts: []binnacle.BackendID{"apps:8001", "node", "node-2:80"}},
		"whole":    {Hosts: []binnacle.BackendID{"node-3"}},
		"typo":     {Hosts: []binnacle.BackendID{"nodes-2:80"}},
		"port":     {Hosts: []binnacle.BackendID{"apps:8003"}},
		"untraced": {Hosts: []binnacle.BackendID{"quiet:80"}},
		"quiet":    {Hosts: []binnacle.BackendID{"node-3:80"}},
	}
	v := view{
		Directory: newDirectory(team, byIndex(seen("apps:8001", "/rates", 0, "rates")), nil, nil), given: team,
		known: []string{"apps", "node-2:80", "node-3:80", "node:80", "quiet"},
	}
	for name, want := range map[string]string{
		"fits": "", "typo": "Did you mean node-2:80?", "port": "only to apps:8001", "untraced": "no span shows", "quiet": "as the host",
		"whole": "node-3:80 has the name quiet",
	} {
		got := v.describe(name).Warnings
		if (want == "") != (len(got) == 0) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: got the warnings %q; want %q", name, got, want)
		}
	}
	if h := v.describe("fits").Hosts[0]; h.TracedName != "rates" || h.CountedAs != "apps" || !h.Shared {
		t.Errorf("got %+v; want the name from traces, and a shared host", h)
	}
}

func TestParseHost(t *testing.T) {
	for text, want := range map[string]binnacle.BackendID{
		"cart": "cart", "cart:8080": "cart:8080", "https://cart/v1": "cart:443", "http://cart:81": "cart:81", "http://cart": "cart:80",
		"::1": "::1", "[::1]:80": "[::1]:80", "orders@docker": "orders@docker",
		"": "", "cart:0": "", "cart:70000": "", "cart:x": "", "a b": "", "<b>": "", "=1+1": "", "@here": "", "http://ann@cart": "", "fe80::1%<b>": "",
	} {
		if got, ok := parseHost(text); ok != (want != "") || (ok && got != want) {
			t.Errorf("parseHost(%q): got %q, %t; want %q", text, got, ok, want)
		}
	}
}

func TestOutdatedSightings(t *testing.T) {
	stored := byIndex(seen("a:1", "", forgetAfter+time.Hour, "a"), seen("b:1", "", forgetAfter-time.Hour, "b"))
	if got := fmt.Sprint(outdated(stored, today)); got != "[0]" {
		t.Errorf("got %s; want only the one that has expired", got)
	}
	for i := range maxSightings {
		stored[fmt.Sprint("new", i)] = seen("c:1", "", 0, "c")
	}
	if got := fmt.Sprint(outdated(stored, today)); got != "[0 1]" {
		t.Errorf("got %s; want the two oldest", got)
	}
}
