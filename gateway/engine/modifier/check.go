package modifier

import (
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/martian/v3/parse"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Fault is what is wrong with a block.
type Fault struct {
	// Path is a JSON pointer below the block.
	Path string
	Err  error
}

// keys are those of the modifiers that KrakenD has, besides scope. Verifiers,
// which it has too, only gather what nobody reads.
var keys = map[string]string{
	"body.Modifier":        "contentType body",
	"cookie.Filter":        "name value modifier else",
	"cookie.Modifier":      "name value path domain expires secure httpOnly maxAge",
	"fifo.Group":           "modifiers aggregateErrors",
	"header.Append":        "name value",
	"header.Blacklist":     "names",
	"header.Copy":          "from to",
	"header.Filter":        "name value modifier else",
	"header.Id":            "header",
	"header.Modifier":      "name value",
	"header.RegexFilter":   "header regex modifier",
	"port.Filter":          "port modifier",
	"port.Modifier":        "port defaultForScheme remove",
	"priority.Group":       "modifiers",
	"querystring.Filter":   "name value modifier else",
	"querystring.Modifier": "name value",
	"stash.Modifier":       "headerName",
	"static.Modifier":      "rootPath explicitPaths",
	"status.Modifier":      "statusCode",
	"url.Filter":           "scheme host path query modifier else",
	"url.Modifier":         "scheme host path query",
	"url.RegexFilter":      "regex modifier else",
}

// check finds the innermost modifiers that cannot be read.
func check(block any) []Fault {
	modifier, ok := block.(map[string]any)
	if !ok || len(modifier) != 1 {
		return []Fault{{Err: krakendfile.Known(`want one modifier, such as {"header.Modifier": {"scope": ["request"], "name": "X-A", "value": "1"}}; several go into a fifo.Group`)}}
	}
	var faults []Fault
	for name, value := range modifier {
		at := "/" + krakendfile.EscapePointer(name)
		known, ok := keys[name]
		if !ok {
			return []Fault{{at, fmt.Errorf("%w: found %q", krakendfile.Known("there are only "+strings.Join(slices.Sorted(maps.Keys(keys)), ", ")), name)}}
		}
		fields, ok := value.(map[string]any)
		if !ok {
			return []Fault{{at, krakendfile.Known(name + ": want an object")}}
		}
		for _, k := range slices.Sorted(maps.Keys(fields)) {
			if k != "scope" && !slices.Contains(strings.Fields(known), k) && !strings.ContainsAny(k[:min(1, len(k))], "@$_#") {
				faults = append(faults, Fault{at + "/" + krakendfile.EscapePointer(k), fmt.Errorf("%w: found %q", krakendfile.Known(name+" has only the keys scope "+known), k)})
			}
		}
		for _, inner := range within(fields) {
			for _, f := range check(inner.block) {
				faults = append(faults, Fault{at + inner.path + f.Path, f.Err})
			}
		}
		if len(faults) > 0 {
			break
		}
		raw, err := json.Marshal(modifier)
		if err == nil {
			_, err = parse.FromJSON(raw)
		}
		if err != nil {
			faults = append(faults, Fault{at, fmt.Errorf("%s: %w", name, err)})
		}
	}
	return faults
}

type place struct {
	path  string
	block any
}

// within returns the modifiers that stand in another's fields.
func within(fields map[string]any) []place {
	var out []place
	for _, k := range []string{"modifier", "else"} {
		if block, ok := fields[k]; ok {
			out = append(out, place{"/" + k, block})
		}
	}
	list, _ := fields["modifiers"].([]any)
	for i, block := range list {
		at := fmt.Sprintf("/modifiers/%d", i)
		if o, ok := block.(map[string]any); ok && o["modifier"] != nil { // of a priority.Group
			at, block = at+"/modifier", o["modifier"]
		}
		out = append(out, place{at, block})
	}
	return out
}

// Files calls name with each file and folder that a block names, which Parse
// has taken, and where it stands.
func Files(block any, name func(path, file string)) {
	modifier, _ := block.(map[string]any)
	for kind, value := range modifier {
		fields, _ := value.(map[string]any)
		if kind == "static.Modifier" {
			at := "/" + kind
			root, _ := fields["rootPath"].(string) // the working directory without one
			name(at+"/rootPath", filepath.Clean(root))
			explicit, _ := fields["explicitPaths"].(map[string]any)
			for k, v := range explicit {
				file, _ := v.(string)
				name(at+"/explicitPaths/"+krakendfile.EscapePointer(k), filepath.Join(root, file))
			}
		}
		for _, inner := range within(fields) {
			Files(inner.block, func(path, file string) { name("/"+kind+inner.path+path, file) })
		}
	}
}
