package usage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

const (
	// Path takes reports at an agent's relay and at the manager's node API. A manager that does
	// not count consumers responds with 404.
	Path = "/v1/usage"
	// MediaType is the Content-Type of a report.
	MediaType = "application/vnd.binnacle.usage"
	// Attribute names the consumer on the server span of a managed node.
	Attribute = binnacle.AttrPrefix + "consumer"
	// MaxBytes bounds an encoded report, and MaxName the name of a consumer.
	MaxBytes, MaxName = 16 << 20, 256

	// A report begins with its kind.
	kindConsumers, kindObjectives = 1, 2
	// maxItems bounds each list of a report.
	maxItems = 1 << 18
)

// ErrReport is wrapped by the errors for bytes that are no report.
var ErrReport = errors.New("invalid usage report")

// Endpoint is an endpoint of one revision. Route is empty for requests that matched none.
type Endpoint struct {
	Method, Route string
	Revision      binnacle.Revision
	// Objective is set in a report of objectives. There, an empty Route stands for the service.
	Objective Objective
}

// State says what follows a report.
type State uint8

// The states. Their numbers are sent and stored.
const (
	// Unstated promises no further report. It is the state before Counter.Open, and that of all that versions up to 0.4 have stored.
	Unstated State = iota
	// Open promises a report for each step, until one is Closed.
	Open
	Closed
)

// Report has requests that ended within one step of ten seconds, and that no other report has.
//
//	report    kind, process, sequence, started, time, [consumer], [endpoint], [row]
//	endpoint  method, route, revision, and in kind 2 the bits of the target, the latency and the window in nanoseconds
//	row       consumer's index, endpoint's index, counts
//	counts    [status, reason, requests], [latency bucket, requests]
//
// Numbers are uvarints, and times are in Unix milliseconds. Lists and strings begin with their length.
// The state is the number of empty consumers that end the list and have no row.
type Report struct {
	// Objectives says that the report has verdicts in place of statuses, also for requests without
	// a consumer. Such reports have a Process of their own.
	Objectives bool
	// Process is random. Sequence numbers its reports from 1, so a repeated one is recognized and
	// a lost one is noticed.
	Process, Sequence uint64
	State             State
	// Started is when the process began, and Time when the report's last request had ended.
	Started, Time time.Time
	// Consumers has the empty name for the others.
	Consumers []string
	Endpoints []Endpoint
	Rows      []Row
}

// Row is the requests of one consumer to one endpoint. Both are indexes into the report's lists.
type Row struct {
	Consumer, Endpoint int
	Counts
}

// Clone returns a copy that shares no memory with r.
func (r *Report) Clone() *Report {
	c := *r
	c.Consumers, c.Endpoints, c.Rows = slices.Clone(r.Consumers), slices.Clone(r.Endpoints), slices.Clone(r.Rows)
	for i := range c.Rows {
		c.Rows[i].Counts = Counts{slices.Clone(r.Rows[i].Results), slices.Clone(r.Rows[i].latency)}
	}
	return &c
}

// AppendNumbers appends uvarints.
func AppendNumbers(b []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// AppendString appends s with its length.
func AppendString(b []byte, s string) []byte { return append(AppendNumbers(b, uint64(len(s))), s...) }

// Append encodes r.
func (r *Report) Append(b []byte) []byte {
	kind := uint64(kindConsumers)
	if r.Objectives {
		kind = kindObjectives
	}
	b = AppendNumbers(b, kind, r.Process, r.Sequence, uint64(r.Started.UnixMilli()), uint64(r.Time.UnixMilli()), uint64(len(r.Consumers))+uint64(r.State))
	for _, name := range r.Consumers {
		b = AppendString(b, name)
	}
	for range r.State {
		b = AppendString(b, "")
	}
	b = AppendNumbers(b, uint64(len(r.Endpoints)))
	for _, e := range r.Endpoints {
		b = AppendNumbers(AppendString(AppendString(b, e.Method), e.Route), uint64(e.Revision))
		if r.Objectives {
			b = e.Objective.append(b)
		}
	}
	b = AppendNumbers(b, uint64(len(r.Rows)))
	for _, row := range r.Rows {
		b = row.Append(AppendNumbers(b, uint64(row.Consumer), uint64(row.Endpoint)))
	}
	return b
}

// Append encodes c.
func (c Counts) Append(b []byte) []byte {
	b = AppendNumbers(b, uint64(len(c.Results)))
	for _, r := range c.Results {
		b = AppendNumbers(AppendString(AppendNumbers(b, uint64(r.Status)), string(r.Reason)), r.N)
	}
	b = AppendNumbers(b, uint64(len(c.latency)))
	for _, l := range c.latency {
		b = AppendNumbers(b, uint64(l.index), l.n)
	}
	return b
}

// Decoder reads the fields of reports and of stored counts.
type Decoder struct{ fields.Reader }

// NewDecoder returns one that reads b.
func NewDecoder(b []byte) Decoder { return Decoder{fields.Reader{Rest: b}} }

// Check returns the first error, wrapped in ErrReport.
func (d *Decoder) Check() error {
	if d.Err != nil {
		return fmt.Errorf("%w: %w", ErrReport, d.Err)
	}
	return nil
}

func (d *Decoder) fail(problem string) { d.Fail(errors.New(problem)) }

func (d *Decoder) below(limit int) int { return int(d.Below(limit)) }

// length reads the length of something whose items take at least a byte.
func (d *Decoder) length(limit int) int {
	n := d.Count(1)
	if n > limit {
		d.Fail(fields.ErrRange)
		return 0
	}
	return n
}

// Time reads Unix milliseconds.
func (d *Decoder) Time() time.Time { return time.UnixMilli(int64(d.Uvarint() & (1<<48 - 1))) }

// reasons spares an allocation for each known reason.
var reasons = func() map[string]reason.Reason {
	all := map[string]reason.Reason{"": ""}
	for _, d := range reason.All {
		all[string(d.Reason)] = d.Reason
	}
	return all
}()

// AddTo reads counts, and adds them to c.
func (d *Decoder) AddTo(c *Counts) {
	for n := d.length(MaxBytes); n > 0 && d.Err == nil; n-- {
		status, text := d.below(1<<16), d.Bytes()
		why, known := reasons[string(text)]
		if !known {
			why = reason.Reason(text)
		}
		c.addResult(Result{status, why, d.Uvarint()})
	}
	for n := d.length(1 << 8); n > 0 && d.Err == nil; n-- {
		c.addBucket(bucket{uint8(d.below(1 << 8)), d.Uvarint()})
	}
}

// Decode replaces r, and reuses its slices. It keeps no reference to b.
func (r *Report) Decode(b []byte) error {
	d := NewDecoder(b)
	if r.Objectives = OfObjectives(b); d.Uvarint() != kindConsumers && !r.Objectives {
		d.fail("its kind is unknown")
	}
	r.Process, r.Sequence, r.Started, r.Time = d.Uvarint(), d.Uvarint(), d.Time(), d.Time()
	for i := range resize(&r.Consumers, d.length(maxItems)) {
		if r.Consumers[i] = string(d.Bytes()); len(r.Consumers[i]) > MaxName {
			d.fail("a name is too long")
		}
	}
	for i := range resize(&r.Endpoints, d.length(maxItems)) {
		r.Endpoints[i] = Endpoint{Method: string(d.Bytes()), Route: string(d.Bytes()), Revision: binnacle.Revision(d.Uvarint())}
		if r.Objectives {
			r.Endpoints[i].Objective = d.objective()
		}
	}
	counted := 0 // the consumers up to the last that has a row
	for i := range resize(&r.Rows, d.length(maxItems)) {
		row := &r.Rows[i]
		row.Consumer, row.Endpoint = d.below(len(r.Consumers)), d.below(len(r.Endpoints))
		row.Reset()
		d.AddTo(&row.Counts)
		counted = max(counted, row.Consumer+1)
	}
	for r.State = Unstated; r.State < Closed && len(r.Consumers) > counted && r.Consumers[len(r.Consumers)-1] == ""; r.State++ {
		r.Consumers = r.Consumers[:len(r.Consumers)-1]
	}
	if len(d.Rest) > 0 {
		d.fail("bytes follow its end")
	}
	return d.Check()
}

func resize[T any](s *[]T, n int) []T {
	*s = slices.Grow((*s)[:0], n)[:n]
	return *s
}
