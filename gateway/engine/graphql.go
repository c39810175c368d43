package engine

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/client/graphql"
)

// maxQueryBytes bounds a query file that the node's owner has not allowed by name.
const maxQueryBytes = 1 << 20

var (
	graphQLComment = regexp.MustCompile(`#[^\r\n]*`)
	// graphQLStart matches an operation, a fragment, or a bare selection with its first
	// field. Keys, tokens and JSON do not begin like that.
	graphQLStart = regexp.MustCompile(`^[\s,\x{feff}]*((query|mutation|subscription)\b\s*\w*\s*[({@]|fragment\s+\w+\s+on\s|\{\s*[A-Za-z_.])`)
)

// checkQueryFile checks the query_path of a GraphQL backend. Lura reads that file while
// it builds the proxy and sends its text to the backend, so the block is removed
// wherever this process must not use the file.
func (b *builder) checkQueryFile(at string, remote *config.Backend) {
	var o graphql.Options
	if remarshal(remote.ExtraConfig[graphql.Namespace], &o) != nil || o.QueryPath == "" {
		return // Lura decodes the block in the same way, and opens nothing either
	}
	path := b.blockPath(at, byName["backend/graphql"]) + "/query_path"
	if b.dry && !b.here {
		b.file.Warn(path, "nodes ignore the block unless they have this GraphQL file: found %q", o.QueryPath)
	} else if err := b.tryQueryFile(o.QueryPath); err == nil {
		return
	} else if b.ref.Number != 0 { // an earlier version may have run this revision, so it must start
		b.log.Error("backend/graphql is ignored: its query_path is not a readable GraphQL document", "path", path, "revision", b.ref.Number)
	} else {
		b.fault(path, "the query cannot be read: %v", err)
	}
	delete(remote.ExtraConfig, graphql.Namespace)
}

// tryQueryFile returns nil if file is readable, and is either allowed or a GraphQL document.
func (b *builder) tryQueryFile(file string) error {
	allowed := b.leave.permits(file) == nil
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	if !allowed && (!info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxQueryBytes) {
		return fmt.Errorf("want a regular file of 1 to %d bytes", maxQueryBytes)
	}
	text, err := os.ReadFile(file)
	if err == nil && !allowed && !graphQLStart.Match(graphQLComment.ReplaceAll(text, nil)) {
		return errors.New("it is not a GraphQL document")
	}
	return err
}
