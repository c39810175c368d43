package wire

// This file removes the points and spans with reserved attributes from an encoded
// resource that Read has checked. It marks and copies as trim.go does.

// withoutReservedPoints filters a ResourceMetrics message.
func withoutReservedPoints(resource []byte) []byte {
	return trimScopes(resource, func(c *checker, metric *walk) {
		for data := (walk{b: metric.v}); c.next(&data); {
			of := typeOf[data.tag>>3]
			if of == None {
				continue
			}
			for point := (walk{b: data.v}); c.nextMessage(&point, 1); {
				c.cutIfReserved(&point, fieldsOf[of].attrs)
			}
		}
	})
}

// withoutReservedSpans filters a ResourceSpans message.
func withoutReservedSpans(resource []byte) []byte {
	const attrsField = 9
	return trimScopes(resource, func(c *checker, span *walk) { c.cutIfReserved(span, attrsField) })
}

// trimScopes calls mark for each metric or span of a resource, and returns a copy
// without the marked fields.
func trimScopes(resource []byte, mark func(*checker, *walk)) []byte {
	c := &checker{body: resource, cuts: make([]bool, len(resource))}
	for scope := (walk{b: resource}); c.nextMessage(&scope, 2); {
		for item := (walk{b: scope.v}); c.nextMessage(&item, 2); {
			mark(c, &item)
		}
	}
	return c.appendTrimmed(make([]byte, 0, len(resource)), resource)
}

// cutIfReserved marks the current field of item if it has a reserved attribute.
func (c *checker) cutIfReserved(item *walk, attrsField uint64) {
	for kv := (walk{b: item.v}); c.nextMessage(&kv, attrsField); {
		if a, _ := parseAttr(kv.v); reserved(a.Key) {
			c.cuts[c.offset(item.field())] = true
			return
		}
	}
}

// nextMessage advances w to the next message with the given field number.
func (c *checker) nextMessage(w *walk, field uint64) bool {
	for c.next(w) {
		if w.tag == field<<3|bytesType {
			return true
		}
	}
	return false
}
