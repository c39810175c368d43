package main

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// commandLine runs a command, and returns its exit code and its output with single spaces.
func commandLine(t *testing.T, manager, line string) (int, string) {
	t.Setenv("BINNACLE_CONTEXTS", filepath.Join(t.TempDir(), "contexts.yaml"))
	var out bytes.Buffer
	code := run(t.Context(), append(strings.Fields(line), "--manager", manager), &out, &out)
	return code, strings.Join(strings.Fields(out.String()), " ")
}

func TestTraffic(t *testing.T) {
	noon := time.Date(2026, 3, 10, 12, 0, 0, 0, time.UTC)
	row := func(route string, requests, failures uint64, reason, kind string) api.TrafficRow {
		return api.TrafficRow{Group: "g", Method: "GET", Route: route, Requests: requests, Failures: failures,
			Reasons: []api.ReasonCount{{Reason: api.Reason{Reason: reason, Kind: kind, Text: "x"}, Count: failures}}}
	}
	manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		list := api.TrafficList{By: api.ActivityBy(q.Get("by")), Notices: []api.QueryNotice{}}
		list.Since, _ = time.Parse(time.RFC3339, q.Get("since"))
		list.Until, _ = time.Parse(time.RFC3339, q.Get("until"))
		switch back := noon.Sub(list.Since); {
		case q.Get("consumer") == "acme" && q.Get("status") == "401" && q.Get("revision") == "2" && q.Get("reason") == "role" && q.Get("route") == "GET /a":
			list.Rows = []api.TrafficRow{row("/a", 3, 3, "role", "rejected")}
		case q.Get("route") == "/orders":
			list.Rows = []api.TrafficRow{row("/orders", 20, 9, "backend_status", "failed")}
			list.Rows[0].Reasons[0].PassedOn = 7
		case q.Get("route") == "/stopped":
			list.Rows = []api.TrafficRow{row("/stopped", 30, 0, "role", "rejected")}
			list.Rows[0].Certainty = api.AtLeast
			list.Rows[0].Latency = &api.Latency{P50: 0.005, P50Range: api.DurationRange{Max: 0.01}}
		case q.Has("reason"), q.Get("revision") == "0":
		case back == 0:
			list.Rows = []api.TrafficRow{row("/a", 100, 10, "role", "rejected"), row("/b", 20, 5, "breaker_open", "failed")}
		case back == 30*time.Minute:
			list.Rows = []api.TrafficRow{row("/a", 99, 10, "role", "rejected"), row("/gone", 50, 1, "dns", "failed")}
		case back == 2*time.Hour:
			list.Partial = true
			list.Rows = []api.TrafficRow{row("/a", 26, 0, "role", "rejected")}
		case back == 7*24*time.Hour: // only hours are kept
			if list.Until = list.Until.Truncate(time.Hour); list.Until.After(list.Since) {
				list.Rows = []api.TrafficRow{row("/a", 200, 8, "role", "rejected")}
			}
		}
		_ = json.NewEncoder(w).Encode(list)
	}))
	defer manager.Close()
	f := func(args string, wantCode int, want string) {
		t.Helper()
		code, got := commandLine(t, manager.URL, "traffic --since 2026-03-10T12:00:00Z --until 2026-03-10T12:30:00Z "+args)
		if code != wantCode || !strings.Contains(got, want) {
			t.Errorf("traffic %s: got %d, %q; want %d, %q", args, code, got, wantCode, want)
		}
	}
	f("", 0, "GROUP METHOD ENDPOINT REQUESTS RATE FAILURES ERRORS P50 P99 REASONS g GET /a 100 0/s 10.00 %")
	f("nodes,backends", 0, "NODE BACKEND REQUESTS RATE FAILURES")
	f("--by endpoints", 0, "SERVED CLIENT_ERRORS REJECTED FAILED P50 P99 REASONS g GET /a 100 90 0 10 0 – – 10 x g GET /b 20 15 0 0 5")
	f("--by endpoint --route /orders", 0, "/orders 20 11 7 0 2 – – 7 client error from the backend, 2 x")
	f("--route /orders --export csv", 0, ",20,11,9,0,0,")
	f("--by revision,statuses --by endpoint", 0, "GROUP REVISION STATUS METHOD ENDPOINT REQUESTS")
	f("reason", 0, "REASON REQUESTS SERVED")
	f("--revision 0", 0, "No requests")
	f("--sort failed", 0, "REASONS g GET /b")
	f("--by endpoint --backend b:80", 0, "/b 25 20 0 0 5")
	f("--consumer acme --status 401 --revision 2 --reason role --endpoint /a", 0, "/a 3 0 0 3 0")
	f("--compare before", 0, "REASONS g GET /gone 0 (-50) 0 (-49) 0 0 0 (-1) – – – g GET /b 20 (+20) 15 (+15) 0 0 5 (+5) – – 5 x g GET /a 100 (+1)")
	f("--compare last-week", 0, "/a 100 90 (-6) 0 10 (+6) 0")
	f("--compare 2h", 0, "/a 100 (was ≥26)")
	f("--compare 2h", 0, "The earlier range is only partly stored")
	f("--by endpoint --route /stopped", 0, "/stopped ≥30 ≥30 ≥0")
	f("--route /stopped --export csv", 0, ",at_least,,0.010000,,,,")
	f("--compare 1w", 0, "scales its counts")
	f("--compare yesterday", 0, "No requests are stored")
	f("--compare before -o json", 0, `"before": { "by": "endpoint", "since": "2026-03-10T11:30:00Z"`)
	for _, args := range []string{"--by color", "--compare 0s", "--compare soon", "--sort name", "--reason typo", "node --by status", "--status 5x", "--not-revision x", "--step soon", "--export xml", "--step 1h --compare before", "--month 2026-03", "--time-zone Berlin", "--endpoint a", "--endpoint /a --route /b"} {
		f(args, exitUsage, "binnacle: ")
	}
}

func TestTrafficSaysWhatItLacks(t *testing.T) {
	noon := time.Date(2026, 3, 10, 12, 0, 0, 0, time.Local)
	f := func(list api.TrafficList, wantWarning, wantNote bool) {
		t.Helper()
		manager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(list)
		}))
		defer manager.Close()
		code, got := commandLine(t, manager.URL, "traffic")
		hasWarning := strings.Contains(got, "warning: the counts from 2026-03-10 12:00:00 on are incomplete")
		hasNote := strings.Contains(got, "note: the next exports of some gateways will add to the counts from 2026-03-10 12:00:00 on")
		if code != 0 || hasWarning != wantWarning || hasNote != wantNote {
			t.Errorf("got %d, %q; want 0, a warning: %t, a note: %t", code, got, wantWarning, wantNote)
		}
	}
	f(api.TrafficList{}, false, false)
	f(api.TrafficList{IncompleteSince: noon}, true, false)
	f(api.TrafficList{ReportedUntil: noon}, false, true)
}
