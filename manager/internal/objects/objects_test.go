package objects

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/storage/state/statetest"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// A note is the one object of a group.
type note struct {
	Group binnacle.Group
	Text  string
}

// ifMatch is a call's header.
type ifMatch string

func (want ifMatch) Claim(_ string, version func() string) error {
	if version() != string(want) {
		return httpkit.Fail(http.StatusPreconditionFailed, "it has changed")
	}
	return nil
}

func TestAnObjectFollowsItsRenamedService(t *testing.T) {
	var directory services.Directory
	var audited []string
	s, err := Open(t.Context(), statetest.Memory(t), Kind[note]{
		Prefix: "notes/", Plural: "notes", Limit: 2, Version: func(n note) string { return n.Text },
		Name:  func(n note) string { return string(n.Group) },
		Group: func(n *note) *binnacle.Group { return &n.Group }, Services: func() services.Directory { return directory },
		Audit: func(_ context.Context, name string, old, changed note) {
			audited = append(audited, name+": "+old.Text+">"+changed.Text)
		},
	}, testkit.Log(t))
	if err != nil {
		t.Fatal(err)
	}
	go s.Run(t.Context())
	put := func(caller access.Principal, version ifMatch, g binnacle.Group, text string, wantStatus int, wantKeys string) {
		t.Helper()
		n := &note{g, text}
		if text == "" {
			n = nil
		}
		status := http.StatusOK
		if err := s.Put(feature.WithCall(t.Context(), &feature.Call{Caller: caller, Versions: version}), "a note", string(g), g, n); err != nil {
			status = httpkit.ProblemOf(err).Status
		}
		if keys := fmt.Sprint(slices.Sorted(maps.Keys(s.All()))); status != wantStatus || keys != wantKeys {
			t.Errorf("%q for %s: got status %d and the keys %s; want %d and %s", text, g, status, keys, wantStatus, wantKeys)
		}
	}
	admin := access.Principal{Role: access.Admin}
	put(admin, "", "billing", "a", http.StatusOK, "[billing]")
	put(admin, "", "shop", "b", http.StatusOK, "[billing shop]")
	put(admin, "", "third", "c", http.StatusConflict, "[billing shop]")

	directory = services.Directory{{Service: "invoices", Group: "invoices", Former: []binnacle.Group{"billing"}}}
	if got := s.Present()["invoices"]; got != (note{"invoices", "a"}) {
		t.Errorf("after the rename: got %+v; want the note of billing", got)
	}
	ofInvoices := access.Principal{Role: access.Viewer, Rights: []string{"operator@invoices"}}
	put(ofInvoices, "a", "invoices", "d", http.StatusForbidden, "[billing shop]")
	put(admin, "", "invoices", "d", http.StatusPreconditionFailed, "[billing shop]")
	put(admin, "a", "invoices", "d", http.StatusOK, "[invoices shop]")
	put(ofInvoices, "d", "invoices", "", http.StatusOK, "[shop]")
	if want := []string{"billing: >a", "shop: >b", "invoices: a>d", "invoices: d>"}; !slices.Equal(audited, want) {
		t.Errorf("the audit log got %q; want %q", audited, want)
	}
}
