package rawjson

import (
	"io"
	"strings"
	"sync"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

// CollectionKey is the member under which Lura puts a document that is an array.
const CollectionKey = "collection"

// maxPooledBytes bounds the documents whose buffers are used again, so that one
// huge answer does not hold memory.
const maxPooledBytes = 1 << 20

// NewDecoder returns a replacement for remote.Decoder, which must be that of the
// json or safejson encoding. Its results are meant for the formatter of the same
// backend and then for Append; their values are opaque to other code. It is safe
// for concurrent use.
func NewDecoder(remote *config.Backend) encoding.Decoder {
	return newDecoder(remote, selectionOf(remote))
}

// NewOpaqueDecoder is a cheaper NewDecoder for results whose members nobody but the
// formatter reads, adds or removes. Others can only tell whether a result is empty.
func NewOpaqueDecoder(remote *config.Backend) encoding.Decoder {
	if remote.Target != "" || len(remote.AllowList)+len(remote.DenyList)+len(remote.Mapping) > 0 {
		return NewDecoder(remote)
	}
	return newDecoder(remote, nil)
}

func newDecoder(remote *config.Backend, needed *selection) encoding.Decoder {
	either := strings.EqualFold(remote.Encoding, encoding.SAFE_JSON)
	objects, arrays := either || !remote.IsCollection, either || remote.IsCollection
	plain := remote.Decoder
	return func(body io.Reader, data *map[string]any) error {
		in := newInput(body)
		defer in.release()
		if kind := in.json.PeekKind(); (kind == '{' && objects || kind == '[' && arrays) && in.readDocument() {
			if document, ok := decode(in.doc, needed); ok {
				*data = document
				return nil
			}
		}
		again := in.fromStart()
		if bounded, ok := body.(*budget.Reader); ok {
			again = bounded.AsValues(again)
		}
		return plain(again, data)
	}
}

// decoder holds the buffers for one document that has arrived. out and members are
// stacks: each object takes off what it no longer needs when it ends.
type decoder struct {
	doc     []byte // valid JSON
	gaveUp  bool   // doc exceeds maxDepth or maxMembers, and out is incomplete
	out     []byte // finished text
	members []member
	scratch []byte
	keys    []uint64 // of the object being sorted
}

// member is one member of an unfinished object.
type member struct {
	name     []byte // unquoted
	from, to int    // its text in decoder.out
}

// maxMembers bounds the members of unfinished objects. Each takes far more memory than
// its text, which only Lura's decoder is charged for.
const maxMembers = 1 << 15

func (d *decoder) push(m member) {
	if len(d.members) < maxMembers {
		d.members = append(d.members, m)
	} else {
		d.gaveUp = true
	}
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func (d *decoder) release() {
	if len(d.doc) <= maxPooledBytes {
		d.doc, d.gaveUp, d.out = nil, false, d.out[:0]
		decoders.Put(d)
	}
}

// decode decodes a valid object or array, and reports false if it is left to Lura's decoder.
func decode(doc []byte, needed *selection) (document map[string]any, ok bool) {
	d := decoders.Get().(*decoder)
	defer d.release()
	d.doc = doc
	if doc[0] == '{' && needed.isOpen() {
		document, _ = d.decodeObject(0, needed)
		return document, !d.gaveUp
	}
	d.rewrite(0, 0)
	document = map[string]any{}
	if doc[0] == '[' {
		document[CollectionKey] = new(text(d.out))
	} else if string(d.out) != "{}" {
		document[""] = new(wholeObject(d.out))
	}
	return document, !d.gaveUp
}

// decodeObject returns the needed members of the object at i, and the index after it.
func (d *decoder) decodeObject(i int, needed *selection) (map[string]any, int) {
	out, first := len(d.out), len(d.members)
	var opened []map[string]any // the values of the members without text, in order
	for i = nextToken(d.doc, i+1); d.doc[i] != '}'; i = nextToken(d.doc, i) {
		end, spelled := endOfString(d.doc, i)
		name := unquoted(d.doc[i:end], spelled)
		i = nextToken(d.doc, end)
		inner := needed.named[string(name)]
		if inner == nil && !needed.others || d.gaveUp {
			i = endOfValue(d.doc, i)
			continue
		}
		d.out = append(d.out, name...)
		from := len(d.out)
		if inner.isOpen() && d.doc[i] == '{' {
			var object map[string]any
			object, i = d.decodeObject(i, inner)
			opened = append(opened, object)
		} else {
			i = d.rewrite(i, 1)
		}
		d.push(member{name, from, len(d.out)})
	}

	if d.gaveUp {
		d.out, d.members = d.out[:out], d.members[:first]
		return nil, i + 1
	}

	// All names and values share one allocation, in which each name precedes its value.
	members, all := d.members[first:], string(d.out[out:])
	object, values := make(map[string]any, len(members)), make([]text, len(members))
	for n, m := range members {
		from, to := m.from-out, m.to-out
		name := all[from-len(m.name) : from]
		values[n] = text(all[from:to])
		if from < to {
			object[name] = &values[n]
		} else {
			object[name], opened = opened[0], opened[1:]
		}
	}
	d.out, d.members = d.out[:out], d.members[:first]
	return object, i + 1
}
