package krakendfile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"
)

// What stands for a reference where a node's own values are not known: a word
// that is a host, and a number.
const (
	placeholder     = "placeholder"
	placeholderPort = 8080
)

// StandsForReference reports whether text is the placeholder that a check puts in for
// a reference.
func StandsForReference(text string) bool { return text == placeholder }

// WrittenHosts returns the hosts of the backends of all endpoints, with references in the place of
// their placeholders. A check would otherwise take all such hosts for the same.
func (f *File) WrittenHosts() map[*config.Backend][]string {
	hosts := map[*config.Backend][]string{}
	for i, e := range f.Config.Endpoints {
		for j, remote := range e.Backend {
			at := fmt.Sprintf("/endpoints/%d/backend/%d/host", f.Endpoints[i], j)
			if !f.Has(at) {
				at = "/host"
			}
			for k, host := range remote.Host {
				hosts[remote] = append(hosts[remote], cmp.Or(f.Written[at+"/"+strconv.Itoa(k)], f.Written[at], host))
			}
		}
	}
	return hosts
}

// fillReferences puts placeholders into the document where a node will put its
// own values, and refuses references that no node can follow.
func (f *File) fillReferences() {
	count := 0
	f.Written = map[string]string{}
	var fill func(path string, v any) any
	fill = func(path string, v any) any {
		switch v := v.(type) {
		case map[string]any:
			for _, k := range slices.Sorted(maps.Keys(v)) {
				v[k] = fill(path+"/"+EscapePointer(k), v[k])
			}
		case []any:
			for i, e := range v {
				v[i] = fill(path+"/"+strconv.Itoa(i), e)
			}
		case string:
			if strings.Contains(v, "${") && !strings.Contains(path, "/"+Examples+"/") {
				return f.fillText(path, v, &count)
			}
		}
		return v
	}
	fill("", f.Document)
	if count > 0 {
		f.Advise("", "${env:…} and ${file:…} references are resolved on each node, so their values were not checked: found %d", count)
	}
}

func (f *File) fillText(path, text string, count *int) string {
	var out strings.Builder
	last := 0
	for _, m := range reference.FindAllStringSubmatchIndex(text, -1) {
		out.WriteString(text[last:m[0]])
		last = m[1]
		if strings.HasPrefix(text[m[0]:], "$$") {
			out.WriteString(text[m[0]+1 : m[1]])
			continue
		}
		*count++
		f.Written[path] = text
		kind, name := text[m[2]:m[3]], text[m[4]:m[5]]
		switch {
		case kind == "env" && !envName.MatchString(name):
			f.Fault(StageSchema, path, "the reference is not a valid environment variable name: found ${env:%s}", name)
		case kind == "file" && !strings.HasPrefix(name, "/"):
			f.Fault(StageSchema, path, "the reference is not an absolute path: found ${file:%s}", name)
		}
		if m[0] > 0 && text[m[0]-1] == ':' {
			out.WriteString(strconv.Itoa(placeholderPort))
		} else {
			out.WriteString(placeholder)
		}
	}
	out.WriteString(text[last:])
	return out.String()
}
