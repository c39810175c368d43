package manager

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// beyondAPage is more records than one response can have.
const beyondAPage = 1042

// readerOf returns a function that gets a path as an admin.
func readerOf(t *testing.T, m *Manager) func(path string) []byte {
	token, err := m.access.Create(t.Context(), api.NewToken{Name: "reader", Role: "admin"})
	if err != nil {
		t.Fatal(err)
	}
	client, err := api.NewClient(m.HTTPAddr(), token.Secret, nil)
	if err != nil {
		t.Fatal(err)
	}
	return func(path string) []byte {
		t.Helper()
		body, _, err := client.Do(t.Context(), http.MethodGet, path, nil)
		if err != nil {
			t.Fatal(err)
		}
		return body
	}
}

func decodeAs[T any](t *testing.T, body []byte) (v T) {
	t.Helper()
	if err := json.Unmarshal(body, &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestAFilterSearchesTheWholeAuditLog(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	get := readerOf(t, m)
	for i := range beyondAPage {
		r := api.AuditRecord{Actor: "ci", Action: "POST /v1/nodes/{id}/restart", Target: fmt.Sprint("node gw-", i), Status: 200}
		if i < 2 {
			r.Actor = "=Zoë"
			r.Action = "POST /v1/nodes/{id}/drain"
		}
		if _, err := m.audit.Append(r); err != nil {
			t.Fatal(err)
		}
	}
	for query, want := range map[string]string{
		"":                                      "1000 true",
		"text=drained":                          "2 false",
		"filter=" + url.QueryEscape("who:=ZOË"): "2 false",
		"filter=" + url.QueryEscape(`-who:ci status:2 "drained node gw-1"`): "1 false",
		"filter=status:403": "0 false",
	} {
		list := decodeAs[api.AuditList](t, get("/v1/audit?limit=1000&"+query))
		if got := fmt.Sprint(len(list.Items), list.More); got != want {
			t.Errorf("%s: got %s as the count and more; want %s", query, got, want)
		}
	}

	text, hasMark := strings.CutPrefix(string(get("/v1/audit/csv?filter=about:node")), "\uFEFF")
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil || !hasMark || len(rows) != 1+beyondAPage {
		t.Fatalf("the CSV has %d lines, %v; want a byte order mark, a header and %d records", len(rows), err, beyondAPage)
	}
	if oldest := rows[len(rows)-1]; oldest[1] != "'=Zoë" || oldest[7] != "'=Zoë drained node gw-0." {
		t.Errorf("the oldest record is %q; want it in words, as text", oldest)
	}
}

func TestAFilterSearchesAllEvents(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	get := readerOf(t, m)
	record := func(actor string) {
		if _, err := m.events.Append(t.Context(), api.Event{Kind: events.TokenCreated, Actor: actor, Message: "a token for " + actor}); err != nil {
			t.Error(err)
		}
	}
	record("ann")
	record("anton")
	var all sync.WaitGroup
	for range beyondAPage {
		all.Go(func() { record("ci") })
	}
	all.Wait()
	for query, want := range map[string]string{
		"limit=2&kind=token.":                      "[ci ci] true",
		"limit=2&filter=actor:an":                  "[ann anton] false",
		"limit=1&filter=actor:an":                  "[anton] true",
		"limit=1&filter=kind:token+-actor:ci+-ann": "[anton] false",
	} {
		list := decodeAs[api.EventList](t, get("/v1/events?"+query))
		var actors []string
		for _, e := range list.Items {
			actors = append(actors, e.Actor)
		}
		if got := fmt.Sprint(actors, list.More); got != want {
			t.Errorf("%s: got %s as the actors and more; want %s", query, got, want)
		}
	}
}

func TestEachChangeIsDescribedInWords(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	for _, rt := range m.operatorAPI.Routes() {
		if !rt.Changes() && !rt.Audited {
			continue
		}
		if _, err := m.audit.Append(api.AuditRecord{Actor: "ann", Action: rt.Pattern, Status: 200}); err != nil {
			t.Fatal(err)
		}
	}
	for _, r := range decodeAs[api.AuditList](t, readerOf(t, m)("/v1/audit?limit=1000")).Items {
		if r.Description == "" || strings.Contains(r.Description, "asked to") || strings.Contains(r.Description, "/") {
			t.Errorf("%s is described as %q; add a row to deeds in package auditlog", r.Action, r.Description)
		}
	}
}

func TestAnAutomaticRollbackIsAudited(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	get := readerOf(t, m)
	f := newFleetOfPayments(t, m)
	var found []api.AuditRecord
	testkit.WaitFor(t, "the record of the rollback", func() error {
		// The node gives up the revision, because its workers crash.
		crash := &api.LedgerEntry{RevisionRef: api.RevisionRef{Number: 1, SHA256: f.config}, Time: time.Now(), Error: api.WorkerDied}
		if err := m.rollout.Report(t.Context(), f.node, "payments", api.Status{Attempted: crash}); err != nil {
			return err
		}
		found = decodeAs[api.AuditList](t, get("/v1/audit?filter=who:manager")).Items
		if len(found) == 0 {
			return errors.New("there is none")
		}
		return nil
	})
	const want = "The manager rolled back group payments from revision 1 to the nodes' own files, because rollout r1 failed."
	if len(found) != 1 || found[0].Description != want {
		t.Errorf("got %+v; want %q", found, want)
	}
	if refused := decodeAs[api.AuditList](t, get("/v1/audit?refused=true")).Items; len(refused) > 0 {
		t.Errorf("got the refusals %+v; want none", refused)
	}
	export := get("/v1/audit/export")
	verdict, err := audit.Verify(bytes.NewReader(export))
	if err != nil || !verdict.OK || bytes.Contains(export, []byte(`"description"`)) {
		t.Errorf("got %+v, %v; want an intact log without new fields:\n%s", verdict, err, export)
	}
}
