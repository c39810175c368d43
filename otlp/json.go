package otlp

import (
	"bytes"
	"context"
	"encoding/hex"
	"regexp"
	"strings"
)

// idField matches an ID field in JSON. It cannot match inside a string, where quotes
// are escaped.
var idField = regexp.MustCompile(`"(traceId|trace_id|spanId|span_id|parentSpanId|parent_span_id)"\s*:\s*"([^"\\]*)"`)

// emptyBadIDs empties malformed IDs in place, because the decoder would refuse the whole
// request for one. The store then refuses only that span.
func emptyBadIDs(b []byte) {
	for m := idField.FindSubmatchIndex(b); m != nil; m = idField.FindSubmatchIndex(b) {
		name, value := b[m[2]:m[3]], b[m[4]:m[5]]
		size := 8
		if bytes.HasPrefix(name, []byte("trace")) {
			size = 16
		}
		id, err := hex.DecodeString(string(value))
		if err != nil || len(id) != size {
			copy(b[m[4]:], `"`+strings.Repeat(" ", len(value)))
		}
		b = b[m[1]:]
	}
}

// isAttribute reports whether the text after a brace begins an attribute or its value.
func isAttribute(b []byte) bool {
	b, isName := bytes.CutPrefix(bytes.TrimLeft(b, " \t\r\n"), []byte(`"`))
	if !isName {
		return false
	}
	name, _, _ := bytes.Cut(b, []byte(`"`))
	return string(name) == "key" || bytes.HasSuffix(name, []byte("Value"))
}

// jsonCost estimates the bytes of memory that decoding a JSON request takes, and
// refuses one that is too deep or too costly. Every object but an attribute
// counts as the largest message. It leaves validation to the decoder.
func jsonCost(b []byte, lim limits) (int64, error) {
	const (
		objectCost    = 240
		attributeCost = 64
		listCost      = 16
		// A request is 16 levels deep above the values of an attribute, and
		// each level of those is four in JSON:
		// {"arrayValue":{"values":[{
		baseDepth, perDepth = 20, 4
	)
	var (
		cost  = int64(len(b)) * 3 / 2
		depth int
		max   = baseDepth + perDepth*lim.depth
	)
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			for i++; i < len(b) && b[i] != '"'; i++ {
				if b[i] == '\\' {
					i++
				}
			}
		case '{', '[':
			if depth++; depth > max {
				return 0, tooMany("levels of nested values", lim.depth)
			}
			if isAttribute(b[i+1:]) {
				cost += attributeCost
			} else {
				cost += objectCost
			}
		case '}', ']':
			depth--
		case ',':
			cost += listCost
		}
		if cost > lim.cost {
			return 0, tooCostly(lim.cost)
		}
	}
	return cost, nil
}

// throughJSON converts a JSON request to protobuf. JSON requests are rare and small,
// and converting them is the simplest way to apply the same limits.
func throughJSON(ctx context.Context, body []byte, lim limits, sh *share, unmarshal func([]byte) error, marshal func() ([]byte, error)) ([]byte, error) {
	cost, err := jsonCost(body, lim)
	if err != nil {
		return nil, err
	}
	if err := sh.grow(ctx, cost); err != nil {
		return nil, err
	}
	emptyBadIDs(body)
	if err := unmarshal(body); err != nil {
		return nil, refuse(badRequest, "the request is not OTLP JSON: %w", err)
	}
	again, err := marshal()
	if err != nil {
		return nil, refuse(badRequest, "the request is not OTLP JSON: %w", err)
	}
	return again, nil
}
