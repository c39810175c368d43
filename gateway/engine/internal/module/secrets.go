package module

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// FindSecrets sets Hidden and Mask. references is a result of redact.Substitutions.
func (env *Env) FindSecrets(references map[string]string) {
	o := &env.Hidden
	for auth := range env.Table.Auths {
		auth.Hide(env, o)
	}
	o.SecretHeaders = slices.Compact(slices.Sorted(slices.Values(o.SecretHeaders)))
	o.Secrets.References, o.Secrets.Params = references, o.SecretParams
	env.Mask = redact.New(o.Secrets)
}

// voidKey makes the stand-ins for references unguessable, and equal within a process.
var voidKey = rand.Text()

// VoidReferences replaces the references that nobody has filled in, in all blocks that can decide
// who may call. Their text is no secret, so no credential may equal it.
func (t *Table) VoidReferences(extra config.ExtraConfig) {
	for n, block := range t.Blocks(extra, AnyLevel) {
		if n.Is(Restricts | ReadsQuery) {
			extra[n.Key()] = void(block)
		}
	}
}

func void(v any) any {
	switch v := v.(type) {
	case string:
		return krakendfile.ReplaceReferences(v, func(reference string) string {
			sum := sha256.Sum256([]byte(voidKey + reference))
			return fmt.Sprintf("unresolved-%x", sum[:16])
		})
	case []any:
		for i := range v {
			v[i] = void(v[i])
		}
	case map[string]any:
		for key := range v {
			if !krakendfile.IsComment(key) {
				v[key] = void(v[key])
			}
		}
	}
	return v
}
