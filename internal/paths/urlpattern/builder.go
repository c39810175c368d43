package urlpattern

import (
	"net/url"
	"slices"

	"github.com/binnacle-project/binnacle/internal/paths/spelling"
)

// Options are the settings of an endpoint that concern its patterns.
type Options struct {
	// AsPath lists the placeholders that hold a path, and Optional those that may lack a value.
	AsPath, Optional []string
	// Repeatable lists the names in the query to which a client may add values.
	Repeatable []string
	// ConfineParameters keeps every parameter from ending the path or climbing in it.
	ConfineParameters bool
	// JudgedParameters says that a check has approved the parameters, so that a client cannot repeat
	// the names that they fill.
	JudgedParameters bool
	// Scripted says that a script can set parameters. An empty text without a recorded type is then
	// the script's own, and is inserted.
	Scripted bool
	// Parallel says that no backend has an earlier response.
	Parallel bool
}

// A Builder builds the calls of one backend. It is safe for concurrent use.
type Builder struct {
	pattern *Pattern
	options Options
	path    []pathSlot
	// variableNames reports whether a value can choose a name in the query.
	variableNames bool
}

// NewBuilder returns the Builder of a pattern.
func NewBuilder(p *Pattern, o Options) *Builder {
	b := &Builder{pattern: p, options: o}
	for _, part := range p.path {
		b.path = append(b.path, b.newPathSlot(part))
	}
	b.variableNames = slices.ContainsFunc(p.query, func(p pair) bool { return p.namedBy != nil })
	return b
}

// A Call is a pattern with its values.
type Call struct {
	// Target is the path, and the query of the pattern.
	Target string
	// Query has the client's pairs that may follow those of Target.
	Query url.Values
	// Unfilled has an error for each placeholder that lacks a usable value. Target has those as Lura
	// writes them, and must not be sent unless a script replaces them.
	Unfilled []*Error
}

// Build fills in the pattern. It does not change v. It returns an *Error for a value that would
// leave its place in the path, and for a pair that conflicts with a reserved name.
func (b *Builder) Build(v Values) (Call, error) {
	const usualLength = 256 // a target up to this length is built on the stack

	call := Call{Query: v.Query}
	target, err := b.appendPath(make([]byte, 0, usualLength), v, &call)
	if err != nil {
		return Call{}, err
	}
	target, err = b.appendQuery(target, v, &call)
	if err != nil {
		return Call{}, err
	}
	call.Target = string(target)
	return call, nil
}

// URL returns the URL of the call at a host.
func (c Call) URL(host string) (*url.URL, error) {
	u, err := url.Parse(host + c.Target)
	if err != nil {
		return nil, err
	}
	if u.RawPath != "" {
		u.RawPath = spelling.Path(u) // or one unescaped character would undo all escapes
	}
	if len(c.Query) > 0 {
		if u.RawQuery != "" {
			u.RawQuery += "&"
		}
		u.RawQuery += c.Query.Encode()
	}
	return u, nil
}

// leaveUnfilled appends a placeholder whose value is not plain, and notes it in the call.
func (b *Builder) leaveUnfilled(target []byte, p part, k kind, call *Call) []byte {
	// The router does not know a parameter such as {lang}.json. KrakenD sends its name, and a check warns.
	unknownToRouter := p.Source == Parameter && k == missing
	if !unknownToRouter {
		call.Unfilled = append(call.Unfilled, b.unfilled(p, k))
	}
	return append(target, p.text...)
}
