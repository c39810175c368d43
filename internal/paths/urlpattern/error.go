package urlpattern

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// An Error says why a placeholder cannot be filled in. It never quotes the value.
type Error struct {
	placeholder part
	why         string
}

func (e *Error) Error() string {
	return "{" + e.placeholder.String() + "} of url_pattern " + e.why
}

// StatusCode returns the status that Lura sends to the client.
func (*Error) StatusCode() int { return http.StatusBadRequest }

// RemainsIn reports whether u still has the unfilled placeholder.
func (e *Error) RemainsIn(u *url.URL) bool {
	return strings.Contains(u.Path, e.placeholder.text) || strings.Contains(u.RawQuery, e.placeholder.text)
}

const conflicts = `fills a name in the query for which the request has another value; if the backend combines both, list the name in "@repeatable" in the endpoint's extra_config`

func conflictWith(p *Placeholder) *Error { return &Error{part{Placeholder: p}, conflicts} }

// IsConflict reports whether err says that a request has another value for a reserved name.
func IsConflict(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.why == conflicts
}

// unfilled returns the error for a value that is not plain.
func (b *Builder) unfilled(p part, k kind) *Error {
	var why string
	switch {
	case k == object:
		return &Error{p, "is an object, or a list with more than plain values; name a field with a text or a number"}
	case k == null:
		why = "has no value: it is null"
	case k == empty:
		why = "has no value: it is empty"
	case p.Source == Claim:
		why = "has no value: the request has no token with this claim at its top level"
	case b.options.Parallel:
		return &Error{p, "has no value, because the endpoint's proxy block does not say sequential"}
	default:
		why = "has no value: the earlier response lacks this field after its target, allow, deny, mapping and group"
	}
	if p.excuses(k) {
		why += `; to call the backend without it, list it in "@optional" in the endpoint's extra_config`
	}
	return &Error{p, why}
}
