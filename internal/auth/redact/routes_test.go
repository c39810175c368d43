package redact

import (
	"strings"
	"testing"
)

func TestRoutes(t *testing.T) {
	const (
		key   = "9f41c07be2d35a6c81e0d4b7"
		order = "0b7e3c1a-52f4-4d8e-9a61-7c2d9e4f1a03"
	)
	for _, c := range []struct {
		read             func(string) *Route
		route, url, want string
	}{
		{CallRoute, "/v6/" + key + "/latest/:id", "https://a/v6/" + key + "/latest/507f1f77bcf86cd799439011", "https://a/v6/REDACTED/latest/507f1f77bcf86cd799439011"},
		{CallRoute, "/bot7301948826:AAGq4mZr8TnV2xKc5LwYb1HsEd9/send", "/bot7301948826:AAGq4mZr8TnV2xKc5LwYb1HsEd9/send", "/bot7301948826:REDACTED/send"},
		{CallRoute, "/" + key + "-{{.Id}}", "http://a/" + key + "-7", "http://a/REDACTED-7"},
		{CallRoute, "/r/{{.Reset_token}}?a=1", "http://a/base/r/abc?a=1", "http://a/base/r/REDACTED?a=1"},
		{CallRoute, "/v1alpha1/oauth2callback/{customer_address_line2}", "/v1alpha1/oauth2callback/x", ""},
		{EndpointRoute, "/hooks/" + key, "/hooks/" + key, ""},
		{EndpointRoute, "/reset/{token}/done", "/reset/a/b/done", "/reset/REDACTED/REDACTED/done"},
		{EndpointRoute, "/verify/:code", "/verify/481516?next=/a", "/verify/REDACTED?next=/a"},
		{EndpointRoute, "/k/<string:apiKey>/{page:[0-9]+}", "/k/abc/2", "/k/REDACTED/2"},
		{EndpointRoute, "/get/*signature", "/get/a/b", "/get/REDACTED/REDACTED"},
		{EndpointRoute, "/reset/{token}", "/reset", ""},
		{EndpointRoute, "/{shipping_id}/{session_id}/{keyId}/{order}", "/1/2/3/" + order, ""},
		{EndpointRoute, "/{country_code}/{keyword}/{author}/{tokenizer}", "/de/a/b/c", ""},
	} {
		want := c.want
		if want == "" {
			want = c.url
		}
		if got := c.read(c.route).URL(c.url); got != want {
			t.Errorf("%s of %s: got %s; want %s", c.url, c.route, got, want)
		}
	}
	const failure = `Get "http://users:80/pw/abc?x=REDACTED": EOF`
	if got, want := EndpointRoute("/reset/{token}").Text(failure), `Get "http://users:80/REDACTED?x=REDACTED": EOF`; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestHeaderValue(t *testing.T) {
	const hex, uuid = "4bf92f3577b34da6a3ce929d0e0e4736", "0b7e3c1a-52f4-4d8e-9a61-7c2d9e4f1a03"
	for name, c := range map[string]struct {
		value    string
		isMasked bool
	}{
		"x-appkey": {uuid, true}, "http.request.header.x-access-code": {"k7Qm2xLp", true}, "x-vendor": {hex, true},
		"x-request-id": {hex, false}, "traceparent": {"00-" + hex + "-01", false}, "x-b3-traceid": {hex, false}, "x-user": {hex, false},
		"x-order": {uuid, false}, "x-country-code": {"DE", false}, "accept-language": {"de-DE,de;q=0.9", false},
	} {
		if got := HeaderValue(name, c.value); (got != c.value) != c.isMasked {
			t.Errorf("%s: got %s of %s", name, got, c.value)
		}
	}
}

// FuzzRoute checks that a path keeps its segments.
func FuzzRoute(f *testing.F) {
	f.Add("/v6/9f41c07be2d35a6c81e0d4b7/{token}", "http://a/v6/9f41c07be2d35a6c81e0d4b7/b?c")
	f.Fuzz(func(t *testing.T, route, url string) {
		masked := CallRoute(route).URL(url)
		if strings.Count(masked, "/") != strings.Count(url, "/") {
			t.Errorf("got %q of %q", masked, url)
		}
	})
}

func TestASpansNameKeepsItsRouteAndLosesItsSecret(t *testing.T) {
	r := EndpointRoute("/verify/:token/:id")
	for name, want := range map[string]string{
		"/verify/12:abc/7":         "/verify/REDACTED/7",
		"GET /verify/abc/7":        "GET /verify/REDACTED/7",
		"GET /verify/{token}/{id}": "GET /verify/{token}/{id}",
		"/verify/:token/:id":       "/verify/:token/:id",
		"GET":                      "GET",
	} {
		if got := r.SpanName(name); got != want {
			t.Errorf("%s: got %s; want %s", name, got, want)
		}
	}
}
