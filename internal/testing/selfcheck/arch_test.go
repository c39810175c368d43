package selfcheck

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const module = "github.com/binnacle-project/binnacle"

// layers lists the folders from the top down. A package may import only what
// stands in a lower layer, or what allowed grants it. The reason is in
// docs/architecture.md: features meet in manager and gateway through
// interfaces that the consumer declares, so that each can be read, tested and
// replaced alone.
var layers = [][]string{
	{"cmd", "e2e", "bench"},
	{"internal/testing/fleet"},
	{"manager", "gateway", "cmd/internal/demo"},
	{
		"otlp", "membership", "licensing", "rollout", "grafana", "web", "internal/alerting", "internal/logs/audit", "internal/schema/mistakes",
		"internal/telemetry/metrics", "internal/telemetry/traces", "internal/telemetry/activity", "internal/telemetry/remote",
	},
	{
		"internal/logs/events", "internal/logs/eventsink", "internal/schema/effective", "internal/storage/backupfile",
		"internal/telemetry/internal/traffic", "internal/wait/deploywait",
	},
	{
		"internal/auth/credentials", "internal/counts/krakend", "internal/counts/meaning", "internal/counts/services",
		"internal/counts/sparse", "internal/counts/topclients", "internal/logs/nodelog", "internal/report/findings",
		"internal/report/postmortem", "internal/report/results", "internal/report/sheet", "internal/schema/krakendfile",
		"internal/schema/openapi", "internal/storage/mirror", "internal/telemetry/masking",
	},
	{"internal/report/brief"},
	{"api", "internal/storage/state", "otlp/wire"},
	{"internal"}, // shared helpers; one that needs more than the root is listed in a higher layer
	{""},         // the root package
}

// managerLayers does the same for the folders within manager. A folder that ends with a slash stands only for the
// packages below it.
var managerLayers = [][]string{
	{"manager"},
	{"manager/internal/oncall"}, // assembles the packages below it
	{"manager/operatorapi", "manager/nodeapi"},
	{"manager/internal/fleet", "manager/internal/configs", "manager/internal/keys", "manager/internal/operators", "manager/internal/self"},
	{"manager/internal/oncall/"},
	{"manager/internal/observe", "manager/health"},
	{"manager/replication"},
	{"manager/internal/clients", "manager/internal/objects"},
	{"manager/internal/feature", "manager/internal/peers", "manager/backup", "manager/pagetls", "manager/revocations", "manager/sso"},
	{"manager/peering"},
	{"manager/access", "manager/httpkit", "manager/internal/self/exposition"},
}

// allowed are the imports within a layer that are wanted.
var allowed = map[[2]string]string{
	{"internal/counts/krakend", "internal/counts/meaning"}:        "the translation of spans keeps each sender's memories apart",
	{"internal/telemetry/activity", "internal/telemetry/metrics"}: "activity follows the store of traffic, which the metrics store owns",
	{"internal/telemetry/remote", "internal/telemetry/metrics"}:   "a remote engine extends the metrics store",
	{"internal/telemetry/remote", "internal/telemetry/traces"}:    "a remote engine extends the trace store",
	{"internal/telemetry/remote", "internal/telemetry/activity"}:  "roll-ups go to the remote engine too",
	{"internal/auth/credentials", "internal/schema/krakendfile"}:  "an API key of a revision can be a reference",
	{"internal/alerting", "grafana"}:                              "the rules for Grafana ask its provisioned data source",
}

// folderOf returns the longest folder of some layers that has a package, and the index of its layer. That is -1 if
// there is none.
func folderOf(pkg string, layers [][]string) (folder string, layer int) {
	rel := strings.TrimPrefix(strings.TrimPrefix(pkg, module), "/")
	layer = -1
	for i, folders := range layers {
		for _, f := range folders {
			isBelow := f != "" && strings.HasPrefix(rel, strings.TrimSuffix(f, "/")+"/")
			if (rel == f || isBelow) && len(f) >= len(folder) {
				folder, layer = f, i
			}
		}
	}
	return folder, layer
}

// listedPackage is a package of the module as `go list` describes it.
type listedPackage struct {
	ImportPath, Name       string
	GoFiles, Imports, Deps []string
}

var listPackages = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-json=ImportPath,Name,GoFiles,Imports,Deps", "./...").Output()
})

// modulePackages returns the packages of the module by import path.
func modulePackages(t *testing.T) map[string]listedPackage {
	t.Helper()
	testkit.DependOn(t, ".")
	out, err := listPackages()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages := map[string]listedPackage{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		if err := d.Decode(&p); err != nil {
			t.Fatalf("go list: %v", err)
		}
		packages[p.ImportPath] = p
	}
	return packages
}

func TestImportsRunOneWay(t *testing.T) {
	for pkg, p := range modulePackages(t) {
		if _, layer := folderOf(pkg, layers); layer < 0 {
			t.Errorf("%s is in no layer: name its folder in internal/testing/selfcheck/arch_test.go and docs/architecture.md", pkg)
		}
		// The folders that only describe a subject import nothing.
		if folder, _ := folderOf(pkg, managerLayers); folder == "manager" && pkg != module+"/manager" && len(p.Imports) > 0 {
			t.Errorf("%s is in no layer of the manager: name its folder in managerLayers and docs/architecture.md", pkg)
		}
		for _, imp := range p.Imports {
			if importsUpwards(pkg, imp, layers) || importsUpwards(pkg, imp, managerLayers) {
				t.Errorf("%s imports %s, which is in no lower layer: let the consumer declare an interface instead", pkg, imp)
			}
		}
	}
}

// importsUpwards reports whether an import breaks the order of some layers. It allows those that they do not cover.
func importsUpwards(pkg, imp string, layers [][]string) bool {
	if imp != module && !strings.HasPrefix(imp, module+"/") {
		return false
	}
	from, fromLayer := folderOf(pkg, layers)
	to, toLayer := folderOf(imp, layers)
	isCovered := fromLayer >= 0 && toLayer >= 0
	return isCovered && to != from && toLayer <= fromLayer && allowed[[2]string{from, to}] == ""
}

func TestTheLayersOfTheManager(t *testing.T) {
	f := func(pkg, imp string, isRefused bool) {
		t.Helper()
		const internal = module + "/manager/internal/"
		if got := importsUpwards(internal+pkg, internal+imp, managerLayers); got != isRefused {
			t.Errorf("%s imports %s: got refused=%t; want %t", pkg, imp, got, isRefused)
		}
	}
	f("observe/pipeline", "oncall/incident", true)
	f("observe/requests", "oncall/incident/harm", true)
	f("oncall/silences", "oncall", true)
	f("oncall/silences", "fleet/overview", true)
	f("oncall/incident", "observe/senders", false)
	f("oncall", "oncall/silences", false)
}

// promisedPackages are those that the manual offers to other programs.
var promisedPackages = []string{".", "api"}

// importableParts are parts of the programs that other modules could import. Nothing is promised of them.
var importableParts = []string{
	"api/configschema", "grafana", "licensing", "web",
	"gateway", "gateway/adopt", "gateway/advice", "gateway/agent", "gateway/agent/process", "gateway/agent/program",
	"gateway/agent/relay", "gateway/control", "gateway/engine", "gateway/engine/broker", "gateway/engine/condition",
	"gateway/engine/configfile", "gateway/engine/direct", "gateway/engine/lambda", "gateway/engine/modifier",
	"gateway/engine/pubsub", "gateway/engine/rawjson", "gateway/engine/script", "gateway/engine/telemetry", "gateway/krakendtest",
	"gateway/systemd", "gateway/worker",
	"manager", "manager/access", "manager/backup", "manager/health", "manager/httpkit", "manager/nodeapi", "manager/operatorapi",
	"manager/pagetls", "manager/peering", "manager/replication", "manager/revocations", "manager/sso", "manager/sso/ssotest",
	"membership", "membership/bootstrap", "membership/gossip", "membership/pki",
	"otlp", "otlp/forward", "otlp/wire",
	"rollout", "rollout/blob", "rollout/configdiff", "rollout/gate", "rollout/measure", "rollout/validate",
}

func TestNewPackagesAreInternal(t *testing.T) {
	for pkg, p := range modulePackages(t) {
		if len(p.GoFiles) == 0 || p.Name == "main" {
			continue
		}
		dir := path.Clean("." + strings.TrimPrefix(pkg, module))
		folders := strings.Split(dir, "/")
		isListed := slices.Contains(promisedPackages, dir) || slices.Contains(importableParts, dir)
		isHidden := slices.Contains(folders, "internal") || folders[0] == "e2e" || slices.Contains(folders, "node_modules")
		if !isListed && !isHidden {
			t.Errorf("%s is a new public package: move it under an internal/ folder", dir)
		}
	}
}

// TestToolsLinkNoEtcd keeps the programs that run on nodes and on operators'
// machines small: state/etcd is the manager's alone.
func TestToolsLinkNoEtcd(t *testing.T) {
	for _, program := range []string{"binnacle", "binnacle-gateway"} {
		p, ok := modulePackages(t)[module+"/cmd/"+program]
		if !ok {
			t.Fatalf("cmd/%s is not a package of the module", program)
		}
		for _, pkg := range p.Deps {
			if strings.HasPrefix(pkg, "go.etcd.io/") {
				t.Errorf("%s links %s, some 15 MB with the rest of it: what it needs of state is in package state, which has none of it", program, pkg)
				break
			}
		}
	}
}

// TestPackageComments insists that each package opens with a paragraph that
// says what it is.
func TestPackageComments(t *testing.T) {
	docs := map[string]string{}
	err := filepath.WalkDir(".", func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == "node_modules" || d.Name() == "testdata" || p != "." && strings.HasPrefix(d.Name(), ".")) {
			return fs.SkipDir
		}
		if path.Ext(p) != ".go" || strings.HasSuffix(p, "_test.go") {
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), p, nil, parser.ParseComments|parser.PackageClauseOnly)
		if err != nil {
			return err
		}
		dir := filepath.Dir(p)
		docs[dir] += docText(f)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for dir, doc := range docs {
		if len(doc) < 80 {
			t.Errorf("package in %s: its comment has %d characters; want a paragraph that says what it is and what it leaves to others", dir, len(doc))
		}
	}
}

func docText(f *ast.File) string {
	if f.Doc == nil {
		return ""
	}
	return f.Doc.Text()
}
