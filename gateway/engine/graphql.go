package engine

import (
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client/graphql"
)

// checkQueryFile replaces the query_path of a GraphQL backend by the text of that file,
// so that Lura opens nothing. The block is removed if the file cannot be used.
func (b *builder) checkQueryFile(at string, remote *config.Backend) {
	var o graphql.Options
	if remarshal(remote.ExtraConfig[graphql.Namespace], &o) != nil || o.QueryPath == "" {
		return // Lura decodes the block in the same way, and opens nothing either
	}
	path := b.blockPath(at, byName["backend/graphql"]) + "/query_path"
	if b.dry && !b.here {
		b.file.Warn(path, "nodes that do not have this GraphQL file ignore the block: found %q", o.QueryPath)
	} else if text, err := b.leave.access().ReadQuery(o.QueryPath); err == nil {
		o.Query, o.QueryPath = string(text), ""
		remote.ExtraConfig[graphql.Namespace] = o
		return
	} else if b.ref.Number != 0 { // an earlier version may have run this revision, so it must start
		b.log.Error("backend/graphql is ignored: its query_path is not a readable GraphQL document", "path", path, "revision", b.ref.Number)
	} else {
		b.fault(path, "the query cannot be read: %v", err)
	}
	delete(remote.ExtraConfig, graphql.Namespace)
}
