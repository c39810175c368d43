package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// allowKey stands in the extra_config of a standalone gateway, and lists the references that it fills in.
const allowKey = "@allow_references"

// standaloneAllowList reads allowKey. It returns nil if the file has none, or an invalid one.
func standaloneAllowList(raw []byte) (*krakendfile.AllowList, error) {
	var file struct {
		Extra map[string]json.RawMessage `json:"extra_config"`
	}
	_ = json.Unmarshal(raw, &file)
	if file.Extra[allowKey] == nil { // the engine reports what does not parse
		return nil, nil
	}
	var allow *krakendfile.AllowList
	d := json.NewDecoder(bytes.NewReader(file.Extra[allowKey]))
	d.DisallowUnknownFields()
	if err := d.Decode(&allow); err != nil {
		return nil, err
	}
	return allow, nil
}

// A resolved configuration has the values of its references, and the substitutions that mask them.
type resolved struct {
	raw           []byte
	substitutions map[string]string
}

// resolve fills in the references that are allowed. The others stay as text.
func resolve(written []byte, allow krakendfile.AllowList) (resolved, error) {
	values := map[string]string{}
	raw, err := krakendfile.ResolveBy(written, func(kind, name string) (_ string, err error) {
		reference := "${" + kind + ":" + name + "}"
		if !allow.Allows(kind, name) {
			return reference, nil
		}
		values[reference], err = allow.Lookup(kind, name)
		return values[reference], err
	})
	return resolved{raw, redact.Substitutions(written, values)}, err
}

// resolveStandalone returns what a standalone gateway serves for a file.
func resolveStandalone(written []byte) (resolved, error) {
	if allow, _ := standaloneAllowList(written); allow != nil { // an invalid one gets advice
		return resolve(written, *allow)
	}
	return resolved{raw: written}, nil
}

// referenceAdvice names the references that a file without a cluster block would not get filled in here.
func referenceAdvice(s *krakendfile.Source) []api.Fault {
	if block, err := ParseBlock(s.JSON); block != nil || err != nil || !krakendfile.HasReference(string(s.JSON)) {
		return nil
	}
	r := krakendfile.NewReport(s)
	allow, err := standaloneAllowList(s.JSON)
	allow = cmp.Or(allow, new(krakendfile.AllowList))
	if err != nil {
		r.Advise("/extra_config/"+allowKey, `this allows no reference; want lists as in {"env": ["SHOP_*"], "files": ["/etc/secrets/"]}: %v`, err)
	}
	eachReference(s, func(path, kind, name string) {
		if !allow.Allows(kind, name) {
			r.Advise(path, `a standalone gateway leaves this reference unresolved, and it then authenticates nobody; to fill it in without a cluster, list it in env or files of %q in the service's extra_config: found %s`, krakendfile.Known(allowKey), name)
		} else if _, err := allow.Lookup(kind, name); err != nil {
			r.Advise(path, "a standalone gateway does not start while this reference has no value: %v", err)
		}
	})
	r.Sort()
	return r.Warnings
}

// emptyReferences names the references of a file that are allowed and empty on this machine.
func emptyReferences(s *krakendfile.Source) []api.Fault {
	allow, _ := standaloneAllowList(s.JSON) // an invalid one has other advice
	if block, _ := ParseBlock(s.JSON); block != nil {
		allow = &krakendfile.AllowList{Env: block.Allow.Env, Files: block.Allow.Files}
	}
	if allow == nil || !krakendfile.HasReference(string(s.JSON)) {
		return nil
	}
	r := krakendfile.NewReport(s)
	eachReference(s, func(path, kind, name string) {
		if value, err := allow.Lookup(kind, name); err == nil && strings.TrimSpace(value) == "" {
			r.Advise(path, "the reference ${%s:%s} is empty; give it a value, or remove the setting", krakendfile.Known(kind), krakendfile.Known(name))
		}
	})
	r.Sort()
	return r.Warnings
}

// emptyVariables names the variables that arrive empty in a file that is a template.
func emptyVariables(file string) []api.Fault {
	if os.Getenv("FC_ENABLE") == "" {
		return nil
	}
	text, sources, err := configfile.TextWithSources(file, append(os.Environ(), "FC_OUT="))
	if err != nil { // whoever reads the file reports it
		return nil
	}
	return configfile.EmptyVariables(*sources, text)
}

// eachReference calls visit for each reference of a file, with the JSON pointer of its text.
func eachReference(s *krakendfile.Source, visit func(path, kind, name string)) {
	written := krakendfile.Read(s, krakendfile.ToCheck).Written
	for _, path := range slices.Sorted(maps.Keys(written)) {
		text, _ := json.Marshal(map[string]string{"": written[path]}) // cannot fail
		_, _ = krakendfile.ResolveBy(text, func(kind, name string) (string, error) {
			visit(path, kind, name)
			return "", nil
		})
	}
}
