package wire

import (
	"unsafe"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
)

// Logs is one request of log records. They are only forwarded, so it keeps no more of a record
// than its place in the request. Like Metrics, it is valid only while the request's bytes are
// unchanged. The zero value is ready.
type Logs struct {
	Resources []ResourceLogs

	attrs []Attr // of all resources
}

// ResourceLogs holds the log records of one resource.
type ResourceLogs struct {
	// Attrs may be modified without affecting the request's bytes.
	Attrs Attrs

	records     int    // not counting those that RemoveReserved took out
	reserved    int    // records with a reserved attribute
	reservedKey string // the first such key
	raw         []byte // of the ResourceLogs message
	desc        []byte // of the Resource message in it
	filtered    bool   // by RemoveReserved
}

// Records returns how many log records l has.
func (l *Logs) Records() (n int) {
	for i := range l.Resources {
		n += l.Resources[i].records
	}
	return n
}

// Records returns how many log records r has.
func (r *ResourceLogs) Records() int { return r.records }

// RemoveReserved takes out the records that have reserved attributes. It returns how many
// there were, and the first such key.
func (r *ResourceLogs) RemoveReserved() (removed int, key string) {
	removed, r.reserved = r.reserved, 0
	r.records -= removed
	r.filtered = r.filtered || removed > 0
	return removed, r.reservedKey
}

// Decode does for log records what Metrics.Decode does for metrics.
func (l *Logs) Decode(b []byte, lim Limits) (Omitted, error) {
	omitted, err := decode(b, lim, l.read, normalLogs)
	if err != nil {
		*l = Logs{}
	}
	return omitted, err
}

func normalLogs(b []byte) ([]byte, error) {
	req := plogotlp.NewExportRequest()
	if err := req.UnmarshalProto(b); err != nil {
		return nil, err
	}
	return req.MarshalProto()
}

// AppendRequest encodes l, with any changes, as an ExportLogsServiceRequest.
func (l *Logs) AppendRequest(b []byte) []byte {
	const attrsField = 6
	for i := range l.Resources {
		res := &l.Resources[i]
		whole := appendResource(nil, res.Attrs, res.desc, res.raw)
		if res.filtered {
			whole = trimScopes(whole, func(c *checker, record *walk) { c.cutIfReserved(record, attrsField) })
		}
		b = appendMessage(b, 1, whole)
	}
	return b
}

// read makes one pass over c.body and returns c with the findings.
//
// Source: opentelemetry-proto v1, logs.
func (l *Logs) read(c checker) (checker, error) {
	*l = Logs{}
	w := walk{b: c.body}
	for c.next(&w) {
		if w.tag != 1<<3|bytesType {
			c.unusual = true
		} else if err := l.readResource(&c, w.v); err != nil {
			return c, err
		}
	}
	return c, w.err("request")
}

func (l *Logs) readResource(c *checker, b []byte) (err error) {
	if err := c.element(); err != nil {
		return err
	}
	if err := grow(c, &l.Resources, 1, int64(unsafe.Sizeof(ResourceLogs{}))); err != nil {
		return err
	}
	res := ResourceLogs{raw: b}
	described := false
	w := walk{b: b}
	for err == nil && c.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType:
			if err = c.once(&described); err == nil {
				res.desc = w.v
				res.Attrs, _, err = c.resource(&l.attrs, w.v)
			}
		case 2<<3 | bytesType, tagOldScope:
			c.unusual = c.unusual || w.tag == tagOldScope
			err = res.readScope(c, w.v)
		case 3<<3 | bytesType: // the schema
		default:
			c.unusual = true
		}
	}
	if err != nil {
		return err
	}
	l.Resources = append(l.Resources, res)
	return w.err("resource")
}

func (r *ResourceLogs) readScope(c *checker, b []byte) error {
	err := c.element()
	described := false
	w := walk{b: b}
	for err == nil && c.next(&w) {
		switch w.tag {
		case 1<<3 | bytesType:
			if err = c.once(&described); err == nil {
				_, err = c.scope(w.v)
			}
		case 2<<3 | bytesType:
			if err = r.readRecord(c, w.v); err != nil {
				err = c.reject(w.field(), err)
			}
		case 3<<3 | bytesType: // the schema
		default:
			c.unusual = true
		}
	}
	if err != nil {
		return err
	}
	return w.err("scope")
}

func (r *ResourceLogs) readRecord(c *checker, b []byte) error {
	var (
		attrs       attrRun
		dropped     uint32
		reservedKey string
		hasBody     bool
	)
	err := c.element()
	w := walk{b: b}
	for err == nil && c.next(&w) {
		switch w.tag {
		case 5<<3 | bytesType:
			c.unusual, hasBody = c.unusual || hasBody, true
			err = c.anyValue(w.v, 0)
		case 6<<3 | bytesType:
			var key string
			if key, err = attrs.admit(c, "log record", w.v, w.field()); reserved(key) {
				reservedKey = key
			}
		case 7<<3 | varintType:
			dropped = uint32(w.n)
		case 9<<3 | bytesType, 10<<3 | bytesType: // a record is still useful without its trace and span id
			if size := len(w.v); size != 0 && (w.tag>>3 == 9 && size != 16 || w.tag>>3 == 10 && size != 8) {
				err = c.omit(w.field())
			}
		case 1<<3 | fixed64Type, 11<<3 | fixed64Type: // times
		case 2<<3 | varintType, 3<<3 | bytesType: // the severity
		case 8<<3 | fixed32Type, 12<<3 | bytesType: // flags and event name
		default:
			c.unusual = true
		}
	}
	if err != nil {
		return err
	}
	r.records++
	if reservedKey != "" {
		if r.reserved++; r.reserved == 1 {
			r.reservedKey = reservedKey
		}
	}
	if err := w.err("log record"); err != nil {
		return err
	}
	return c.countDropped(b, 7, dropped, attrs.cut)
}
