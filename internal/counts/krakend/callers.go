package krakend

import (
	"net/netip"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// The server span of a request has the address of the load balancer, and the headers from before the validation of
// its token. With layers.proxy.report_headers, the proxy span has the client that the router found, and the claims
// that the validator has propagated.

const (
	// HeaderPrefix begins the attributes that hold the headers of a request.
	HeaderPrefix = "http.request.header."
	// AttributeForwardedFor is the attribute of a proxy span with the client. Lura sets that header on each request.
	AttributeForwardedFor = HeaderPrefix + "x-forwarded-for"
)

// HeaderAttribute returns the attribute that holds a header, or "" for no header.
func HeaderAttribute(header string) string {
	if header == "" {
		return ""
	}
	return HeaderPrefix + strings.ToLower(header)
}

// A caller is who has made a request. Either field may be empty.
type caller struct{ client, user string }

// firstValue returns the first value of a header.
func firstValue(header wire.Value) string {
	for _, v := range header.Items() {
		return v.View()
	}
	return ""
}

// noteCaller leaves the caller of a proxy span for the server span above it.
func (t *translation) noteCaller(s *span) {
	c := caller{user: usage.NameOf(s.user)}
	if client, err := netip.ParseAddr(s.forwardedFor); err == nil {
		c.client = s.forwardedFor
		if client.Is4In6() {
			c.client = client.Unmap().String()
		}
	}
	if c == (caller{}) {
		return
	}
	if t.callers == nil {
		t.callers = map[spanID]caller{}
	}
	t.callers[spanID{s.TraceID, s.Parent}] = c
}

// takeCaller returns the caller of a server span.
func (t *translation) takeCaller(s *span) caller {
	id := spanID{s.TraceID, s.ID}
	c, isOfThisExport := t.callers[id]
	if !isOfThisExport {
		return t.earlierCallers.get(id)
	}
	delete(t.callers, id)
	return c
}

// keepCallers remembers the callers whose server spans come in a later export.
func (t *translation) keepCallers() {
	for id, c := range t.callers {
		t.earlierCallers.put(id, caller{keep(c.client), keep(c.user)})
	}
}
