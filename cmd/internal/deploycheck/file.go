package deploycheck

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// A File is a gateway's configuration that could be read.
type File struct {
	*krakendfile.File
	// isMarked is set for JSON with a byte order mark or in UTF-16, which KrakenD does not read.
	isMarked bool
}

// dynamicRouting matches the parameters that only KrakenD Enterprise fills in. Lura refuses them.
var dynamicRouting = regexp.MustCompile(`\{(input_(?:headers|query_strings)\.[^{}"]*)\}`)

// errTemplate replaces the many faults of a file that has not been rendered.
var errTemplate = errors.New("it is a template: set FC_ENABLE=1 and its other variables, or check what FC_OUT=rendered.json krakend check -c FILE writes")

// Read parses a configuration, and does not judge its blocks. The extension of name selects the format, or
// else the text does. The text of an error has no value of the file.
func Read(name string, text []byte) (*File, error) {
	source, err := krakendfile.NewSource(name, text)
	if err != nil && templateAction.Match(text) {
		return nil, errTemplate
	}
	if err != nil {
		return nil, err
	}
	isJSON := krakendfile.CheckSyntax(source.JSON) == nil
	if isJSON {
		source = source.With(dynamicRouting.ReplaceAll(source.JSON, []byte("-$1-")))
	}
	f := krakendfile.Read(source, krakendfile.ToCheck)
	decoded, language := krakendfile.Written(text)
	switch {
	case len(f.Faults) == 0:
		return &File{f, language == "json" && !bytes.Equal(decoded, text)}, nil
	case !isJSON && templateAction.Match(text), hasActionAt(source.JSON, f.Faults):
		return nil, errTemplate
	case len(f.Faults) > maxFaults:
		return nil, fmt.Errorf("%w; and %d more", &krakendfile.Error{Faults: f.Faults[:maxFaults]}, len(f.Faults)-maxFaults)
	}
	return nil, &krakendfile.Error{Faults: f.Faults}
}

// maxFaults keeps an error readable when one mistake is repeated at every endpoint.
const maxFaults = 5

// templateAction matches the start of an action in Go's templates.
var templateAction = regexp.MustCompile(`\{\{-?\s*[.$a-z/(]`)

// hasActionAt reports whether the value of some fault has an action. Elsewhere one can belong to a block that renders bodies.
func hasActionAt(text []byte, faults []api.Fault) bool {
	var document any
	_ = json.Unmarshal(text, &document) // What is not JSON has no values.
	return slices.ContainsFunc(faults, func(f api.Fault) bool {
		value := document
		for _, key := range strings.Split(f.Path, "/")[1:] {
			switch parent := value.(type) {
			case map[string]any:
				value = parent[key]
			case []any:
				if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < len(parent) {
					value = parent[i]
				}
			}
		}
		written, _ := value.(string)
		return templateAction.MatchString(written)
	})
}

// identitiesOf returns the forms of an endpoint in the traffic. A stock KrakenD reports a wildcard as a parameter.
func identitiesOf(name string) []string {
	id := route.Identity(name)
	if prefix, isWildcard := strings.CutSuffix(id, "/*"); isWildcard {
		return []string{id, prefix + "/{}"}
	}
	return []string{id}
}

// An endpointSet has the forms under which gateways report the endpoints of a file.
type endpointSet map[string]bool

func endpointsOf(f *effective.File) endpointSet {
	all := endpointSet{}
	for _, e := range f.Endpoints {
		all.add(e.Name)
	}
	return all
}

func (s endpointSet) add(endpoint string) {
	for _, id := range identitiesOf(endpoint) {
		s[id] = true
	}
}

func (s endpointSet) has(endpoint string) bool { return s[route.Identity(endpoint)] }
