package otlp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// This file is the slow path for the rare request that package wire gives up on,
// because it exceeds a limit or is encoded in an unusual way. One walk does two jobs:
//
//   - It copies the request without the excess, so that one bad span or point does
//     not cost the others. Surplus attributes, events and links are left out. A span
//     or point is dropped whole if trimming would change its identity.
//   - It estimates the memory that pdata needs to decode the copy. A size limit is
//     not enough: an empty span is two bytes on the wire and two hundred in memory.
//
// Source: OpenTelemetry specification, "Attribute Limits"; opentelemetry-proto v1,
// partial success.

// trimmed counts what trim left out of a request.
type trimmed struct {
	items int    // spans or points, which are refused
	why   string // of the first
	parts int    // attributes, ids, events, links and exemplars of those that are kept
}

// result describes the losses as a partial success.
func (t trimmed) result(lim limits) Result {
	r := Result{Rejected: t.items, Message: t.why}
	if t.parts > 0 {
		r.Message = joinMessages(r.Message, fmt.Sprintf("%d attributes, ids, events or links were left out: of one element at most %d attributes are kept, and %d events and links", t.parts, lim.attributes, lim.events))
	}
	return r
}

// trim returns a copy of a request without the excess, what it left out, and the
// estimated bytes of memory that decoding the copy takes. It refuses a request
// that is malformed or has too many elements.
func trim(b []byte, root kind, lim limits) (out []byte, left trimmed, cost int64, err error) {
	t := trimmer{lim: lim, out: make([]byte, 0, len(b))}
	_, err = t.message(b, root, 0)
	return t.out, t.trimmed, t.cost + int64(len(t.out)), err // pdata copies strings and bytes
}

type trimmer struct {
	trimmed
	lim      limits
	out      []byte
	elements int
	cost     int64
}

// The kinds of parts for which a message has a dropped count.
const (
	lostAttributes = iota
	lostEvents
	lostLinks
	numLost
)

// droppedCounts gives the field numbers of each message's dropped counts.
var droppedCounts = [numKinds][numLost]protowire.Number{resource: {2}, scope: {4}, span: {10, 12, 14}, event: {4}, link: {5}}

// openMessage is the state of the message that is being copied.
type openMessage struct {
	kind  kind
	depth int // of nested values
	// How many more may be kept. Identifying attributes have their own allowance.
	attributes, identifying, events int
	// What was left out here, and what the sender says it left out.
	lost, lostBefore [numLost]uint64
}

func (m *openMessage) isPoint() bool { return schema[m.kind].item && m.kind != span }

// message appends the fields of one message to t.out. If the whole message must
// be dropped, bad says why. The schema and limits.depth bound the recursion.
func (t *trimmer) message(b []byte, k kind, depth int) (bad string, err error) {
	m := openMessage{kind: k, depth: depth, events: t.lim.events}
	if k == resource {
		m.identifying = min(identifying(b), t.lim.attributes)
	}
	m.attributes = t.lim.attributes - m.identifying
	t.cost += schema[k].cost
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return "", malformed(schema[k].name, protowire.ParseError(n))
		}
		t.cost += schema[k].perField
		switch field := b[:n]; {
		case typ != protowire.BytesType:
			t.number(&m, num, typ, field)
		case schema[k].child[num] == none:
			bad = t.bytes(k, num, field)
		default:
			bad, err = t.child(&m, num, contents(field))
		}
		if bad != "" || err != nil {
			return bad, err
		}
		b = b[n:]
	}
	for what, num := range droppedCounts[k] {
		if m.lost[what] > 0 && num != 0 { // if a field occurs twice, the last one counts
			t.out = protowire.AppendVarint(protowire.AppendTag(t.out, num, protowire.VarintType), m.lostBefore[what]+m.lost[what])
		}
	}
	return "", nil
}

// contents returns the value of a well-formed, length-delimited field.
func contents(field []byte) []byte {
	_, _, n := protowire.ConsumeTag(field)
	v, _ := protowire.ConsumeBytes(field[n:])
	return v
}

// number copies a field that is not length-delimited.
func (t *trimmer) number(m *openMessage, num protowire.Number, typ protowire.Type, field []byte) {
	if what := slices.Index(droppedCounts[m.kind][:], num); what >= 0 && typ == protowire.VarintType {
		_, _, n := protowire.ConsumeTag(field)
		m.lostBefore[what], _ = protowire.ConsumeVarint(field[n:])
	}
	if schema[m.kind].numbers != 0 {
		t.cost += 16 // an unpacked number, in a growing slice
	}
	t.out = append(t.out, field...)
}

// bytes copies a string, an ID or a packed list.
func (t *trimmer) bytes(k kind, num protowire.Number, field []byte) (bad string) {
	size := len(contents(field))
	switch fits, needed := idFits(k, num, size); {
	case !fits && needed:
		return "a trace id has 16 bytes and a span id 8"
	case !fits:
		t.parts++
		return ""
	case num == schema[k].numbers:
		t.cost += 8 * int64(size)
	case slices.Contains(schema[k].strings[:], num):
		t.cost += 48
	}
	t.out = append(t.out, field...)
	return ""
}

// child copies the message v, which is field num of m, or leaves it out.
func (t *trimmer) child(m *openMessage, num protowire.Number, v []byte) (bad string, err error) {
	k, depth := schema[m.kind].child[num], m.depth
	if schema[k].element {
		if t.elements++; t.elements > t.lim.elements {
			return "", tooMany("elements (resources, scopes, metrics, points, spans …)", t.lim.elements)
		}
	}
	if !m.admit(k, v) {
		if m.isPoint() { // with fewer attributes it would belong to another series
			return fmt.Sprintf("a data point has more than %d attributes", t.lim.attributes), nil
		}
		t.leaveOut(m, k)
		return "", nil
	}
	if k == arrayValue || k == kvList {
		if depth++; depth > t.lim.depth {
			return fmt.Sprintf("the value of an attribute has more than %d levels", t.lim.depth), nil
		}
	}
	if m.kind == arrayValue {
		t.cost += arrayElementCost
	}
	switch bad, err = t.embed(num, v, k, depth); {
	case bad == "":
	case schema[k].item:
		t.items++
		t.why = cmp.Or(t.why, bad)
	case k == event || k == link || k == exemplar || k == keyValue && !m.isPoint() && m.kind != kvList:
		t.leaveOut(m, k)
	default:
		return bad, nil // m cannot do without it
	}
	return "", err
}

// admit reports whether m has room for one more child v of kind k.
func (m *openMessage) admit(k kind, v []byte) bool {
	var room *int
	switch {
	case k == keyValue && m.identifying > 0 && isIdentifying(v):
		room = &m.identifying
	case k == keyValue:
		room = &m.attributes
	case k == event || k == link:
		room = &m.events
	default:
		return true
	}
	*room--
	return *room >= 0
}

// leaveOut counts a child of kind k that m loses.
func (t *trimmer) leaveOut(m *openMessage, k kind) {
	t.parts++
	switch k {
	case keyValue:
		m.lost[lostAttributes]++
	case event:
		m.lost[lostEvents]++
	case link:
		m.lost[lostLinks]++
	}
}

// embed appends the message v as field num, or nothing if it is bad.
func (t *trimmer) embed(num protowire.Number, v []byte, k kind, depth int) (bad string, err error) {
	start, cost := len(t.out), t.cost
	if bad, err = t.message(v, k, depth); bad != "" || err != nil {
		t.out, t.cost = t.out[:start], cost
		return bad, err
	}
	// The length is known only now, so the header is inserted afterwards.
	header := protowire.AppendTag(make([]byte, 0, 16), num, protowire.BytesType)
	t.out = slices.Insert(t.out, start, protowire.AppendVarint(header, uint64(len(t.out)-start))...)
	return "", nil
}

// idFits reports whether a field has a valid size, if it is an ID. needed means that
// the message is useless without that ID.
func idFits(k kind, num protowire.Number, size int) (fits, needed bool) {
	const traceID, spanID = 16, 8
	want := 0
	switch {
	case (k == span || k == link) && num == 1:
		want, needed = traceID, true
	case (k == span || k == link) && num == 2:
		want, needed = spanID, true
	case k == span && num == 4, k == exemplar && num == 4:
		want = spanID
	case k == exemplar && num == 5:
		want = traceID
	}
	return want == 0 || size == 0 || size == want, needed
}

// identifying counts a resource's service.* attributes, which are kept in preference
// to others.
func identifying(resource []byte) (count int) {
	for len(resource) > 0 {
		num, typ, n := protowire.ConsumeField(resource)
		if n < 0 {
			return count
		}
		if num == 1 && typ == protowire.BytesType && isIdentifying(contents(resource[:n])) {
			count++
		}
		resource = resource[n:]
	}
	return count
}

// isIdentifying reports whether a KeyValue is a service.* attribute.
func isIdentifying(kv []byte) bool {
	for len(kv) > 0 {
		num, typ, n := protowire.ConsumeField(kv)
		if n < 0 {
			return false
		}
		if num == 1 && typ == protowire.BytesType {
			key := contents(kv[:n])
			return strings.HasPrefix(string(key), "service.") && len(key) < 32
		}
		kv = kv[n:]
	}
	return false
}
