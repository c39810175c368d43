package deploycheck

import (
	"regexp"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// A File is a gateway's configuration that could be read.
type File struct {
	*krakendfile.File
	// names has the endpoints in their order, and identities the forms under which gateways report them.
	names      []string
	identities map[string]bool
}

// dynamicRouting matches the parameters that only KrakenD Enterprise fills in. Lura refuses them.
var dynamicRouting = regexp.MustCompile(`\{(input_(?:headers|query_strings)\.[^{}"]*)\}`)

// Read parses a configuration, and does not judge its blocks. The extension of name selects the format, or
// else the text does. An error is a *krakendfile.Error, whose text has no value of the file.
func Read(name string, text []byte) (*File, error) {
	source, err := krakendfile.NewSource(name, text)
	if err != nil {
		return nil, err
	}
	if krakendfile.CheckSyntax(source.JSON) == nil {
		source = source.With(dynamicRouting.ReplaceAll(source.JSON, []byte("-$1-")))
	}
	f := &File{File: krakendfile.Read(source, krakendfile.ToCheck), identities: map[string]bool{}}
	if len(f.Faults) > 0 {
		return nil, &krakendfile.Error{Faults: f.Faults}
	}
	for _, e := range f.Config.Endpoints {
		name := doors.Name(e)
		f.names = append(f.names, name)
		for _, id := range identitiesOf(name) {
			f.identities[id] = true
		}
	}
	return f, nil
}

// identitiesOf returns the forms of an endpoint in the traffic. A stock KrakenD reports a wildcard as a parameter.
func identitiesOf(name string) []string {
	id := route.Identity(name)
	if prefix, isWildcard := strings.CutSuffix(id, "/*"); isWildcard {
		return []string{id, prefix + "/{}"}
	}
	return []string{id}
}

func (f *File) has(endpoint string) bool { return f.identities[route.Identity(endpoint)] }
