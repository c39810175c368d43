package node

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const engine = "github.com/binnacle-project/binnacle/gateway/engine"

var (
	// interpreters are the packages that act on the settings of a configuration.
	interpreters = regexp.MustCompile(`^(` + engine + `|github\.com/(krakend|luraproject|google/martian))`)
	// reaching matches what opens a file, reads the environment, loads ambient credentials,
	// or has a module do so.
	reaching = regexp.MustCompile(`^(` + strings.Join([]string{
		`(os|syscall|unix|ioutil)\.(Open\w*|Create|ReadFile|ReadDir|WriteFile|DirFS|Getenv|LookupEnv|Environ|ExpandEnv)`,
		`http\.(Dir|ServeFile)`, `exec\.Command\w*`, `plugin\.Open`, `\w*lua(gin|proxy)?\.(Parse|Register|\w+Factory)`, `\w*secrets\.New`, `(krakendschema|jsonschema)\.(ProxyFactory|NewCompiler)`,
		`\w*jose\.(SecretProvider|NewValidator|HandlerFactory|TokenSign\w+)`, `otlp\w+\.New\w*`,
		`\w+\.(LoadX509KeyPair|ParseFiles|ParseGlob|LoadDefaultConfig|\w*Default\w*Credentials?|DefaultURLMux|OpenKeeper|OpenTopic|OpenSubscription)`,
	}, "|") + `)$`)
)

// reviewed lists the files that reach the machine by themselves, with the names that they
// use. The comments say why a revision gains nothing by it.
var reviewed = map[string]string{
	// The engine asks Access.Missing before it builds these clients.
	"engine/internal/modules/jwt/keys.go":       "josesecrets.New",
	"engine/lambda/lambda.go":                   "awsconfig.LoadDefaultConfig",
	"engine/pubsub/nats.go":                     "os.Getenv",
	"engine/pubsub/open.go":                     "os.Getenv pubsub.DefaultURLMux",
	"engine/pubsub/pubsub.go":                   "pubsub.DefaultURLMux",
	"engine/telemetry/exporter.go":              "otlpmetricgrpc.New otlpmetrichttp.New otlptracegrpc.NewClient otlptracehttp.NewClient",
	"krakend/krakend-jose/v2/secrets/cypher.go": "secrets.OpenKeeper",

	// The compiler gets a loader that uses Access.
	"engine/internal/modules/jsonschema/jsonschema.go": "jsonschema.NewCompiler",

	// The engine reads the files, and removes their names from the settings.
	"luraproject/lura/v2/transport/http/client/graphql/graphql.go": "os.ReadFile",
	"luraproject/lura/v2/transport/http/server/server.go":          "os.ReadFile tls.LoadX509KeyPair",

	// A revision does not choose these names.
	"engine/build.go":             "os.Getenv",
	"engine/telemetry/process.go": "os.ReadFile",

	// The engine does not call these functions.
	"krakend/binder/binder.go":                     "ioutil.ReadFile",
	"krakend/krakend-jose/v2/jwk.go":               "os.ReadFile secrets.New",
	"krakend/krakend-jsonschema/v2/jsonschema.go":  "jsonschema.NewCompiler",
	"krakend/krakend-lua/v2/config.go":             "os.ReadFile",
	"krakend/krakend-lua/v2/proxy/proxy.go":        "lua.Parse",
	"krakend/krakend-lua/v2/router/gin/lua.go":     "lua.Parse",
	"luraproject/lura/v2/config/parser.go":         "os.ReadFile",
	"luraproject/lura/v2/plugin/plugin.go":         "os.ReadDir",
	"luraproject/lura/v2/proxy/plugin/modifier.go": "plugin.Open",
}

// TestNothingBypassesAccess reads the sources of the engine and of its modules. So it also
// fails if a new version of a module opens files.
func TestNothingBypassesAccess(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{range .GoFiles}}{{$.ImportPath}} {{$.Dir}}/{{.}}\n{{end}}", engine).Output()
	if err != nil {
		t.Fatal(err)
	}
	unseen := maps.Clone(reviewed)
	for line := range strings.Lines(string(out)) {
		pkg, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !interpreters.MatchString(pkg) || pkg == engine+"/internal/node" {
			continue
		}
		name := path.Join(strings.NewReplacer(engine, "engine", "github.com/", "").Replace(pkg), filepath.Base(file))
		if got := reachingNames(t, file); got != reviewed[name] {
			t.Errorf("%q: %q, but reviewed has %q; use node.Access, or say there why this is safe", name, got, reviewed[name])
		}
		delete(unseen, name)
	}
	for name := range unseen {
		t.Errorf("%s is no longer part of the engine; remove it from reviewed", name)
	}
}

func reachingNames(t *testing.T, file string) string {
	syntax, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for n := range ast.Preorder(syntax) {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if x, ok := s.X.(*ast.Ident); ok && reaching.MatchString(x.Name+"."+s.Sel.Name) {
				found[x.Name+"."+s.Sel.Name] = true
			}
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(found)), " ")
}
