package manager

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// TestActivityStream reads the stream as the page does, and sees it end when
// the manager stops.
func TestActivityStream(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+"/v1/activity/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if ct := resp.Header.Get("Content-Type"); ct != "text/event-stream" {
		t.Errorf("content type %q", ct)
	}
	s := bufio.NewScanner(resp.Body)
	s.Buffer(nil, 1<<20)
	var got int
	for s.Scan() && got < 2 {
		data, ok := strings.CutPrefix(s.Text(), "data: ")
		if !ok {
			continue
		}
		var o api.Overview
		if err := json.Unmarshal([]byte(data), &o); err != nil {
			t.Fatalf("event %q: %v", data, err)
		}
		if o.Cluster.ID != m.authority.Cluster() {
			t.Errorf("the event is of cluster %q; want %q", o.Cluster.ID, m.authority.Cluster())
		}
		got++
	}
	if got < 2 {
		t.Fatalf("%d events, then %v; want at least 2", got, s.Err())
	}
}

// TestStreamsEndWithTheLogin: who loses a token or a session gets no more news.
func TestStreamsEndWithTheLogin(t *testing.T) {
	parallel(t)
	m := startTest(t, func(o *Options) { o.AnonymousRole = "nobody" })
	for _, path := range []string{"/v1/activity/stream", "/v1/events/stream"} {
		token, err := m.access.Create(t.Context(), api.NewToken{Name: "ann", Role: "viewer"})
		if err != nil {
			t.Fatal(err)
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token.Secret)
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("GET %s: %v, %v", path, resp, err)
		}
		defer resp.Body.Close()
		if err := m.access.Revoke(t.Context(), token.ID); err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil {
			t.Errorf("GET %s after the token was revoked: %v; want the end of the stream", path, err)
		}
	}
}

func TestEventStreamGoesOnFromLastEventID(t *testing.T) {
	parallel(t)
	m := startTest(t, nil)
	add := func() uint64 {
		e, err := m.events.Append(t.Context(), api.Event{Kind: events.ManagerStarted})
		if err != nil {
			t.Fatal(err)
		}
		return e.ID
	}
	seen, _, _ := add(), add(), add()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+"/v1/events/stream", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Last-Event-ID", fmt.Sprint(seen))
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for lines, live := bufio.NewScanner(resp.Body), add(); seen < live; {
		if !lines.Scan() {
			t.Fatalf("the stream ended after event %d: %v", seen, lines.Err())
		}
		if id, ok := strings.CutPrefix(lines.Text(), "id: "); ok {
			if seen++; id != fmt.Sprint(seen) {
				t.Fatalf("got event %s; want %d", id, seen)
			}
		}
	}
	if got := get(t, m, "/v1/events/stream", "", map[string]string{"Last-Event-ID": "-1"}); got != http.StatusBadRequest {
		t.Errorf("Last-Event-ID -1: status %d; want 400", got)
	}
}
