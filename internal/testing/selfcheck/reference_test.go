package selfcheck

import (
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var update = flag.Bool("update", false, "rewrite the files of docs/reference")

// golden keeps a file of docs/reference equal to what the code says.
func golden(t *testing.T, name, got string) {
	t.Helper()
	testkit.Golden(t, filepath.Join("docs", "reference", name), got, *update)
}

// TestEventReference writes docs/reference/events.md from the constants of
// package events and their comments.
func TestEventReference(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "internal/logs/events/kinds.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	b.WriteString("# Events\n\nMade from `internal/logs/events/kinds.go` by `make reference`; do not edit.\n\n" +
		"Events are listed by `binnacle events` and `GET /v1/events`, and counted in `binnacle_events_total{kind,group}`, so that alerts and\n" +
		"the annotations of the dashboards can select them. A kind keeps its name once it is released.\n\n| kind | what happened |\n|---|---|\n")
	n := 0
	for _, d := range f.Decls {
		g, ok := d.(*ast.GenDecl)
		if !ok || g.Tok != token.CONST {
			continue
		}
		for _, s := range g.Specs {
			v := s.(*ast.ValueSpec)
			kind, err := strconv.Unquote(v.Values[0].(*ast.BasicLit).Value)
			if err != nil {
				t.Fatal(err)
			}
			_, text, ok := strings.Cut(strings.ReplaceAll(strings.TrimSpace(v.Doc.Text()), "\n", " "), ": ")
			if !ok {
				t.Errorf("events.%s lacks a comment of the form \"Name: what happened.\"", v.Names[0])
			}
			fmt.Fprintf(&b, "| `%s` | %s |\n", kind, strings.TrimSuffix(text, "."))
			n++
		}
	}
	if n < 30 {
		t.Errorf("internal/logs/events/kinds.go has %d kinds; the reference misses some", n)
	}
	golden(t, "events.md", b.String())
}

// metricName is a metric of our own at the beginning of a string literal,
// alone or with labels behind it.
var metricName = regexp.MustCompile(`^(binnacle_[a-z0-9_]+)(\{([^}]*)\}?.*)?$`)

// notMetrics look like metrics and are none.
var notMetrics = map[string]bool{"binnacle_session": true, "binnacle_reason": true, "binnacle_gateway_": true}

// metricsInCode finds the names of metrics in the string literals of all
// packages, with their labels and the folders that name them.
func metricsInCode(t *testing.T) (labels map[string]string, folders map[string][]string) {
	labels, folders = map[string]string{}, map[string][]string{}
	label := regexp.MustCompile(`([a-z_]+)=`)
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if name := d.Name(); name == "node_modules" || name == "testdata" || path == "grafana" || path == "e2e" || path == "web" || path == "cmd" || path == "bench" || strings.HasPrefix(name, ".") && path != "." {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		ast.Inspect(f, func(n ast.Node) bool {
			lit, ok := n.(*ast.BasicLit)
			if !ok || lit.Kind != token.STRING {
				return true
			}
			s, err := strconv.Unquote(lit.Value)
			if err != nil {
				return true
			}
			m := metricName.FindStringSubmatch(s)
			if m == nil || notMetrics[m[1]] {
				return true
			}
			var names []string
			for _, l := range label.FindAllStringSubmatch(m[3], -1) {
				names = append(names, l[1])
			}
			if have := labels[m[1]]; have == "" {
				labels[m[1]] = strings.Join(names, ", ")
			}
			folders[m[1]] = append(folders[m[1]], filepath.Dir(path))
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return labels, folders
}

type metricDescription struct{ folder, text string }

// metricDescriptions reads the file metrics.txt of each folder that names a metric. It has a
// line "NAME description" for each metric that the package counts.
func metricDescriptions(t *testing.T, folders map[string][]string) map[string]metricDescription {
	all := map[string]metricDescription{}
	for _, folder := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(folders))...)))) {
		file := filepath.Join(folder, "metrics.txt")
		lines, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(lines)) {
			name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			if !slices.Contains(folders[name], folder) {
				t.Errorf("%s describes %q, which that package does not count", file, name)
			} else if other, ok := all[name]; ok {
				t.Errorf("%s describes %s, and so does %s", file, name, other.folder)
			}
			all[name] = metricDescription{folder, text}
		}
	}
	return all
}

// TestMetricReference writes docs/reference/metrics.md and the manager's HELP texts from the
// names in the code and their descriptions.
func TestMetricReference(t *testing.T) {
	labels, folders := metricsInCode(t)
	descriptions := metricDescriptions(t, folders)
	var b strings.Builder
	b.WriteString(`# Metrics

Made from the code and each package's ` + "`metrics.txt`" + ` by ` + "`make reference`" + `; do not edit.

Those of the manager are served at ` + "`/metrics`" + ` and copied into its own store every 15 s as ` + "`job=\"binnacle-manager\"`" + `. Those of the agent
(` + "`binnacle_agent_…`" + `, ` + "`binnacle_gossip_…`" + `) and of the gateway come with the node's telemetry as ` + "`job=\"binnacle-agent\"`" + ` and ` + "`job=\"binnacle-gateway\"`" + `, with the
node's id as ` + "`instance`" + `. Beside them stand the usual ` + "`go_…`" + ` and ` + "`process_…`" + ` metrics of each process.
The [built-in rules](alerts.md) cover those that say "Alert". [Histograms](monitoring.md#histograms) come in two forms.
The values of labels are explained with the [reasons](reasons.md) and the [kinds of events](events.md).

## Traffic

Roll-ups that the manager computes from all that nodes send; cumulative native histograms of seconds, and counters. Each can have the label [late](telemetry.md#late-telemetry). Count with ` + "`histogram_count(rate(…))`" + `, take
quantiles with ` + "`histogram_quantile(0.99, sum(rate(…)))`" + `. ` + "`outcome`" + ` is ok, client_error, error or limited.

| series | labels |
|---|---|
| ` + "`group:http_server_request_duration_seconds`" + ` | group, revision, outcome |
| ` + "`node:http_server_request_duration_seconds`" + ` | group, revision, outcome, instance |
| ` + "`endpoint:http_server_request_duration_seconds`" + ` | group, revision, outcome, http_route, http_request_method |
| ` + "`node_even:http_server_request_duration_seconds`" + ` | group, outcome, instance; for charts |
| ` + "`endpoint_even:http_server_request_duration_seconds`" + ` | group, revision, outcome, http_route, http_request_method; for charts |
| ` + "`backend:http_client_request_duration_seconds`" + ` | group, revision, outcome, server_address, server_port |
| ` + "`node_backend:http_client_request_duration_seconds`" + ` | group, revision, outcome, server_address, server_port, instance |
| ` + "`node_backend_even:http_client_request_duration_seconds`" + ` | group, outcome, server_address, server_port, instance; for charts |
| ` + "`endpoint:irregular_responses_total`" + ` | group, revision, http_route, http_request_method, http_response_status_code, binnacle_reason, derived, empty; failures have a reason, redirects and empty responses have none |
| ` + "`node:irregular_responses_total`" + ` | group, revision, instance, http_response_status_code, binnacle_reason, derived, empty |
| ` + "`node_endpoint:failed_requests_total`" + ` | group, instance, http_route, http_request_method, http_response_status_code, binnacle_reason, derived; server_address and server_port of the backend to blame |
| ` + "`node_backend:failed_calls_total`" + ` | group, instance, server_address, server_port, binnacle_reason, derived |
| ` + "`node_backend:error_statuses_total`" + ` | group, instance, server_address, server_port, http_response_status_code from 400 on, or 0 without a response |
| ` + "`http_server_request_duration_seconds`, `http_client_request_duration_seconds`" + ` | as nodes send them: job, instance, group, process, http_route, http_request_method, http_response_status_code, error_type, server_address, server_port; with exemplars |
| ` + "`binnacle_gateway_backend_wait_seconds_total`" + ` | job, instance, group, process, http_route, http_request_method; the time in which a request waited for any backend, only for endpoints with several |

## Our own

| metric | labels | counted in | meaning |
|---|---|---|---|
`)
	var help strings.Builder
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		d := descriptions[name]
		if d.text == "" {
			t.Errorf("%s is not described: add the line %q to %s/metrics.txt, then run make reference", name, name+" What it counts.", folders[name][0])
		}
		fmt.Fprintf(&b, "| `%s` | %s | `%s` | %s |\n", name, labels[name], d.folder, d.text)
		if !strings.HasPrefix(d.folder, "gateway/engine") && d.folder != "internal/counts/reason" { // those come with their own
			fmt.Fprintln(&help, name, strings.ReplaceAll(d.text, "`", ""))
		}
	}
	golden(t, "metrics.md", b.String())
	testkit.Golden(t, "manager/internal/self/exposition/own.txt", help.String(), *update)
}

// TestLossesAreListed holds the table of docs/reference/monitoring.md of what can happen to
// telemetry against the metrics that there are: it names none that is gone, and
// none that tells of a loss, a refusal, a wait or a queue is missing.
func TestLossesAreListed(t *testing.T) {
	text, err := os.ReadFile("docs/reference/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, found := strings.Cut(string(text), "## Where telemetry can be lost")
	section, _, _ = strings.Cut(section, "\n## ")
	if !found {
		t.Fatal("docs/reference/monitoring.md has no section on where telemetry can be lost")
	}
	metrics, _ := metricsInCode(t)
	listed := map[string]bool{}
	for _, name := range regexp.MustCompile("binnacle_[a-z_]+").FindAllString(section, -1) {
		listed[name] = true
		if _, ok := metrics[name]; !ok {
			t.Errorf("docs/reference/monitoring.md names %s, which is no metric", name)
		}
	}
	about := regexp.MustCompile(`^binnacle_(otlp|metrics|traces|activity|forward|events|own|agent_relay|agent_spool)_`)
	tells := regexp.MustCompile(`refused|reject|dropped|lost|fail|error|damaged|quarantined|corrupt|truncated|invalid|late|gap|ignored|busy|wait|queue|retries|read_only|undecided|early`)
	for name := range metrics {
		if about.MatchString(name) && tells.MatchString(name) && !listed[name] {
			t.Errorf("docs/reference/monitoring.md does not say where %s belongs", name)
		}
	}
}
