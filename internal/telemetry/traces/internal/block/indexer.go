package block

import (
	"strconv"
	"sync"

	"github.com/cespare/xxhash/v2"
)

// indexer builds the index of a block. Its buffers are reused.
type indexer struct {
	b      *Block
	order  []uint32
	firsts []uint32
	// One column for each attribute key and type. columns[0] holds the operations.
	columns  []indexColumn
	colOf    map[colKey]uint32
	shapes   shapeCache
	numbers  numbering
	numbered []uint64
	uses     []uint32              // of each value of a column; 0 between columns
	at       []uint32              // where the rows of a common value go
	rows     []uint32              // of all common terms
	common   map[uint64][][]uint32 // the row lists of each common term; nil means any row
	rare     []uint64
	mask     []uint64
	sums     []uint64 // hashes of strings, as they are needed
	summed   []bool
}

// indexColumn has the values of one attribute with their rows, in order.
type indexColumn struct {
	key    colKey
	rows   []uint32
	values []uint64 // attr.n
}

var indexers = sync.Pool{New: func() any {
	return &indexer{common: map[uint64][][]uint32{}, colOf: map[colKey]uint32{}}
}}

// NewIndex makes the index of a block.
func NewIndex(b *Block) Index {
	x := indexers.Get().(*indexer)
	defer indexers.Put(x)
	x.reset(b)
	x.order, x.firsts = b.byTrace(x.order, x.firsts)
	x.fillColumns()
	for i := range x.columns {
		x.addColumnTerms(i)
	}
	x.addGroupTerms()
	x.addFieldTerms()
	x.widenMixedTerms()
	out := Index{Durations: make([]byte, len(b.spans))}
	for i, row := range x.order {
		out.Durations[i] = durationClass(b.spans[row].duration())
	}
	out.Pages = x.pages()
	x.b = nil
	return out
}

func (x *indexer) reset(b *Block) {
	x.b = b
	x.columns, x.rows, x.rare = x.columns[:0], x.rows[:0], x.rare[:0]
	x.shapes = shapeCache{}
	clear(x.common)
	clear(x.colOf)
	if n := len(b.strs.list); cap(x.sums) < n {
		x.sums, x.summed = make([]uint64, n), make([]bool, n)
	} else {
		x.sums, x.summed = x.sums[:n], x.summed[:n]
		clear(x.summed)
	}
}

// fillColumns sorts the operations and attributes of all rows into columns. Counting
// one column at a time keeps the counters in the CPU cache.
func (x *indexer) fillColumns() {
	b := x.b
	x.newColumn(colKey{})
	entries := 0
	for row, i := range x.order {
		s := &b.spans[i]
		x.columns[0].put(uint32(row), uint64(b.resources[s.resource].service)<<32|uint64(s.name))
		attrs := b.attrsOf(s.attrs)
		for j, c := range x.columnsOf(attrs) {
			x.columns[c].put(uint32(row), attrs[j].n)
		}
		entries += 1 + len(attrs)
	}
	if cap(x.rows) < entries {
		x.rows = make([]uint32, 0, entries)
	}
}

func (c *indexColumn) put(row uint32, value uint64) {
	c.rows, c.values = append(c.rows, row), append(c.values, value)
}

// columnsOf returns the columns of the attributes of a span.
func (x *indexer) columnsOf(attrs []attr) []uint32 {
	if k := x.shapes.find(attrs); k != nil {
		return k.cols
	}
	return x.shapes.put(newShape(attrs, func(k colKey) uint32 {
		c, ok := x.colOf[k]
		if !ok {
			c = x.newColumn(k)
			x.colOf[k] = c
		}
		return c
	})).cols
}

func (x *indexer) newColumn(k colKey) uint32 {
	n := len(x.columns)
	if n < cap(x.columns) {
		x.columns = x.columns[:n+1] // reuse the old buffers
	} else {
		x.columns = append(x.columns, indexColumn{})
	}
	c := &x.columns[n]
	c.key, c.rows, c.values = k, c.rows[:0], c.values[:0]
	return uint32(n)
}

// addColumnTerms adds the terms of one column: common values with their rows, and
// rare ones by hash alone.
func (x *indexer) addColumnTerms(i int) {
	c := &x.columns[i]
	of := func(value uint64) uint64 { return x.hash(c.key, value) }
	numbers := c.values
	switch {
	case i == 0:
		of = func(value uint64) uint64 {
			return operationTerm(x.b.strs.list[value>>32], x.b.strs.list[uint32(value)])
		}
		numbers = x.dense(c.values)
	case c.key.typ == typeInt || c.key.typ == typeDouble:
		numbers = x.dense(c.values)
	}
	n := max(len(x.b.strs.list), len(c.values)) // an upper bound of numbers
	if len(x.uses) < n {
		x.uses, x.at = make([]uint32, n), make([]uint32, n)
	}
	for _, v := range numbers {
		x.uses[v]++
	}
	const met = 1 << 31 // marks a value in uses whose term has been added
	for j, v := range numbers {
		n := x.uses[v]
		if n&met == 0 {
			x.uses[v] |= met
			h := of(c.values[j])
			if n < commonRows {
				x.rare = append(x.rare, h)
				continue
			}
			x.at[v] = uint32(len(x.rows))
			x.rows = x.rows[:len(x.rows)+int(n)]
			x.add(h, x.rows[x.at[v]:])
		}
		if n&^met >= commonRows {
			x.rows[x.at[v]] = c.rows[j]
			x.at[v]++
		}
	}
	for _, v := range numbers {
		x.uses[v] = 0
	}
}

// dense maps values to small consecutive numbers. The result is valid until the next
// call.
func (x *indexer) dense(values []uint64) []uint64 {
	x.numbers.reset(len(values))
	x.numbered = x.numbered[:0]
	for _, v := range values {
		n := x.numbers.number(v)
		x.numbered = append(x.numbered, uint64(n))
	}
	return x.numbered
}

// hash is the hash of an attribute with its value.
func (x *indexer) hash(k colKey, value uint64) uint64 {
	var buf [32]byte
	var v uint64
	switch k.typ {
	case typeString:
		v = x.stringHash(value)
	case typeInt:
		v = xxhash.Sum64(strconv.AppendInt(buf[:0], int64(value), 10))
	default:
		v = xxhash.Sum64String(x.b.valueString(attr{key: k.key, typ: k.typ, n: value}))
	}
	return tagHash(x.stringHash(uint64(k.key)), v)
}

func (x *indexer) stringHash(i uint64) uint64 {
	if !x.summed[i] {
		x.sums[i], x.summed[i] = xxhash.Sum64String(x.b.strs.list[i]), true
	}
	return x.sums[i]
}

// add gives a term more rows.
func (x *indexer) add(h uint64, rows []uint32) {
	if lists, ok := x.common[h]; !ok || lists != nil {
		x.common[h] = append(lists, rows)
	}
}

// addGroupTerms adds the terms that spans inherit from their resources and scopes.
func (x *indexer) addGroupTerms() {
	b := x.b
	resource := x.bucket(len(b.resources), func(s *span) uint32 { return s.resource })
	for i, rows := range resource {
		r := &b.resources[i]
		x.add(serviceTerm(b.strs.list[r.service]), rows)
		for _, a := range b.attrsOf(r.attrs) {
			x.add(x.hash(colKey{a.key, a.typ}, a.n), rows)
		}
	}
	scope := x.bucket(len(b.scopes), func(s *span) uint32 { return s.scope })
	for i, rows := range scope {
		x.add(tagHashOf("otel.scope.name", b.strs.list[b.scopes[i].name]), rows)
		x.add(tagHashOf("otel.scope.version", b.strs.list[b.scopes[i].version]), rows)
	}
}

// addFieldTerms adds the derived tags for span kind and status.
func (x *indexer) addFieldTerms() {
	b := x.b
	kinds := x.bucket(256, func(s *span) uint32 { return uint32(s.kind | s.status<<4) })
	for i, rows := range kinds {
		if len(rows) == 0 {
			continue
		}
		s := span{kind: uint8(i) & 15, status: uint8(i) >> 4}
		for _, tag := range []string{"error", "span.kind", "otel.status_code"} {
			x.add(tagHashOf(tag, derivedTags[tag](b, &s)), rows)
		}
	}
	messages := map[uint32][]uint32{}
	for row, i := range x.order {
		if m := b.spans[i].message; m != 0 {
			messages[m] = append(messages[m], uint32(row))
		}
	}
	for m, rows := range messages {
		x.add(tagHashOf("otel.status_description", b.strs.list[m]), rows)
	}
}

// widenMixedTerms handles terms that are both common and rare, such as a resource
// attribute that a few other spans also carry. A posting would miss the rare rows,
// so such a term matches any row.
func (x *indexer) widenMixedTerms() {
	var maybe [1 << 10]uint64 // a filter on 16 bits of the hash, which avoids most map lookups
	for h := range x.common {
		maybe[h>>22&1023] |= 1 << (h & 63)
	}
	for _, h := range x.rare {
		if maybe[h>>22&1023]>>(h&63)&1 == 0 {
			continue
		}
		if _, ok := x.common[h]; ok {
			x.common[h] = nil
		}
	}
}

// bucket groups the rows by of(span), which must be below n.
func (x *indexer) bucket(n int, of func(*span) uint32) [][]uint32 {
	ends := make([]uint32, n+1)
	for i := range x.b.spans {
		ends[of(&x.b.spans[i])+1]++
	}
	for i := 1; i <= n; i++ {
		ends[i] += ends[i-1]
	}
	all := make([]uint32, len(x.order))
	out := make([][]uint32, n)
	for i := range out {
		out[i] = all[ends[i]:ends[i]:ends[i+1]]
	}
	for row, i := range x.order {
		k := of(&x.b.spans[i])
		out[k] = append(out[k], uint32(row))
	}
	return out
}
