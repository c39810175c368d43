package main

import (
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestTokenOfAPersonIsFoundByUsername(t *testing.T) {
	tokens := []api.Token{{ID: "t-1", Name: "admin"}, {ID: "t-2", Name: "sso:admin"}, {ID: "t-3", Name: "sso:oncall"}}
	for name, want := range map[string]string{"admin": "t-1", "sso:admin": "t-2", "oncall": "t-3"} {
		if got, err := tokenID(tokens, name); got != want || err != nil {
			t.Errorf("tokenID(%q): got %q, %v; want %q", name, got, err, want)
		}
	}
}
