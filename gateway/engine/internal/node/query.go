package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// maxQueryBytes bounds a query file that the node's owner has not allowed by name.
const maxQueryBytes = 1 << 20

var (
	// ignored matches strings, comments and what GraphQL treats as white space.
	ignored   = regexp.MustCompile(`(?s:""".*?""")|"(\\.|[^"\\\n])*"|#[^\r\n]*|[,\x{feff}]`)
	arguments = regexp.MustCompile(`\(([^()]|\([^()]*\))*\)`)
	// definition matches the start of an operation or a fragment.
	definition = regexp.MustCompile(`^\s*((query|mutation|subscription)\b\s*\w*\s*[({@]|fragment\s+\w+\s+on\s|\{\s*[A-Za-z_.])`)
	// selections matches a whole document whose arguments were emptied.
	selections = regexp.MustCompile(`^([\s{}]|\(\)|\.\.\.|([:@]\s*)?[A-Za-z_]\w*)*\}\s*$`)
	// mapping matches the start of {user: shop}, which is both GraphQL and YAML.
	mapping = regexp.MustCompile(`^\s*\{\s*\w+\s*:\s*\w+(\s+\w|\s*\})`)
)

// ReadQuery is ReadFile with one exception: a GraphQL document may be read without
// permission, because released versions allowed that.
func (a *Access) ReadQuery(name string) ([]byte, error) {
	text, err := a.ReadFile(name)
	if !errors.Is(err, krakendfile.ErrNotAllowed) {
		return text, err
	}
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() == 0 || info.Size() > maxQueryBytes {
		return nil, fmt.Errorf("want a regular file of 1 to %d bytes", maxQueryBytes)
	}
	if text, err = os.ReadFile(name); err != nil {
		return nil, err
	}
	if !isQuery(name, text) {
		return nil, errors.New("it is neither in allow.files nor a GraphQL document")
	}
	return text, nil
}

// isQuery reports whether all of text is GraphQL, and cannot be a file of settings.
func isQuery(name string, text []byte) bool {
	text = ignored.ReplaceAllFunc(text, func(match []byte) []byte {
		if match[0] == '"' { // valid only among arguments
			return []byte(`""`)
		}
		return []byte(" ")
	})
	text = arguments.ReplaceAll(text, []byte("()"))
	ext := filepath.Ext(name)
	return definition.Match(text) && selections.Match(text) && (ext == ".graphql" || ext == ".gql" || !mapping.Match(text))
}
