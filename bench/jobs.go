package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/chromedp/chromedp"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi"
	"github.com/binnacle-project/binnacle/internal/testing/peak"
	"github.com/binnacle-project/binnacle/web"
)

// This file lists what the verb interfaces times: the reading routes of the OpenAPI description, the views of the
// page, and the commands that work on files.

// A job uses one interface. run returns the cost beside the manager's, which only a command has.
type job struct {
	name string
	run  func() cost
}

// leftOut has the beginnings of the paths that are not timed: profiles, calls to other servers, and what needs a node.
var leftOut = []string{"/debug/", "/grafana/", "/login/", "/v1/groups/{group}/previews/", "/v1/groups/{group}/quotas", "/v1/nodes/{id}/logs"}

// movedViews only lead to other views.
var movedViews = []string{"/endpoints", "/endpoint", "/consumers", "/consumer", "/backends", "/backends/{id}", "/matrix", "/alerts"}

// examples has what is asked of a path, if that is not the path alone.
var examples = map[string][]string{
	"/api/traces":                {"?service=krakend"},
	"/jaeger/api/{path}":         {"services", "traces?service=krakend"},
	"/prometheus/api/v1/{path}":  {"labels", "query?query=sum(rate(http_server_duration_count[5m]))"},
	"/v1/activity":               {"", "?by=endpoint"},
	"/v1/availability":           {"?since=30d&days=true", "?since=300d"},
	"/v1/deploys/history":        {"?service=krakend"},
	"/v1/deploys/presence":       {"?service=krakend&since=1h"},
	"/v1/groups/{group}/changes": {"?method=GET&route=/v1/things-0/{id}"},
	"/v1/groups/{group}/diff":    {"?from=1&to=2"},
	"/v1/groups/{group}/sources": {"?revision=1"},
	"/v1/deploys":                {"?backends=true"},
	"/v1/license/simulate":       {"?expire_in=0s"},
	"/v1/incidents":              {"", "?since=30d", "?since=300d"},
	"/v1/marks/trial":            {"?service=krakend&level=optional&route=/v1/things-1/:id"},
	"/v1/objectives/budget":      {"?service=krakend"},
	"/v1/objectives/period":      {"?since=30d"},
	"/v1/objectives/trial":       {"?service=krakend&target=99.5"},
	"/v1/silences/preview":       {"?match=service%3Dkrakend"},
	"/v1/traffic":                {"", "?by=endpoint&since=24h", "?by=endpoint&since=30d", "?by=service&since=30d&step=1d", "?by=endpoint&since=300d"},
	"/v1/traffic/differences":    {"?status=5xx&since=24h"},
	"/v1/traffic/peaks":          {"?since=24h", "?since=30d"},

	"/traffic":              {"", "?w=24h", "?w=30d"},
	"/objective":            {"?name=service&service=krakend"},
	"/config/{id}/diff":     {"?from=1&to=2"},
	"/config/{id}/endpoint": {"?method=GET&path=/v1/things-0/{id}"},
}

// jobs returns all jobs for a manager. The caller must call stop, unless there is an error.
func (t team) jobs(ctx context.Context, o options, s *server) (all []job, stop func(), _ error) {
	admin, _, err := s.admin()
	if err != nil {
		return nil, nil, err
	}
	routes, err := readingRoutes()
	if err != nil {
		return nil, nil, err
	}
	commands, err := t.commands(ctx, o, s)
	if err != nil {
		return nil, nil, err
	}
	b, stop, err := s.newBrowser(ctx)
	if err != nil {
		return nil, nil, err
	}
	add := func(kind, pattern string, run func(address string) error) {
		path, err := t.fill(ctx, admin, pattern)
		asked := examples[pattern]
		if asked == nil {
			asked = []string{""}
		}
		for _, rest := range asked {
			name := kind + " " + strings.TrimSuffix(strings.TrimSuffix(pattern, "{$}"), "{path}") + rest
			all = append(all, job{name, func() cost {
				if err != nil {
					return cost{err: err}
				}
				return cost{err: run(path + rest)}
			}})
		}
	}
	for _, route := range routes {
		add("GET", route, func(address string) error {
			_, _, err := admin.Do(ctx, http.MethodGet, address, nil)
			return err
		})
	}
	for _, view := range web.Pages() {
		if !slices.Contains(movedViews, view) {
			add("view", view, b.visit)
		}
	}
	return append(all, commands...), stop, b.leave()
}

// readingRoutes returns the paths that take GET, apart from streams and those that are left out.
func readingRoutes() ([]string, error) {
	var description struct {
		Paths map[string]struct {
			Get *struct {
				Responses map[string]struct{ Content map[string]any }
			}
		}
	}
	if err := json.Unmarshal(openapi.JSON, &description); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(description.Paths)), func(path string) bool {
		get := description.Paths[path].Get
		isLeftOut := slices.ContainsFunc(leftOut, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
		return get == nil || isLeftOut || get.Responses["200"].Content["text/event-stream"] != nil
	}), nil
}

// fill returns a path with values for its wildcards. An id is that of the first item in the list above it.
func (t team) fill(ctx context.Context, admin *api.Client, pattern string) (string, error) {
	path := strings.NewReplacer(
		"{$}", "", "{group}", "default", "/config/{id}", "/config/default", "{n}", "1", "{method}/{path}", "GET/v1/things-0/{id}",
		"{sha256}", fmt.Sprintf("%x", sha256.Sum256(t.configuration("2s"))), "{path}", "",
	).Replace(pattern)
	list, rest, hasID := strings.Cut(path, "/{id}")
	if !hasID || strings.Contains(pattern, "{method}") {
		return path, nil
	}
	lists := map[string]string{"/incidents": "/v1/incidents?since=30d", "/deploys": "/v1/deploys?backends=true", "/traces": "/v1/requests"}
	list = strings.TrimPrefix(list, "/v1")
	body, _, err := admin.Do(ctx, http.MethodGet, cmp.Or(lists[list], "/v1"+list), nil)
	if err != nil {
		return "", err
	}
	var answer struct {
		Items []struct {
			ID      any
			TraceID any `json:"trace_id"`
		}
	}
	if err := json.Unmarshal(body, &answer); err != nil || len(answer.Items) == 0 {
		return "", cmp.Or(err, errors.New("the list above it is empty"))
	}
	id := fmt.Sprint(cmp.Or(answer.Items[0].TraceID, answer.Items[0].ID))
	return strings.TrimSuffix(path, "{id}"+rest) + url.PathEscape(id) + rest, nil
}

// visit opens a view until it has been drawn, and leaves it.
func (b browser) visit(path string) error {
	const (
		isDrawn = `!!document.querySelector('main') && !document.querySelector('main .waiting, main [aria-busy="true"]')`
		// A view can ask for more after it has been drawn, so it must stay so for some looks.
		looks, lookEvery = 4, 100 * time.Millisecond
	)
	ctx, cancel := context.WithTimeout(b.tab, loadTimeout)
	defer cancel()
	err := chromedp.Do(ctx, chromedp.Navigate(b.base+path))
	for seen := 0; err == nil && seen < looks; seen++ {
		time.Sleep(lookEvery)
		var drawn bool
		if drawn, err = chromedp.Run(ctx, chromedp.Evaluate[bool](isDrawn)); !drawn {
			seen = -1
		}
	}
	return cmp.Or(err, b.leave())
}

func (b browser) leave() error { return chromedp.Do(b.tab, chromedp.Navigate("about:blank")) }

// configuration returns a file with all endpoints of the team, which have the given timeout.
func (t team) configuration(timeout string) []byte {
	const format = `{"endpoint": "/v1/things-%d/{id}", "timeout": %q, "backend": [{"host": ["http://service-%d.internal"], "url_pattern": "/things-%[1]d/{id}"}]}`

	var endpoints []string
	for e := range t.endpoints {
		endpoints = append(endpoints, fmt.Sprintf(format, e, timeout, e%backends))
	}
	return fmt.Appendf(nil, `{"version": 3, "endpoints": [%s]}`, strings.Join(endpoints, ",\n"))
}

// commands writes the team's files, and returns the jobs that read them.
func (t team) commands(ctx context.Context, o options, s *server) (all []job, _ error) {
	const template = `{"version": 3, "endpoints": [{{ range $i, $e := .all.endpoints }}{{ if $i }},{{ end }}{{ marshal $e }}{{ end }}]}`

	next := t.configuration("4s")
	var document any
	if err := json.Unmarshal(next, &document); err != nil {
		return nil, err
	}
	asYAML, err := yaml.Marshal(document)
	err = errors.Join(err, os.Mkdir(filepath.Join(s.dir, "settings"), 0o700))
	for name, text := range map[string][]byte{
		"old.json": t.configuration("3s"), "new.json": next, "new.yaml": asYAML, "new.tmpl": []byte(template), "settings/all.json": next,
		"renamed.json": []byte(strings.ReplaceAll(string(next), "/v1/", "/v2/")),
		"patch.json":   []byte(`[{"op": "add", "path": "/timeout", "value": "5s"}]`),
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(s.dir, name), text, 0o600))
	}
	bin, absErr := filepath.Abs(cmp.Or(s.bin, o.bin))
	for _, line := range []string{
		"binnacle-gateway check -c new.json", "binnacle-gateway check -c new.yaml", "binnacle-gateway check -c new.tmpl",
		"binnacle-gateway audit -c new.json", "binnacle-gateway try -c new.json GET /none",
		"binnacle config push new.json --dry-run", "binnacle config diff new.json", "binnacle config patch patch.json --dry-run",
		"binnacle deploys check new.json --old old.json --service krakend", "binnacle deploys check renamed.json --old old.json --service krakend",
	} {
		all = append(all, job{line, func() cost { return s.runCommand(ctx, bin, line) }})
	}
	return all, errors.Join(err, absErr)
}

// runCommand runs a command in the manager's directory. A verdict is no error, but wrong usage is.
func (s *server) runCommand(ctx context.Context, bin, line string) cost {
	const exitUsage = 2

	args := strings.Fields(line)
	cmd := exec.CommandContext(ctx, filepath.Join(bin, args[0]), args[1:]...)
	cmd.Dir = s.dir
	cmd.Env = []string{"HOME=" + s.dir, "BINNACLE_MANAGER=" + strings.TrimSuffix(s.api, "/prometheus"), "BINNACLE_TOKEN_FILE=data/tokens/admin.token"}
	if strings.HasSuffix(line, ".tmpl") {
		cmd.Env = append(cmd.Env, "FC_ENABLE=1", "FC_SETTINGS=settings")
	}
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	most, err := peak.Run(cmd)
	state := cmd.ProcessState
	if state == nil || state.ExitCode() == exitUsage {
		return cost{err: fmt.Errorf("%w: %s", err, out.String())}
	}
	return cost{cpu: state.UserTime() + state.SystemTime(), memory: float64(most)}
}
