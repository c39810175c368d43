package masking

import (
	"github.com/binnacle-project/binnacle/internal/auth/redact"
)

// This file masks the secrets in the paths of a span, which only its route shows.

// The attributes that say whose route a span has. A stock KrakenD puts the url_pattern of a call into http.route, and
// then names the endpoint apart. A node has it in url.template, or as the name of the backend's stage.
const (
	attrRoute    = "http.route"
	attrTemplate = "url.template"
	attrEndpoint = "krakend.endpoint.route"
	attrStage    = "krakend.stage"
	attrClient   = "clientname"
	backendStage = "backend"
)

// spanRoutes has those attributes of a span.
type spanRoutes struct {
	route, template            string
	namesEndpoint, isOfBackend bool
}

// isRouteAttribute spares the other attributes their conversion to text.
func isRouteAttribute(key string) bool {
	return key == attrRoute || key == attrTemplate || key == attrEndpoint || key == attrStage
}

func (r *spanRoutes) note(key, value string) {
	switch key {
	case attrRoute:
		r.route = value
	case attrTemplate:
		r.template = value
	case attrEndpoint:
		r.namesEndpoint = true
	case attrStage:
		r.isOfBackend = value == backendStage
	}
}

type knownRoute struct {
	pattern string
	route   *redact.Route
}

// pathMask masks the texts of one span.
type pathMask struct {
	*redact.Route
	// hasOwnRoute says that its http.route is that of an endpoint, which never changes.
	hasOwnRoute bool
}

// pathMaskOf returns that of a span with a name. Its Route is nil if the span has no secret in a path.
func (p *pass) pathMaskOf(r spanRoutes, name string) pathMask {
	pattern, read, known := r.route, redact.CallRoute, &p.routes[1]
	switch {
	case r.namesEndpoint:
	case r.template != "":
		pattern = r.template
	case r.isOfBackend:
		pattern = name
	default:
		read, known = redact.EndpointRoute, &p.routes[0]
	}
	if known.pattern != pattern {
		*known = knownRoute{pattern, read(pattern)}
	}
	return pathMask{known.route, !r.namesEndpoint}
}

// attribute masks a text of an attribute.
func (m pathMask) attribute(key, text string) string {
	switch place := redact.PlaceOf(key); {
	case key == attrRoute && !m.hasOwnRoute, key == attrTemplate, key == attrClient:
		return m.Keys(text)
	case key == "url.path", place.IsURL():
		return m.URL(text)
	case place.IsText():
		return m.Text(text)
	}
	return text
}
