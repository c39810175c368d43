package block

import "math/bits"

// A block's index maps terms to rows, so that a search can skip most blocks. A row
// is a span, in the order on disk. A term is the 64-bit hash of an operation, a
// service, a derived tag, or an attribute with its value.
//
// The top bits of the hash split the index into pages. The store keeps the same page
// of all blocks of an hour together, so a search for a term reads one short key
// range:
//
//	+--------------+-------+--------------+------------------------------+---
//	| size:uvarint | bloom | terms:uvarint| hash:4, size:uvarint, posting | …
//	+--------------+-------+--------------+------------------------------+---
//
// Most terms occur in few rows and go into the Bloom filter. The others have a
// posting, the exact set of their rows, under the lower half of their hash.
//
//	posting = kind:byte, then by kind:
//	  0  nothing: in any row
//	  1  rows, as uvarints, each less the one before less one
//	  2  a bit for each row, 64-bit words
//	  3  the rows that it is not in, as 1
//
// A block of few spans has one page, smallPage, for all hashes.
const (
	postingAny = iota
	postingRows
	postingBits
	postingExcept
)

const (
	indexPages = 64
	smallPage  = indexPages
	// smallSpans is the largest block with a single page. More pages would be nearly
	// empty.
	smallSpans = 1024
	// commonRows is how many rows a term needs to get a posting.
	commonRows = 8
)

func pageOf(h uint64) int { return int(h >> 58) }

// Operations and services are hashed under keys that no attribute should have. A
// collision would only make a search read more blocks.
func operationTerm(service, name string) uint64 { return tagHashOf("\x00operation\x00"+service, name) }
func serviceTerm(service string) uint64         { return tagHashOf("\x00service", service) }

// Index is the encoded index of a block.
type Index struct {
	Pages     [][]byte // indexPages of them, or one for all
	Durations []byte   // a class for each row
}

// Size estimates the bytes of the index with its keys.
func (x *Index) Size() int {
	n := len(x.Durations)
	for _, p := range x.Pages {
		n += len(p) + 24
	}
	return n
}

// PageNumber returns the number under which Pages[i] must be stored.
func (x *Index) PageNumber(i int) byte {
	if len(x.Pages) == 1 {
		return smallPage
	}
	return byte(i)
}

// durationClass maps nanoseconds to one of 256 ascending classes. There are eight
// per doubling, from a microsecond to half an hour.
func durationClass(d uint64) byte {
	const lowest = 10 // bits
	n := bits.Len64(d)
	if n <= lowest {
		return 0
	}
	c := (n-lowest)<<3 | int(d>>(n-4)&7)
	return byte(min(c, 255))
}
