// Package importance says what the marks of vital and optional endpoints mean for some harm. It stores nothing.
// Package marking keeps the marks, and incidents and fixed rules ask a Table of them.
package importance

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// maxText bounds a route and a backend, in bytes.
const maxText = 500

// A Mark says that some endpoints are vital or optional. Its fields mean what those of api.MarkSetting do.
type Mark struct {
	Route   string        `json:"route"`
	Backend string        `json:"backend,omitempty"`
	Level   api.MarkLevel `json:"level"`
}

// New returns a mark in the form in which it is stored and shown.
func New(level api.MarkLevel, route, backend string) (Mark, error) {
	m := At(route, backend)
	m.Level = level
	return m, m.Check()
}

// At is New for a mark whose level does not matter. It checks nothing.
func At(route, backend string) Mark {
	return Mark{Route: filter.ParseEndpoint(strings.TrimSpace(route), false).String(), Backend: strings.TrimSpace(backend)}
}

// Check says what is wrong with a mark.
func (m Mark) Check() error {
	typed := filter.ParseEndpoint(m.Route, false)
	isText := func(s string) bool { return len(s) <= maxText && binnacle.Line(s) == s }
	switch {
	case m.Level != api.MarkVital && m.Level != api.MarkOptional:
		return fmt.Errorf("the level is %.40q: want vital or optional", m.Level)
	case !strings.HasPrefix(typed.Route, "/") || !isText(m.Route):
		return fmt.Errorf("the route is %.100q: want one of up to %d bytes, such as POST /orders, or a prefix such as /offers/*", m.Route, maxText)
	case typed.Method != "" && tally.Method(typed.Method) != typed.Method:
		return fmt.Errorf("%.40q is no method of HTTP", typed.Method)
	case !isText(m.Backend):
		return fmt.Errorf("the backend is %.100q: want a name or a host of up to %d bytes", m.Backend, maxText)
	case m.Backend != "" && m.Level == api.MarkVital:
		return errors.New("a backend can only be optional: leave it out to mark the endpoint as vital")
	}
	return nil
}

// Key is the same for the marks that are about the same thing.
func (m Mark) Key() string {
	typed := filter.ParseEndpoint(m.Route, false)
	return typed.Method + " " + ShapeOf(typed.Route) + "\n" + strings.ToLower(m.Backend)
}

// Subject says what a mark is about, as in "backend offers at GET /home".
func (m Mark) Subject() string {
	if m.Backend == "" {
		return m.Route
	}
	return "backend " + m.Backend + " at " + m.Route
}

// A pattern is a mark in the form in which it is matched.
type pattern struct {
	Mark
	method, shape string
	isPrefix      bool
}

func (m Mark) pattern() pattern {
	typed := filter.ParseEndpoint(m.Route, false)
	p := pattern{Mark: m, method: typed.Method}
	p.shape, p.isPrefix = strings.CutSuffix(ShapeOf(typed.Route), "*")
	return p
}

func (p *pattern) fits(method, shape string) bool {
	isBelow := p.isPrefix && (strings.HasPrefix(shape, p.shape) || p.shape == shape+"/")
	return (p.method == "" || p.method == method) && (isBelow || p.shape == shape)
}

// Among returns those of some endpoints that the route of a mark fits.
func (m Mark) Among(all []api.IncidentEndpoint) (fitting []api.IncidentEndpoint) {
	p := m.pattern()
	for _, e := range all {
		if p.fits(e.Method, ShapeOf(e.Route)) {
			fitting = append(fitting, e)
		}
	}
	return fitting
}

// byPrecedence puts a route before a prefix, and a longer prefix before a shorter one. Among equal ones, a mark with
// a backend comes first, and then one with a method.
func byPrecedence(a, b pattern) int {
	first := func(a, b bool) int {
		switch {
		case a == b:
			return 0
		case a:
			return -1
		}
		return 1
	}
	return cmp.Or(
		first(!a.isPrefix, !b.isPrefix),
		cmp.Compare(len(b.shape), len(a.shape)),
		first(a.Backend != "", b.Backend != ""),
		first(a.method != "", b.method != ""),
		cmp.Compare(a.Backend, b.Backend),
	)
}

// ShapeOf returns a route without the names of its parameters, so that /orders/:id equals /orders/{order}.
func ShapeOf(route string) string {
	segments := strings.Split(route, "/")
	for i, s := range segments {
		if strings.HasPrefix(s, ":") || (strings.HasPrefix(s, "{") && strings.HasSuffix(s, "}")) {
			segments[i] = "{}"
		}
	}
	return strings.Join(segments, "/")
}
