package filter

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
)

// The names of the parameters. Each also excludes, with Not before it.
const (
	Group       = "group"
	Node        = "node"
	Revision    = "revision"
	Method      = "method"
	Route       = "route"
	RoutePrefix = "route_prefix"
	Backend     = "backend"
	StatusCode  = "status"
	Reason      = "reason"
	Consumer    = "consumer"

	// Service and Environment stand for groups. Package services reads them.
	Service     = "service"
	Environment = "environment"

	Not = "not_"
)

// UnnamedGroup is how a parameter names the empty group. No group can have that name.
const UnnamedGroup = "-"

// GroupText returns a group as the value of a parameter.
func GroupText(g binnacle.Group) string { return cmp.Or(string(g), UnnamedGroup) }

// ParseGroup is the reverse of GroupText.
func ParseGroup(s string) binnacle.Group {
	if s == UnnamedGroup {
		return ""
	}
	return binnacle.Group(s)
}

// Parse reads the filters among the parameters of a query. It skips empty values.
func Parse(params url.Values) (f Filter, err error) {
	err = cmp.Or(
		read(&f.Group, params, Group, func(s string) (binnacle.Group, error) { return ParseGroup(s), nil }),
		read(&f.Node, params, Node, asText),
		read(&f.Revision, params, Revision, parseRevision),
		read(&f.Method, params, Method, func(s string) (string, error) { return strings.ToUpper(s), nil }),
		read(&f.Route.Set, params, Route, func(s string) (Endpoint, error) { return ParseEndpoint(s, false), nil }),
		read(&f.Route.Set, params, RoutePrefix, func(s string) (Endpoint, error) { return ParseEndpoint(s, true), nil }),
		read(&f.Backend, params, Backend, asText),
		read(&f.Status.Set, params, StatusCode, parseStatus),
		read(&f.Reason, params, Reason, asText),
		read(&f.Consumer, params, Consumer, asText),
	)
	return f, err
}

// read adds the values of one parameter and of its exclusion to a set.
func read[T comparable](s *Set[T], params url.Values, name string, parse func(string) (T, error)) error {
	add := func(list *[]T, name string) error {
		for _, text := range params[name] {
			if text == "" {
				continue
			}
			v, err := parse(text)
			if err != nil {
				return fmt.Errorf("%s=%.80q: %w", name, text, err)
			}
			if !slices.Contains(*list, v) {
				*list = append(*list, v)
			}
		}
		return nil
	}
	return cmp.Or(add(&s.Only, name), add(&s.Not, Not+name))
}

func asText[T ~string](s string) (T, error) { return T(s), nil }

func parseRevision(s string) (binnacle.Revision, error) {
	n, err := strconv.ParseInt(s, 10, 32)
	if err != nil || n < 0 {
		return 0, errors.New("want the number of a revision, or 0 for a node's own file")
	}
	return binnacle.Revision(n), nil
}

var statusClass = regexp.MustCompile(`^[1-5][xX]{2}$`)

func parseStatus(s string) (Status, error) {
	if statusClass.MatchString(s) {
		return Status{Code: 100 * int(s[0]-'0'), IsClass: true}, nil
	}
	code, err := strconv.Atoi(s)
	if err != nil || code < 100 || code > 999 {
		return Status{}, errors.New("want one code such as 401, or one class such as 5xx")
	}
	return Status{Code: code}, nil
}

var withMethod = regexp.MustCompile(`^([A-Za-z_]+) +(\S.*)$`)

// ParseEndpoint reads a route or a prefix, which may begin with a method and a space.
func ParseEndpoint(s string, isPrefix bool) Endpoint {
	if m := withMethod.FindStringSubmatch(s); m != nil {
		return Endpoint{strings.ToUpper(m[1]), m[2], isPrefix}
	}
	return Endpoint{"", s, isPrefix}
}
