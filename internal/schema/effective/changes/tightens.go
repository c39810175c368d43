package changes

import (
	"maps"

	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
)

// Tightens reports whether a block may refuse a client that it let in before. It leaves out the list of API keys,
// which callers compare key by key.
func Tightens(b blocks.Block, was, is any) bool {
	before, _ := was.(map[string]any)
	after, ok := is.(map[string]any)
	if !ok || before == nil {
		return is != nil && !b.Implies(was, is)
	}
	after = maps.Clone(after)
	if b.Name == credentials.Namespace {
		delete(after, "keys")
	}
	for _, key := range b.Secrets { // a further password locks nobody out
		had, _ := before[key].(map[string]any)
		if has, ok := after[key].(map[string]any); ok && b.Implies(has, had) {
			delete(after, key)
		}
	}
	return !b.Implies(before, after)
}
