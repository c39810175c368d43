package sso

import (
	"encoding/json"
	"testing"
)

func TestRulesFitClaimsAsProvidersWriteThem(t *testing.T) {
	const claims = `{
		"groups": ["ops", "a:b"], "team": "edge", "email": "ann@example.com", "admin": true, "empty": [],
		"realm_access": {"roles": ["lead"]}, "urn:zitadel:roles": {"writer": {"1": "org"}}, "https://example.com/groups": ["x"]
	}`
	var got map[string]any
	if err := json.Unmarshal([]byte(claims), &got); err != nil {
		t.Fatal(err)
	}
	for rule, want := range map[string]bool{
		"groups=ops:viewer": true, "groups=a:b:viewer": true, "groups=op:viewer": false, "groups=*:viewer": true,
		"team=edge:operator@edge": true, "email=ann@example.com:admin": true, "email=ann@example.org:admin": false,
		"admin=true:admin": true, "empty=*:viewer": false, "none=*:viewer": false,
		"realm_access.roles=lead:viewer": true, "realm_access.roles=writer:viewer": false,
		"urn:zitadel:roles=writer:viewer": true, "https://example.com/groups=x:viewer": true,
	} {
		r, err := ParseRule(rule)
		if err != nil {
			t.Error(err)
		} else if r.matches(got) != want {
			t.Errorf("%s: fits is %v; want %v", rule, !want, want)
		}
	}
}
