package wire

import "fmt"

// LimitError says which limit a request is over.
type LimitError struct {
	What  string
	Limit int
}

func (e *LimitError) Error() string { return fmt.Sprintf("more than %d %s", e.Limit, e.What) }

// Limits bound one request. All are inclusive.
type Limits struct {
	Elements   int // resources, scopes, metrics, points, spans …
	Attributes int // of one parent
	Events     int // events and links of one span
	Depth      int // of nested values
	// Memory is called with the new total before the request takes more memory. An
	// error stops the read.
	Memory func(total int64) error
}

// elementsPerExemplar gives the exemplars of a request a limit of their own: that of the elements, divided by it.
const elementsPerExemplar = 2

// Wire types. The tag of a field is its number and its type.
const (
	varintType  = 0
	fixed64Type = 1
	bytesType   = 2
	fixed32Type = 5
	invalidType = 7
)

// tagOldScope is the field in which OTLP before 0.19 kept the scopes of a resource.
const tagOldScope = 1000<<3 | bytesType

// read makes one pass over c.body and returns c with the findings.
func (m *Metrics) read(c checker) (checker, error) {
	m.reset()
	c.held += m.Bytes()
	r := reader{checker: c, m: m}
	err := r.request(c.body)
	return r.checker, err
}

// reader walks one request of metrics. It checks the fields and keeps views of them.
//
// Source: opentelemetry-proto v1, metrics.
type reader struct {
	checker
	m         *Metrics
	exemplars int // counts also those that are cut
}

// checker is the state of one pass over a request. It enforces the limits, and reads
// the messages that metrics and traces share. The result of a pass is usable only if
// nothing was cut and nothing was unusual.
type checker struct {
	body     []byte
	lim      Limits
	elements int
	held     int64 // bytes of memory that the request takes

	// unusual means that pdata must re-encode or refuse the request. The pass still
	// visits every message that pdata would decode, to enforce the limits first.
	unusual   bool
	pdataCost int64 // estimated bytes that pdata needs, apart from elements and strings

	cuts     []bool         // by offset in body: a field to remove starts here
	counts   map[int][]byte // by offset of a message: dropped counts to append to it
	omitted  Omitted
	exceeded *LimitError // the first limit that caused a cut
}

// once records a message that usually occurs once in its parent. A repetition is
// unusual and counts as an element.
func (c *checker) once(seen *bool) error {
	if !*seen {
		*seen = true
		return nil
	}
	c.unusual = true
	return c.element()
}

// element counts a message.
func (c *checker) element() error {
	if c.elements++; c.elements > c.lim.Elements {
		return &LimitError{"elements (resources, scopes, metrics, points, spans …)", c.lim.Elements}
	}
	return nil
}

// reserve asks Limits.Memory for more memory.
func (c *checker) reserve(more int64) error {
	c.held += more
	if c.lim.Memory == nil {
		return nil
	}
	return c.lim.Memory(c.held)
}

// grow makes room in a list for n more elements of the given size, if the memory
// limit allows.
func grow[T any](c *checker, list *[]T, n int, size int64) error {
	if len(*list)+n <= cap(*list) {
		return nil
	}
	more := max(n, cap(*list), 16)
	if err := c.reserve(int64(more) * size); err != nil {
		return err
	}
	// slices.Grow would round the capacity up, beyond the memory that was reserved.
	*list = append(make([]T, 0, cap(*list)+more), *list...)
	return nil
}

func (r *reader) request(b []byte) error {
	w := walk{b: b}
	for r.next(&w) {
		if w.tag != 1<<3|bytesType {
			r.unusual = true
			continue
		}
		if err := r.resourceMetrics(w.v); err != nil {
			return err
		}
	}
	return w.err("request")
}

func (r *reader) resourceMetrics(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	m := r.m
	if err := grow(&r.checker, &m.Resources, 1, resourceBytes); err != nil {
		return err
	}
	res := Resource{raw: b}
	from := len(m.metrics)
	described := false
	w := walk{b: b}
	for r.next(&w) { // pdata writes the resource last, protobuf first
		var err error
		switch w.tag {
		case 1<<3 | bytesType:
			if err := r.once(&described); err != nil {
				return err
			}
			res.desc = w.v
			res.Attrs, _, err = r.resource(&m.attrs, w.v)
		case 2<<3 | bytesType:
			err = r.scopeMetrics(w.v)
		case tagOldScope:
			r.unusual = true
			err = r.scopeMetrics(w.v)
		case 3<<3 | bytesType: // schema URL
		default:
			r.unusual = true
		}
		if err != nil {
			return err
		}
	}
	res.Metrics = m.metrics[from:len(m.metrics):len(m.metrics)]
	m.Resources = append(m.Resources, res)
	return w.err("resource")
}

func (r *reader) scopeMetrics(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	from := len(r.m.metrics)
	var sc scope
	described := false
	w := walk{b: b}
	for r.next(&w) {
		var err error
		switch w.tag {
		case 1<<3 | bytesType:
			if err := r.once(&described); err != nil {
				return err
			}
			sc, err = r.scope(w.v)
		case 2<<3 | bytesType:
			err = r.metric(w.v)
		case 3<<3 | bytesType: // schema URL
		default:
			r.unusual = true
		}
		if err != nil {
			return err
		}
	}
	for i := range r.m.metrics[from:] {
		r.m.metrics[from+i].Scope, r.m.metrics[from+i].ScopeVersion = sc.name, sc.version
	}
	return w.err("scope")
}

// typeOf says which field of a Metric holds points of which type.
var typeOf = [16]Type{5: Gauge, 7: Sum, 9: Histogram, 10: Exponential, 11: Summary}

func (r *reader) metric(b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	m := r.m
	if err := grow(&r.checker, &m.metrics, 1, metricBytes); err != nil {
		return err
	}
	met := Metric{}
	var metadata attrRun
	w := walk{b: b}
	for r.next(&w) {
		switch field := w.tag >> 3; {
		case w.tag&7 != bytesType:
			r.unusual = true
		case field == 1:
			met.Name = view(w.v)
		case field == 2:
			met.Description = view(w.v)
		case field == 3:
			met.Unit = view(w.v)
		case field == 12: // metadata
			if _, err := metadata.admit(&r.checker, "metric", w.v, w.field()); err != nil {
				return err
			}
		case field >= uint64(len(typeOf)) || typeOf[field] == None:
			r.unusual = true
		default:
			r.unusual = r.unusual || met.Type != None
			met.Type = typeOf[field]
			if err := r.data(&met, w.v); err != nil {
				return err
			}
		}
	}
	m.metrics = append(m.metrics, met)
	return w.err("metric")
}

// data reads a Gauge, Sum or other message of type met.Type.
func (r *reader) data(met *Metric, b []byte) error {
	if err := r.element(); err != nil {
		return err
	}
	from := len(r.m.points)
	w := walk{b: b}
	for r.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType:
			if err := r.point(met.Type, w.v); err != nil {
				if err := r.reject(w.field(), err); err != nil {
					return err
				}
			}
		case 2<<3 | varintType:
			if met.Type == Gauge || met.Type == Summary {
				r.unusual = true
			}
			met.Temporality = Unspecified
			if t := int32(w.n); t == int32(Delta) || t == int32(Cumulative) {
				met.Temporality = Temporality(t)
			}
		case 3<<3 | varintType:
			if met.Type != Sum {
				r.unusual = true
			}
			met.Monotonic = w.n != 0
		default:
			r.unusual = true
		}
	}
	met.Points = r.m.points[from:len(r.m.points):len(r.m.points)]
	return w.err("metric")
}
