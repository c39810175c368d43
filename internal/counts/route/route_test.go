package route

import (
	"slices"
	"testing"
)

func TestTemplate(t *testing.T) {
	for in, want := range map[string]string{
		"/users/{id}":              "/users/{id}",
		"/users/:id":               "/users/{id}",
		"/users/:id/orders/:order": "/users/{id}/orders/{order}",
		"/static/*rest":            "/static/{rest}",
		"/a:b/c":                   "/a:b/c",
		"404 Not Found":            "",
		"":                         "",
	} {
		if got := Template(in); got != want {
			t.Errorf("Template(%q): got %q; want %q", in, got, want)
		}
	}
}

func TestForms(t *testing.T) {
	for in, want := range map[string][]string{"/users": {"/users"}, "/users/{id}/{}": {"/users/{id}/{}", "/users/:id/{}"}} {
		if got := Forms(in); !slices.Equal(got, want) {
			t.Errorf("Forms(%q): got %q; want %q", in, got, want)
		}
	}
}

func TestIdentity(t *testing.T) {
	for in, want := range map[string]string{
		"GET /users/{id}":             "GET /users/{}",
		"POST /v1/items:search":       "POST /v1/items{}",
		"POST /v1/items{search}":      "POST /v1/items{}",
		"POST /v1/{shop}/items:x/top": "POST /v1/{}/items{}/top",
		"PUT /__catchall":             "/__catchall",
		"GET orders:80@file":          "GET orders:80@file",
		"https://app.test:8443":       "https://app.test:8443",
	} {
		if got := Identity(in); got != want {
			t.Errorf("Identity(%q): got %q; want %q", in, got, want)
		}
	}
}
