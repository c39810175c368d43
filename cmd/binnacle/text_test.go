package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// wicked is what a stranger may have written into any text that the manager
// passes on: a line of its own, orders for a terminal, marks that reorder.
const wicked = "wicked\nforged line\r\x1b]0;title\a\x1b[2J\u009b2J\u202e\x7f"

// fill puts wicked text everywhere into v, and other values where text cannot be.
func fill(v reflect.Value) {
	switch v.Interface().(type) {
	case time.Time:
		v.Set(reflect.ValueOf(time.Now()))
		return
	case json.RawMessage:
		b, _ := json.Marshal(wicked)
		v.Set(reflect.ValueOf(json.RawMessage(b)))
		return
	case api.RolloutState: // a rollout that does not end is followed for ever
		v.SetString(string(api.RolloutFailed))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(wicked)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Float64:
		v.SetFloat(1)
	case reflect.Uint64:
		v.SetUint(1)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i))
			}
		}
	case reflect.Interface:
		v.Set(reflect.ValueOf(wicked))
	}
}

// filled returns a T full of wicked text.
func filled[T any]() any {
	v := new(T)
	fill(reflect.ValueOf(v).Elem())
	return v
}

func list[T any]() any { return filled[api.List[T]]() }

// wickedManager answers every call with wicked text. refuses has it refuse them all,
// with as wicked a reason.
func wickedManager(t *testing.T, refuses bool) string {
	t.Helper()
	services := map[string]any{"data": []string{wicked}}
	series := map[string]any{"data": map[string]any{"resultType": "vector", "result": []any{
		map[string]any{"metric": map[string]string{"__name__": wicked, "a": wicked}, "value": []any{1, wicked}},
	}}}
	diff := filled[api.Diff]().(*api.Diff)
	diff.Lines = strings.ReplaceAll(wicked, "\n", "") // a document: its lines are its own
	edited := filled[api.Edited]().(*api.Edited)
	edited.Diff = diff
	mux := http.NewServeMux()
	for pattern, answer := range map[string]any{
		"/v1/me": filled[api.Me](), "/v1/cluster": filled[api.Cluster](), "/v1/nodes": list[api.Node](), "/v1/nodes/{id}": filled[api.Node](),
		"/v1/nodes/{id}/{action}": filled[api.RevokedNode](), "/v1/activity": filled[api.ActivityList](),
		"/v1/backends": list[api.Backend](), "/v1/backends/{id}": filled[api.Backend](), "/v1/discovery/http_sd": filled[[]api.TargetGroup](),
		"/v1/backend-names": list[api.BackendName](), "/v1/backend-names/{name}": filled[api.BackendName](),
		"/v1/events": list[api.Event](), "/v1/license": filled[api.License](), "/v1/license/simulate": filled[api.Simulation](),
		"/v1/groups": list[api.Group](), "GET /v1/groups/{g}/revisions": list[api.Revision](), "POST /v1/groups/{g}/revisions": filled[api.CreatedRevision](),
		"/v1/groups/{g}/revisions/{n}": filled[api.Revision](), "/v1/groups/{g}/diff": diff, "/v1/groups/{g}/tries": filled[api.TryResult](), "/v1/groups/{g}/{action}": filled[api.Rollout](),
		"/v1/groups/{g}/endpoints": filled[api.EndpointList](), "/v1/groups/{g}/endpoints/{rest...}": edited, "/v1/groups/{g}/config": edited,
		"/v1/rollouts": list[api.Rollout](), "/v1/rollouts/{id}": filled[api.Rollout](), "/v1/rollouts/{id}/{action}": filled[api.Rollout](),
		"GET /v1/tokens": list[api.Token](), "POST /v1/tokens": filled[api.CreatedToken](), "/v1/tokens/{id}": nil, "/v1/login-codes": filled[api.LoginCode](),
		"GET /v1/groups/default/revocations": filled[api.Revocations](), "/v1/groups/default/revocations": filled[api.CredentialChange](),
		"GET /v1/groups/default/revocations/review": filled[api.RevocationReview](), "POST /v1/groups/default/revocations/review": filled[api.CredentialChange](),
		"GET /v1/groups/default/api-keys": filled[api.APIKeys](), "POST /v1/groups/default/api-keys": filled[api.CreatedAPIKey](),
		"/v1/groups/default/api-keys/revoke": filled[api.CredentialChange](),
		"/v1/alerts":                         filled[api.Alerts](), "/v1/alerts/test": list[api.AlertReceiver](),
		"GET /v1/silences":    list[api.Silence](),
		"POST /v1/silences":   filled[api.Silence](),
		"/v1/deploys":         list[api.Deploy](),
		"/v1/deploys/history": filled[api.UseHistory](),
		"GET /v1/marks":       list[api.Mark](), "PUT /v1/marks": filled[api.Mark](), "/v1/marks/trial": filled[api.MarkTrial](),
		"GET /v1/thresholds": list[api.Threshold](), "PUT /v1/thresholds": filled[api.Threshold](), "/v1/thresholds/trial": filled[api.ThresholdTrial](),
		"/v1/objectives":     list[api.Objective](),
		"/v1/incidents/{id}": filled[api.IncidentDetail](),
		"/jaeger/api/traces": filled[traceAnswer](), "/jaeger/api/traces/{id}": filled[traceAnswer](),
		"/jaeger/api/services": services, "/jaeger/api/services/{s}/operations": services, "/prometheus/api/v1/{kind}": series,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(answer) })
	}
	mux.HandleFunc("/v1/activity/stream", func(w http.ResponseWriter, _ *http.Request) {
		b, _ := json.Marshal(filled[api.Overview]())
		_, _ = w.Write([]byte("data: " + string(b) + "\n\n"))
	})
	var h http.Handler = mux
	if refuses {
		h = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", api.ProblemType)
			w.WriteHeader(http.StatusForbidden)
			_ = json.NewEncoder(w).Encode(filled[api.Problem]())
		})
	}
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

// TestTextStaysText walks all commands that call a manager.
func TestTextStaysText(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("BINNACLE_CONTEXTS", filepath.Join(dir, "contexts.yaml"))
	file := filepath.Join(dir, "krakend.json")
	if err := os.WriteFile(file, []byte(`{"version": 3}`), 0o600); err != nil {
		t.Fatal(err)
	}
	// What stands for the arguments in a command's line of use.
	arguments := map[string]string{"FILE": file, "NUMBER": "1", "REVISION": "1", "FROM": "1", "TO": "1", "PROMQL": "up", "METHOD": "GET", "PATH": "/v1/events", "MATCHER...": "a=b", "CONDITION": "402 above 0 in 5m"}
	flags := map[string][]string{
		"binnacle top": {"-n", "1"}, "binnacle config show": {"1"}, "binnacle license simulate": {"--expire-in", "1h"},
		"binnacle config push": {"--yes", "--rollout=all"}, "binnacle rollout start": {"--yes"},
		"binnacle endpoint add": {"--backend", "http://a/b"}, "binnacle endpoint set": {"--timeout", "1s"},
		"binnacle silence add":    {"--for", "1h", "--reason", wicked},
		"binnacle silence edit":   {"--every", "sun", "--from", "02:00", "--until", "04:00", "--time-zone", "UTC"},
		"binnacle receivers add":  {"--format", "json", "--url", "http://a/b"},
		"binnacle deploys wait":   {"--since", "1h"},
		"binnacle login sso":      {"--device"},
		"binnacle support-bundle": {filepath.Join(dir, "bundle.tar.gz")},
		"binnacle revocation add": {"--expires-in", "1h", "jti"}, "binnacle revocation lift": {"jti"}, "binnacle apikey revoke": {wicked},

		"binnacle marks vital": {"/a", "--yes"}, "binnacle marks optional": {"/a", "--yes"}, "binnacle marks remove": {"/a"},
		"binnacle thresholds set": {"--yes"},
		"binnacle objectives try": {"--target", "99"}, "binnacle objectives set": {"--target", "99", "--yes"}, "binnacle objectives delete": {"service"},
	}
	// These call no manager, or write what it answers into files.
	elsewhere := []string{"binnacle demo", "binnacle context", "binnacle completion", "binnacle help", "binnacle license issue", "binnacle license keygen",
		"binnacle license inspect", "binnacle grafana", "binnacle alert rules", "binnacle backup", "binnacle audit export", "binnacle config schema",
		"binnacle config pull", "binnacle config edit", "binnacle version", "binnacle token generate"}
	managers := map[string]string{"answers": wickedManager(t, false), "refuses": wickedManager(t, true)}

	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := cmd.CommandPath()
		for _, e := range elsewhere {
			if path == e || strings.HasPrefix(path, e+" ") {
				return
			}
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
		if !cmd.Runnable() {
			return
		}
		for how, url := range managers {
			for _, output := range []string{"table", "json", "yaml"} {
				args := append(strings.Fields(path)[1:], "--manager", url, "-o", output)
				args = append(args, flags[path]...)
				for _, word := range strings.Fields(cmd.Use)[1:] {
					if word != strings.ToUpper(word) || strings.HasPrefix(word, "[") {
						break
					}
					args = append(args, cmp.Or(arguments[word], wicked))
				}
				var stdout, stderr bytes.Buffer
				ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
				code := run(ctx, args, &stdout, &stderr)
				if ctx.Err() != nil {
					t.Errorf("%q goes on for ever", args)
				}
				cancel()
				text := stdout.String() + stderr.String()
				if code == exitUsage || code == exitAway || how == "refuses" && code != exitRefused {
					t.Errorf("%q ended with %d, and did not show what the manager says:\n%q", args, code, text)
				}
				if strings.Contains(text, "\nforged") || strings.ContainsFunc(text, func(r rune) bool {
					return r != '\n' && (unicode.IsControl(r) || unicode.Is(unicode.Cf, r))
				}) {
					t.Errorf("%q passes on what is no text:\n%q", args, text)
				}
			}
		}
	}
	walk(newRoot())
	if binnacle.Line(wicked) == wicked {
		t.Error("the text of this test is not wicked")
	}
}
