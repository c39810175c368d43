package configfile

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// marker stands for an empty variable in a second rendering, to show where it arrives. Digits are
// valid with and without quotes, and have no case.
const marker = "730194826517"

var withoutMarker = strings.NewReplacer(marker, "", base64.StdEncoding.EncodeToString([]byte(marker)), "")

// EmptyVariables returns advice on each variable that arrives empty in text, which was rendered from s.
// It leaves out a variable that has a default, or that only decides a condition.
func EmptyVariables(s api.Sources, text []byte) []api.Fault {
	report := krakendfile.NewReport(new(krakendfile.Source).WithoutPlaces())
	for _, name := range slices.Sorted(maps.Keys(s.Env)) {
		if strings.TrimSpace(s.Env[name]) != "" {
			continue
		}
		marked := renderMarked(s, name)
		if withoutMarker.Replace(marked) == marked {
			continue
		}
		paths := markedPaths("", documentOf(s.Main, text), documentOf(s.Main, []byte(marked)))
		if paths == nil && hasMarkedLine(string(text), marked) {
			paths = []string{""}
		}
		named := map[string]bool{} // a loop repeats a setting in many endpoints
		for _, path := range paths {
			if key := path[strings.LastIndexByte(path, '/')+1:]; !named[key] {
				named[key] = true
				report.Advise(path, "the template's variable %s is unset or empty, which can turn a check off; set it, or give it a default", krakendfile.Known(name))
			}
		}
	}
	return report.Warnings
}

// renderMarked renders s with the marker in one variable. It returns "" if the template refuses that.
func renderMarked(s api.Sources, variable string) string {
	values := maps.Clone(s.Env)
	values[variable] += marker
	include := func(name string) (string, error) { return s.Files[partialName(name)], nil }
	env := func(name string) (string, error) { return values[name], nil }
	text, _ := render(s, functions(include, env), renderLimits)
	return string(text)
}

// documentOf decodes a configuration, or returns nil.
func documentOf(name string, text []byte) (document any) {
	if s, err := krakendfile.NewSource(name, text); err == nil {
		_ = exactjson.Unmarshal(s.JSON, &document) // a check reports the fault
	}
	return document
}

// markedPaths returns the JSON pointers of the values that differ only by the marker.
func markedPaths(pointer string, plain, marked any) (paths []string) {
	switch v := plain.(type) {
	case map[string]any:
		other, _ := marked.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(v)) {
			paths = append(paths, markedPaths(pointer+"/"+krakendfile.EscapePointer(key), v[key], other[key])...)
		}
	case []any:
		other, _ := marked.([]any)
		for i := range min(len(v), len(other)) {
			paths = append(paths, markedPaths(pointer+"/"+strconv.Itoa(i), v[i], other[i])...)
		}
	case nil, string: // YAML reads an empty value as null
		text, _ := v.(string)
		if other := fmt.Sprint(marked); other != text && withoutMarker.Replace(other) == text {
			return []string{pointer}
		}
	}
	return paths
}

// hasMarkedLine reports whether a line differs only by the marker. It finds the variables that
// change the structure of a document, or break it.
func hasMarkedLine(plain, marked string) bool {
	lines := strings.Split(plain, "\n")
	for line := range strings.SplitSeq(marked, "\n") {
		rest := withoutMarker.Replace(line)
		if rest != line && slices.Contains(lines, rest) {
			return true
		}
	}
	return false
}
