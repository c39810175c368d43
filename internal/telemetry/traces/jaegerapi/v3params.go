package jaegerapi

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/report/timerange"
)

// paramsV3 are the parameters of an api_v3 request. Each has two spellings, such as
// query.serviceName and the older query.service_name, which Jaeger's UI still sends.
// An empty value counts as absent.
type paramsV3 struct{ url.Values }

// get returns a parameter by its camel-case name, and the spelling that the client
// used.
func (p paramsV3) get(name string) (value, as string) {
	for _, as := range []string{name, snake(name)} {
		if v := p.Get(as); v != "" {
			return v, as
		}
	}
	return "", name
}

// snake converts a camel-case name to snake case.
func snake(name string) string {
	var b strings.Builder
	for _, c := range name {
		if c >= 'A' && c <= 'Z' {
			b.WriteByte('_')
			c += 'a' - 'A'
		}
		b.WriteRune(c)
	}
	return b.String()
}

func malformed(as, value, want string) error {
	return badQuery("malformed parameter %s: %q is not %s", as, value, want)
}

func (p paramsV3) time(name string) (time.Time, error) {
	v, as := p.get(name)
	if v == "" {
		return time.Time{}, nil
	}
	t, err := time.Parse(time.RFC3339Nano, v)
	if err != nil {
		return t, malformed(as, v, "a time such as 2006-01-02T15:04:05Z")
	}
	return t, nil
}

func (p paramsV3) duration(name string) (time.Duration, error) {
	v, as := p.get(name)
	if v == "" {
		return 0, nil
	}
	d, err := timerange.ParseDuration(v)
	if err != nil || d < 0 {
		return 0, malformed(as, v, "a duration such as 1.2s, 100ms or 500us")
	}
	return d, nil
}

// bool validates a flag that has no effect here, because traces are always returned
// raw.
func (p paramsV3) bool(name string) error {
	v, as := p.get(name)
	if _, err := strconv.ParseBool(v); v != "" && err != nil {
		return malformed(as, v, "true or false")
	}
	return nil
}

// span reads a required time range.
func (p paramsV3) span(prefix, start, end string) (from, to time.Time, err error) {
	if from, err = p.time(prefix + start); err != nil {
		return from, to, err
	}
	if to, err = p.time(prefix + end); err != nil {
		return from, to, err
	}
	switch {
	case from.IsZero() || to.IsZero():
		return from, to, badQuery("parameters %s and %s are required", prefix+start, prefix+end)
	case !from.Before(to):
		return from, to, badQuery("%s must be before %s", prefix+start, prefix+end)
	}
	return from, to, nil
}

// hint reads the optional time range of a lookup by ID.
func (p paramsV3) hint() (start, end time.Time, err error) {
	if start, err = p.time("startTime"); err != nil {
		return start, end, err
	}
	if end, err = p.time("endTime"); err != nil {
		return start, end, err
	}
	return start, end, inOrder(start, end)
}

// query reads the parameters of a search. It refuses filters that it does not
// support, because ignoring them would give a plausible but wrong answer.
func (p paramsV3) query() (q Query, err error) {
	for _, name := range []string{"query.filter", "query.pagination.pageSize", "query.pagination.pageToken"} {
		if v, as := p.get(name); v != "" {
			return q, badQuery("%s is not supported: use query.attributes, and query.searchDepth for the number of traces", as)
		}
	}
	q.Tags = map[string]string{}
	q.Service, _ = p.get("query.serviceName")
	if q.Operation, _ = p.get("query.operationName"); q.Operation == "" {
		q.Operation, _ = p.get("query.spanName") // some versions of the page
	}
	if q.Start, q.End, err = p.span("query.", "startTimeMin", "startTimeMax"); err != nil {
		return q, err
	}
	q.End = q.End.Add(-1) // exclusive
	for name, d := range map[string]*time.Duration{"query.durationMin": &q.MinDuration, "query.durationMax": &q.MaxDuration} {
		if *d, err = p.duration(name); err != nil {
			return q, err
		}
	}
	if q.MaxDuration > 0 && q.MinDuration > q.MaxDuration {
		return q, badQuery("query.durationMin %v is more than query.durationMax %v", q.MinDuration, q.MaxDuration)
	}
	depth, as := p.get("query.searchDepth")
	if depth == "" {
		depth, as = p.get("query.numTraces") // its first name
	}
	if depth != "" {
		n, err := strconv.ParseUint(depth, 10, 31)
		if err != nil {
			return q, malformed(as, depth, "a number of traces")
		}
		q.Limit = int(n)
	}
	if err := p.bool("query.rawTraces"); err != nil {
		return q, err
	}
	attributes, as := p.get("query.attributes")
	return q, parseTagObject(as, attributes, q.Tags)
}
