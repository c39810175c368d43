// Package rawjson carries JSON from backends to clients without building a Go
// value for each of its parts.
//
// Lura decodes a whole answer into maps, filters and merges them, and encodes the
// result. Most values pass through unread. This package decodes only the objects
// that a backend's target, allow or deny look into. Every other value becomes the
// text that encoding/json would finally write for it: keys sorted, the last of
// duplicate keys kept, strings escaped anew, numbers unchanged.
//
// Filtering, mapping, grouping and merging remain Lura's, and so does every
// error: a document that this package does not accept is given to Lura's
// decoder. jsontext reads and validates each document before it is rewritten.
//
// The engine uses it on the fast path, where nothing else reads the values.
package rawjson
