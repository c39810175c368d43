package module

import (
	"slices"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// FindSecrets sets Hidden and Mask, and makes both logs mask their lines.
// references is a result of redact.Substitutions.
func (env *Env) FindSecrets(references map[string]string) {
	o := &env.Hidden
	for auth := range env.Table.Auths {
		auth.Hide(env, o)
	}
	o.SecretHeaders = slices.Compact(slices.Sorted(slices.Values(o.SecretHeaders)))
	o.Secrets.References, o.Secrets.Params = references, o.SecretParams
	env.Mask = redact.New(o.Secrets)
	env.Log = redact.Logger(env.Log, env.Mask.Header)
	env.Lura.Mask = env.Mask
}
