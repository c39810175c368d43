package marking

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/importance"
)

func TestFlagsRenamesAndOlderManagers(t *testing.T) {
	d := services.Directory{
		{Service: "My Shop", Environment: "production", Group: "shop"},
		{Service: "My Shop", Environment: "staging", Group: "shop-staging"},
		{Service: "billing", Group: "billing"},
	}
	s, err := Open(t.Context(), Options{
		State: statetest.Memory(t), Log: testkit.Log(t),
		Flags:    []string{"optional /orders service=My Shop environment=staging", "", " vital /orders service='My Shop'\r"},
		Services: func() services.Directory { return d },
		Backends: func() *backendnames.Directory { return new(backendnames.Directory) },
	})
	if err != nil {
		t.Fatal(err)
	}
	var following sync.WaitGroup
	following.Go(func() { s.stored.Run(t.Context()) })
	t.Cleanup(following.Wait)
	want := func(levels string) {
		t.Helper()
		var got []api.MarkLevel
		for _, m := range d {
			got = append(got, s.Table().Judge(m.Group, []importance.Exposure{{Method: "POST", Route: "/orders", IsSustained: true}}).Level)
		}
		if fmt.Sprintf("%q", got) != levels {
			t.Errorf("got %q; want %s", got, levels)
		}
	}
	want(`["vital" "optional" ""]`)

	asAdmin := feature.WithCall(t.Context(), &feature.Call{Caller: access.Principal{Role: access.Admin}})
	if err := s.put(asAdmin, record{Group: "billing", Mark: importance.Mark{Route: "/*", Level: api.MarkOptional}}); err != nil {
		t.Fatal(err)
	}
	d[2] = services.Member{Service: "invoices", Group: "invoices", Former: []binnacle.Group{"billing"}}
	want(`["vital" "optional" "optional"]`)

	if err := s.put(asAdmin, record{Group: "invoices", Mark: importance.At("/*", "")}); err != nil {
		t.Fatal(err)
	}
	want(`["vital" "optional" ""]`)
}

func TestBadFlags(t *testing.T) {
	for text, want := range map[string]string{
		"/orders":                           "want vital or optional",
		"vital":                             "such as POST /orders",
		"vital /orders env=staging":         `"env" is no setting`,
		"vital /orders service=":            "exactly one value",
		"vital /orders service=a service=b": "exactly one value",
		"vital /orders backend=ads":         "can only be optional",
	} {
		if err := CheckFlags([]string{text}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %s", text, err, want)
		}
	}
}

func FuzzFlag(f *testing.F) {
	f.Add("vital POST /orders service=shop environment=production")
	f.Add(`optional /home/* backend="ads" group=-`)
	f.Fuzz(func(t *testing.T, text string) {
		parsed, err := parseFlag(text)
		if err == nil && parsed.Check() != nil {
			t.Errorf("%q gives the invalid mark %+v", text, parsed)
		}
	})
}
