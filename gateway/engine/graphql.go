package engine

import (
	"os"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client/graphql"
)

// checkQueryFile checks the query_path of a GraphQL backend. Lura reads that file while
// it builds the proxy and sends its text to the backend, so the block is removed
// wherever this process must not open the file.
func (b *builder) checkQueryFile(at string, remote *config.Backend) {
	var o graphql.Options
	if remarshal(remote.ExtraConfig[graphql.Namespace], &o) != nil || o.QueryPath == "" {
		return // Lura decodes the block in the same way, and opens nothing either
	}
	path := b.blockPath(at, byName["backend/graphql"]) + "/query_path"
	if !b.mayName(path, o.QueryPath) || b.dry && !b.here {
		delete(remote.ExtraConfig, graphql.Namespace)
		return
	}
	if _, err := os.ReadFile(o.QueryPath); err != nil {
		b.fault(path, "the query cannot be read: %v", err)
	}
}
