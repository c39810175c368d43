package rawjson

import (
	"errors"
	"io"
	"strings"
	"sync"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
)

// CollectionKey is the member under which Lura puts a document that is an array.
const CollectionKey = "collection"

// maxPooledBytes bounds the documents whose buffers are used again, so that one
// huge answer does not hold memory.
const maxPooledBytes = 1 << 20

// errUnusual says that a document is left to Lura's decoder, though it may be valid.
var errUnusual = errors.New("unusual document")

// lenient makes jsontext accept what encoding/json accepts.
var lenient = []jsontext.Options{jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)}

// NewDecoder returns a replacement for remote.Decoder, which must be that of the
// json or safejson encoding. Its results are meant for the formatter of the same
// backend and then for Append; their values are opaque to other code. It is safe
// for concurrent use.
func NewDecoder(remote *config.Backend) encoding.Decoder {
	either := strings.EqualFold(remote.Encoding, encoding.SAFE_JSON)
	objects, arrays := either || !remote.IsCollection, either || remote.IsCollection
	needed, plain := selectionOf(remote), remote.Decoder
	return func(body io.Reader, data *map[string]any) error {
		d := decoders.Get().(*decoder)
		defer d.release()
		d.source.body = body
		d.tokens.Reset(&d.source, lenient...)

		var document map[string]any
		err := errUnusual
		switch kind := d.tokens.PeekKind(); {
		case kind == '{' && objects:
			document, err = d.decodeObject(needed)
		case kind == '[' && arrays:
			document, err = d.decodeCollection()
		}
		if err != nil {
			return plain(d.source.fromStart(), data)
		}
		*data = document
		return nil
	}
}

// decoder holds the buffers for one document. out, names and members are stacks:
// each object takes off what it no longer needs when it ends.
type decoder struct {
	source  source
	tokens  jsontext.Decoder
	out     []byte // finished text
	names   []byte // unquoted names of members
	members []member
	scratch []byte
	keys    []uint64 // of the object being sorted
}

// member locates one member of an unfinished object.
type member struct {
	name span // in decoder.names
	text span // in decoder.out
}

type span struct{ from, to int }

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func (d *decoder) release() {
	if len(d.source.kept) > maxPooledBytes {
		return
	}
	d.source = source{kept: d.source.kept[:0]}
	d.out, d.names, d.members = d.out[:0], d.names[:0], d.members[:0]
	decoders.Put(d)
}

func (d *decoder) decodeCollection() (map[string]any, error) {
	if err := d.rewrite(); err != nil {
		return nil, err
	}
	return map[string]any{CollectionKey: new(text(d.out))}, nil
}

// decodeObject reads an object into a map of its needed members.
func (d *decoder) decodeObject(needed *selection) (map[string]any, error) {
	if _, err := d.tokens.ReadToken(); err != nil {
		return nil, err
	}
	out, names, first := len(d.out), len(d.names), len(d.members)
	var opened []map[string]any // the values of the members without text, in order
	for d.tokens.PeekKind() != '}' {
		quoted, err := d.tokens.ReadValue()
		if err != nil {
			return nil, err
		}
		name, from := d.pushName(quoted, isVerbatim(quoted)), len(d.out)
		switch inner := needed.named[string(d.name(name))]; {
		case inner == nil && !needed.others:
			d.names = d.names[:name.from]
			if _, err := d.tokens.ReadValue(); err != nil {
				return nil, err
			}
			continue
		case inner.isOpen() && d.tokens.PeekKind() == '{':
			var object map[string]any
			object, err = d.decodeObject(inner)
			opened = append(opened, object)
		default:
			err = d.rewrite()
		}
		if err != nil {
			return nil, err
		}
		d.members = append(d.members, member{name, span{from, len(d.out)}})
	}
	if _, err := d.tokens.ReadToken(); err != nil {
		return nil, err
	}

	// All names share one allocation, and so do all values.
	members, allNames, allText := d.members[first:], string(d.names[names:]), text(d.out[out:])
	object, values := make(map[string]any, len(members)), make([]text, len(members))
	for i, m := range members {
		name := allNames[m.name.from-names : m.name.to-names]
		if values[i] = allText[m.text.from-out : m.text.to-out]; values[i] != "" {
			object[name] = &values[i]
		} else {
			object[name], opened = opened[0], opened[1:]
		}
	}
	d.out, d.names, d.members = d.out[:out], d.names[:names], d.members[:first]
	return object, nil
}

// pushName unquotes the name of a member onto d.names.
func (d *decoder) pushName(quoted []byte, verbatim bool) span {
	from := len(d.names)
	if verbatim {
		d.names = append(d.names, quoted[1:len(quoted)-1]...)
	} else {
		d.names = appendUnquoted(d.names, quoted)
	}
	return span{from, len(d.names)}
}

func (d *decoder) name(s span) []byte { return d.names[s.from:s.to] }
