package budget

// Cost estimates the peak memory of processing a body, in bytes for each of its bytes.
// Punctuation stands for what a decoder builds: the 8 bytes of {"a":1}, become a map
// of over 300. Punctuation within strings counts too, which errs on the safe side.
type Cost struct {
	each    int32 // any byte
	escaped int32 // added for a byte that JSON writes as \u00XX
	object  int32 // added for {
	value   int32 // added for each of [ , :
	tag     int32 // added for <, and a quarter of it for =
	path    int32 // for each byte of an unusually long path; see paths
}

// The costs of the steps that a body can go through. BenchmarkBodyCosts in package
// engine compares them with the heap.
var (
	// Copy is one copy in a buffer that grows by doubling.
	Copy = Cost{each: 3}
	// Bytes is reading a body and handing it to a script.
	Bytes = Cost{each: 6}
	// Text is reading a body and writing it as JSON, without building its values.
	Text = Cost{each: 8, escaped: 24}
	// JSON is decoding a document into maps and encoding it again.
	JSON = Cost{each: 8, escaped: 24, object: 300, value: 56}
	// XML is the same for XML and RSS.
	XML = Cost{each: 8, tag: 400}
	// Tree is another form of the decoded values, as flatmap and Lua build.
	Tree = Cost{each: 2, object: 300, value: 150, tag: 200}
	// Validation is the errors of a JSON schema, of which each value can cause one.
	Validation = Cost{value: 300, path: 8}
	// YAML is encoding the decoded values as YAML.
	YAML = Cost{each: 16, object: 300, value: 300, tag: 300, path: 1}
)

// Sum returns the cost of several steps.
func Sum(steps ...Cost) (sum Cost) {
	for _, c := range steps {
		sum = Cost{sum.each + c.each, sum.escaped + c.escaped, sum.object + c.object, sum.value + c.value, sum.tag + c.tag, sum.path + c.path}
	}
	return sum
}

// The classes of bytes.
const (
	plain = iota
	escaped
	widened // may double or triple in JSON: white space, and invalid UTF-8
	object
	value
	tag
	attribute
)

var classes = func() (class [256]uint8) {
	for b := range class {
		switch {
		case b == '\n', b == '\r', b == '\t', b >= 0x80:
			class[b] = widened
		case b < ' ', b == '>', b == '&':
			class[b] = escaped
		}
	}
	class['{'], class['['], class[','], class[':'], class['<'], class['='] = object, value, value, value, tag, attribute
	return class
}()

// least returns the lowest cost of n bytes.
func (c *Cost) least(n int64) int64 { return n * int64(c.each) }

// of returns the cost of a part of a body.
func (c *Cost) of(part []byte) int64 {
	cost := c.least(int64(len(part)))
	if *c == (Cost{each: c.each}) {
		return cost
	}
	added := [8]int32{plain: 0, escaped: c.escaped, widened: c.escaped / 4, object: c.object, value: c.value, tag: c.tag + c.escaped, attribute: c.tag / 4}
	for _, b := range part {
		cost += int64(added[classes[b]%8])
	}
	return cost
}
