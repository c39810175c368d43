// Package yamlsize measures YAML with its aliases written out, so that a small text that stands for a large one
// is refused before it is decoded.
package yamlsize

import (
	"bytes"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Exceeds reports whether a node stands for more than limit bytes of text.
func Exceeds(n *yaml.Node, limit int) bool { return expanded(n, limit, map[*yaml.Node]int{}) > limit }

// Check returns an error if the documents of a text stand for more than limit bytes, which are whole MiB. It leaves
// faults of the syntax to the decoder.
func Check(text []byte, limit int) error {
	var all yaml.Node
	for decoder := yaml.NewDecoder(bytes.NewReader(text)); ; {
		document := new(yaml.Node)
		if decoder.Decode(document) != nil {
			break
		}
		all.Content = append(all.Content, document)
	}
	if Exceeds(&all, limit) {
		return fmt.Errorf("the file stands for more than %d MiB: use fewer aliases", limit>>20)
	}
	return nil
}

// expanded returns the size of a node, or limit+1 if that is more. known has the results for anchors, so that
// each node is visited once.
func expanded(n *yaml.Node, limit int, known map[*yaml.Node]int) int {
	if n.Kind == yaml.AliasNode {
		return known[n.Alias] // An anchor precedes its aliases. The decoder refuses one that contains itself.
	}
	size := len(n.Value) + 1
	for _, inner := range n.Content {
		size = min(size+expanded(inner, limit, known), limit+1)
	}
	if n.Anchor != "" {
		known[n] = size
	}
	return size
}
