package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/krakendfile"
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
	written := krakendfile.Read(s, krakendfile.ToCheck).Written
	for _, path := range slices.Sorted(maps.Keys(written)) {
		text, _ := json.Marshal(map[string]string{"": written[path]}) // cannot fail
		_, _ = krakendfile.ResolveBy(text, func(kind, name string) (string, error) {
			if !allow.Allows(kind, name) {
				r.Advise(path, `a standalone gateway leaves this reference unresolved, and it then authenticates nobody; to fill it in without a cluster, list it in env or files of %q in the service's extra_config: found %s`, krakendfile.Known(allowKey), name)
			} else if _, err := allow.Lookup(kind, name); err != nil {
				r.Advise(path, "a standalone gateway does not start while this reference has no value: %v", err)
			}
			return "", nil
		})
	}
	adviseOnEmptyReferences(r, s, slices.Sorted(maps.Keys(written)))
	r.Sort()
	return r.Warnings
}

// adviseOnEmptyReferences names those of the paths at which an empty reference closes a check here.
func adviseOnEmptyReferences(r *krakendfile.Report, s *krakendfile.Source, paths []string) {
	var f krakendfile.File
	filled, err := resolveStandalone(s.JSON)
	if err != nil || json.Unmarshal(filled.raw, &f.Document) != nil { // it has other advice, or a fault
		return
	}
	for _, path := range paths {
		if text, _ := f.At(path).(string); krakendfile.HadEmptyReference(text) {
			r.Advise(path, "a reference is empty here, so no request matches it; give it a value, or remove the setting to turn its check off")
		}
	}
}
