package traces

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/report/timerange"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces/internal/block"
)

// Rule keeps a share of the traces that it matches. It matches a trace if one span
// meets all its conditions.
type Rule struct {
	// Name is the rule's label in metrics: lower-case letters, digits, "-" and "_".
	Name string
	// Share of the traces that are kept, 0 to 1.
	Share      float64
	conditions []condition
	// explicit says that a condition selects failed or slow requests. Other rules never drop them.
	explicit bool
}

// Rules are tried in order, and the first match decides. A trace without a match is
// kept. So is one with a failed or slow request of our gateway, unless a rule that names
// failures or slowness drops it.
type Rules []Rule

// condition tests one span.
type condition func(block.Span) bool

// maxRules is the size of the bit set that records a trace's matches.
const maxRules = 64

// ParseRules parses sampling rules. Each text holds one or more, separated by ";" or
// line breaks:
//
//	errors: status=error keep=100%
//	slow:   duration>=1s keep=100%
//	health: service=gateway route=/health* keep=0.1%
//	rest:   keep=5%
//
// A condition is KEY=VALUE or KEY!=VALUE; "*" in the value stands for any text,
// and a value with spaces stands in double quotes. The keys are service,
// operation (the span's name), route (http.route), status (error, ok, unset,
// an HTTP status such as 404, or a class such as 5xx), and every key with a dot
// in it, which is an attribute of the span or its resource. duration is
// compared by >=, >, <= and <.
//
// The error names the rule and what is wrong with it.
func ParseRules(texts ...string) (Rules, error) {
	var rules Rules
	for _, text := range texts {
		for _, line := range splitOutside(text, ";\n") {
			if strings.TrimSpace(line) == "" {
				continue
			}
			r, err := parseRule(line)
			if err != nil {
				return nil, fmt.Errorf("rule %q: %w", strings.TrimSpace(line), err)
			}
			if slices.ContainsFunc(rules, func(o Rule) bool { return o.Name == r.Name }) {
				return nil, fmt.Errorf("rule %q: a rule named %q already exists", strings.TrimSpace(line), r.Name)
			}
			rules = append(rules, r)
		}
	}
	if len(rules) > maxRules {
		return nil, fmt.Errorf("%d rules: want at most %d", len(rules), maxRules)
	}
	return rules, nil
}

var ruleName = regexp.MustCompile(`^[a-z0-9_-]{1,40}$`)

// unmatched is the rule label in metrics for traces that match no rule.
const unmatched = "unmatched"

func parseRule(line string) (r Rule, err error) {
	name, rest, ok := strings.Cut(line, ":")
	r.Name = strings.TrimSpace(name)
	if !ok || !ruleName.MatchString(r.Name) || r.Name == unmatched {
		return r, errors.New(`want "NAME: CONDITIONS keep=PERCENT%", where NAME consists of lower-case letters, digits, "-" and "_"`)
	}
	kept := false
	for _, word := range splitOutside(rest, " \t\r") {
		if word == "" {
			continue
		}
		if share, ok := strings.CutPrefix(word, "keep="); ok {
			if kept {
				return r, errors.New("keep= is given twice")
			}
			kept = true
			if r.Share, err = parseShare(share); err != nil {
				return r, err
			}
			continue
		}
		c, err := parseCondition(word)
		if err != nil {
			return r, err
		}
		r.conditions = append(r.conditions, c)
		r.explicit = r.explicit || explicitForm.MatchString(word)
	}
	if !kept {
		return r, errors.New("keep= is missing: specify the percentage to keep, such as keep=10%")
	}
	return r, nil
}

// explicitForm matches the conditions that select failed or slow requests.
var explicitForm = regexp.MustCompile(`^((status|http\.response\.status_code)="?(error|4|5)|duration>|(binnacle\.(reason|slow)|error\.type)=|binnacle\.reason!=)`)

// notable reports whether a gateway has marked a span as failed or slow.
func notable(s block.Span) bool {
	_, failed := s.Attr(reason.Attribute)
	_, slow := s.Attr(reason.AttributeSlow)
	return failed || slow
}

func parseShare(text string) (float64, error) {
	digits, ok := strings.CutSuffix(text, "%")
	p, err := strconv.ParseFloat(digits, 64)
	if !ok || err != nil || !(p >= 0 && p <= 100) {
		return 0, fmt.Errorf("keep=%s: want a percentage from 0%% to 100%%", text)
	}
	return p / 100, nil
}

var conditionForm = regexp.MustCompile(`^([A-Za-z0-9_.@/-]+)(!=|>=|<=|=|>|<)(.*)$`)

func parseCondition(word string) (condition, error) {
	m := conditionForm.FindStringSubmatch(word)
	if m == nil {
		return nil, fmt.Errorf("%q is not a condition: want KEY=VALUE, KEY!=VALUE or duration>=TIME", word)
	}
	key, op, value := m[1], m[2], m[3]
	if strings.HasPrefix(value, `"`) {
		unquoted, err := strconv.Unquote(value)
		if err != nil {
			return nil, fmt.Errorf("%s: the quotes do not match", word)
		}
		value = unquoted
	}
	if key == "duration" {
		return durationCondition(op, value)
	}
	if op != "=" && op != "!=" {
		return nil, fmt.Errorf("%s: only duration can be compared with %s", word, op)
	}
	c, err := textCondition(key, value)
	if err != nil {
		return nil, err
	}
	if op == "!=" {
		return func(s block.Span) bool { return !c(s) }, nil
	}
	return c, nil
}

func durationCondition(op, value string) (condition, error) {
	want, err := timerange.ParseDuration(value)
	if err != nil || want < 0 {
		return nil, fmt.Errorf("duration%s%s: want a time such as 500ms or 2s", op, value)
	}
	cmp := map[string]func(d time.Duration) bool{
		">=": func(d time.Duration) bool { return d >= want },
		">":  func(d time.Duration) bool { return d > want },
		"<=": func(d time.Duration) bool { return d <= want },
		"<":  func(d time.Duration) bool { return d < want },
	}[op]
	if cmp == nil {
		return nil, fmt.Errorf("duration%s%s: compare it with >=, >, <= or <", op, value)
	}
	return func(s block.Span) bool { return cmp(s.Duration()) }, nil
}

func textCondition(key, value string) (condition, error) {
	like := compileGlob(value)
	switch {
	case key == "service":
		return func(s block.Span) bool { return like(s.Service()) }, nil
	case key == "operation":
		return func(s block.Span) bool { return like(s.Name()) }, nil
	case key == "status":
		return statusCondition(value)
	case key == "route":
		key = "http.route"
	case !strings.Contains(key, "."):
		return nil, fmt.Errorf("%s: want service, operation, route, status, duration or the name of an attribute, which must contain a dot", key)
	}
	return func(s block.Span) bool {
		v, ok := s.Attr(key)
		return ok && like(v)
	}, nil
}

var httpStatus = regexp.MustCompile(`^[1-5](xx|[0-9][0-9])$`)

func statusCondition(value string) (condition, error) {
	for code, name := range map[ptrace.StatusCode]string{ptrace.StatusCodeError: "error", ptrace.StatusCodeOk: "ok", ptrace.StatusCodeUnset: "unset"} {
		if value == name {
			return func(s block.Span) bool { return s.Status() == code }, nil
		}
	}
	if !httpStatus.MatchString(value) {
		return nil, fmt.Errorf("status=%s: want error, ok, unset, an HTTP status such as 404, or a class such as 5xx", value)
	}
	// The pattern has let only digits through. A class such as 5xx is 500 to 599.
	lowest, _ := strconv.ParseInt(strings.ReplaceAll(value, "x", "0"), 10, 64)
	highest, _ := strconv.ParseInt(strings.ReplaceAll(value, "x", "9"), 10, 64)
	return func(s block.Span) bool {
		n, ok := s.IntAttr("http.response.status_code")
		if !ok {
			n, ok = s.IntAttr("http.status_code")
		}
		return ok && n >= lowest && n <= highest
	}, nil
}

// compileGlob returns a matcher for a pattern in which "*" matches any text.
func compileGlob(pattern string) func(string) bool {
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return func(s string) bool { return s == pattern }
	}
	first, middle, last := parts[0], parts[1:len(parts)-1], parts[len(parts)-1]
	return func(s string) bool {
		s, ok := strings.CutPrefix(s, first)
		if !ok || !strings.HasSuffix(s, last) {
			return false
		}
		s = s[:len(s)-len(last)]
		for _, p := range middle {
			i := strings.Index(s, p)
			if i < 0 {
				return false
			}
			s = s[i+len(p):]
		}
		return true
	}
}

// splitOutside splits text at any of seps that stand outside of double quotes.
func splitOutside(text, seps string) []string {
	quoted, escaped := false, false
	return strings.FieldsFunc(text, func(c rune) bool {
		switch {
		case escaped:
			escaped = false
		case quoted && c == '\\':
			escaped = true
		case c == '"':
			quoted = !quoted
		default:
			return !quoted && strings.ContainsRune(seps, c)
		}
		return false
	})
}

// matches returns a bit for each rule that the span matches.
func (rs Rules) matches(s block.Span) (bits uint64) {
next:
	for i := range rs {
		for _, c := range rs[i].conditions {
			if !c(s) {
				continue next
			}
		}
		bits |= 1 << i
		if len(rs[i].conditions) == 0 {
			break // no later one decides
		}
	}
	return bits
}

// randomness returns the 56 bits of a trace ID that are specified to be random.
//
// Source: W3C Trace Context level 2, "Random Trace ID Flag".
func randomness(id pcommon.TraceID) uint64 { return binary.BigEndian.Uint64(id[8:]) & (1<<56 - 1) }

// inShare reports whether a trace is kept when sampling at the given share. It is
// then also kept at any larger share, and by any sampler that follows
// OpenTelemetry's consistent sampling.
//
// Source: OpenTelemetry specification, "TraceState: Probability Sampling".
func inShare(id pcommon.TraceID, share float64) bool {
	return share >= 1 || float64(randomness(id)) >= (1-share)*(1<<56)
}
