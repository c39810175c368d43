package credentials

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// Namespace is the extra_config block of API keys.
	Namespace = "auth/api-keys"
	// MaxName is the length of the longest name of a key, in bytes.
	MaxName = 64
)

// FileKeys are the keys in a configuration file.
type FileKeys struct {
	Scheme Scheme
	// ByDigest holds the keys by their hash under Scheme.
	ByDigest map[string]*api.KeyDetails
	// Unresolved are the keys whose values are references, such as ${env:KEY}.
	Unresolved []*api.KeyDetails

	// names has the name of each key by its hash, or by its reference.
	names map[string]string
}

// Fault is a mistake in the block. Its text never quotes the file.
type Fault struct{ Path, Text string }

// ReadKeys reads the keys in the service's block, as encoding/json has decoded it. It skips
// those that have a fault.
func ReadKeys(block map[string]any, isReference func(key string) bool) (keys FileKeys, faults []Fault) {
	keys.ByDigest, keys.names = map[string]*api.KeyDetails{}, map[string]string{}
	algorithm, _ := block["hash"].(string)
	salt, _ := block["salt"].(string)
	newHash := algorithms[algorithm]
	switch {
	case newHash != nil:
		keys.Scheme = Scheme(algorithm + ":" + salt)
	case algorithm != "" && algorithm != "plain":
		return keys, []Fault{{"/hash", "want plain, sha256, sha1 or fnv128"}}
	}
	list, ok := block["keys"].([]any)
	if !ok && block["keys"] != nil {
		return keys, []Fault{{"/keys", "want a list of objects with key and roles"}}
	}
	for i, item := range list {
		path := fmt.Sprintf("/keys/%d", i)
		object, _ := item.(map[string]any)
		key, _ := object["key"].(string)
		digest := Digest(key)
		if newHash != nil {
			digest = strings.ToLower(key)
		}
		raw, err := hex.DecodeString(digest)
		roles, ok := stringsOf(object["roles"])
		switch {
		case key == "":
			faults = append(faults, Fault{path, "want an object whose key is a string and is not empty"})
		case !ok:
			faults = append(faults, Fault{path + "/roles", "want a list of strings"})
		case isReference(key):
			keys.names[key] = cmp.Or(nameOf(object, key), key)
			keys.Unresolved = append(keys.Unresolved, &api.KeyDetails{Name: keys.names[key], Roles: roles})
		case newHash != nil && (err != nil || len(raw) != newHash().Size()):
			faults = append(faults, Fault{path + "/key", fmt.Sprintf("hash is %s, so want %d hexadecimal digits", algorithm, 2*newHash().Size())})
		case keys.ByDigest[digest] != nil:
			faults = append(faults, Fault{path + "/key", "an earlier entry has the same key; list all its roles there"})
		default:
			keys.names[digest] = cmp.Or(nameOf(object, key), DefaultName(digest))
			keys.ByDigest[digest] = &api.KeyDetails{Name: keys.names[digest], Roles: roles}
		}
	}
	return keys, faults
}

// KeysIn returns the keys of a revision. One that is not JSON has none.
func KeysIn(config []byte) FileKeys {
	var file struct {
		Extra map[string]json.RawMessage `json:"extra_config"`
	}
	var block map[string]any
	if json.Unmarshal(config, &file) != nil || json.Unmarshal(file.Extra[Namespace], &block) != nil {
		return FileKeys{}
	}
	keys, _ := ReadKeys(block, krakendfile.HasReference) // a revision has passed its check
	if krakendfile.HasReference(string(keys.Scheme)) {   // in the salt
		return FileKeys{Unresolved: slices.AppendSeq(keys.Unresolved, maps.Values(keys.ByDigest)), names: keys.names}
	}
	return keys
}

// RenamedIn maps the names of the keys that have another name in after to that name.
func (f FileKeys) RenamedIn(after FileKeys) map[string]string {
	renamed := map[string]string{}
	for key, was := range f.names {
		if is := after.names[key]; is != "" && is != was {
			renamed[was] = is
		}
	}
	return renamed
}

// ByName returns the keys of each name.
func (f FileKeys) ByName() map[string][]*api.KeyDetails {
	all := map[string][]*api.KeyDetails{}
	for _, k := range slices.AppendSeq(slices.Clone(f.Unresolved), maps.Values(f.ByDigest)) {
		all[k.Name] = append(all[k.Name], k)
	}
	return all
}

func stringsOf(v any) (texts []string, ok bool) {
	list, ok := v.([]any)
	for _, item := range list {
		text, ok := item.(string)
		if !ok {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, ok || v == nil
}

// nameOf returns the name that the file gives a key, unless it would reveal the key.
func nameOf(object map[string]any, key string) string {
	for _, field := range []string{"@name", "@description"} {
		if name, _ := object[field].(string); name != "" && !strings.Contains(name, key) {
			name = binnacle.Line(name)
			return strings.ToValidUTF8(name[:min(len(name), MaxName)], "")
		}
	}
	return ""
}

// DefaultName returns the name of a key that has none. It is the same in every revision.
func DefaultName(digest string) string { return "key-" + Digest(digest)[:8] }
