package harm

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
)

// A Subject selects the requests of a group that match all its other fields. Those of a backend are
// the requests to the endpoints that call it.
type Subject struct {
	Group    binnacle.Group     `json:"group,omitempty"`
	Method   string             `json:"method,omitempty"`
	Route    string             `json:"route,omitempty"`
	Node     binnacle.NodeID    `json:"node,omitempty"`
	Backend  binnacle.BackendID `json:"backend,omitempty"`
	Revision binnacle.Revision  `json:"revision,omitempty"`
	// Consumer is a keyed digest, so that files and events hold no name.
	Consumer string `json:"consumer,omitempty"`
}

// IsEndpoint reports whether s selects one route.
func (s Subject) IsEndpoint() bool { return s.Route != "" }

// IsGroup reports whether s selects all requests of its group.
func (s Subject) IsGroup() bool { return s == Subject{Group: s.Group} }

// And returns the subject of the requests that both select. s takes precedence.
func (s Subject) And(o Subject) Subject {
	return Subject{
		s.Group, cmp.Or(s.Method, o.Method), cmp.Or(s.Route, o.Route), cmp.Or(s.Node, o.Node),
		cmp.Or(s.Backend, o.Backend), cmp.Or(s.Revision, o.Revision), cmp.Or(s.Consumer, o.Consumer),
	}
}

// Compare orders subjects by their fields.
func (s Subject) Compare(o Subject) int {
	return cmp.Or(cmp.Compare(s.Group, o.Group), cmp.Compare(s.Route, o.Route), cmp.Compare(s.Method, o.Method), cmp.Compare(s.Node, o.Node),
		cmp.Compare(s.Backend, o.Backend), cmp.Compare(s.Revision, o.Revision), cmp.Compare(s.Consumer, o.Consumer))
}

// EndpointOf returns the endpoint of a key of the count.
func EndpointOf(k tally.Key) Subject {
	return Subject{Group: k.Group, Method: k.Method, Route: k.Route}
}

// Endpoint returns the endpoint that s selects.
func (s Subject) Endpoint() api.IncidentEndpoint {
	return api.IncidentEndpoint{Group: s.Group, Method: s.Method, Route: s.Route}
}

// DigestOf returns what stands for a consumer's name in all that is stored.
func DigestOf(secret []byte, name string) string {
	// This many bytes make a collision unlikely among millions of consumers.
	const digestBytes = 8

	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(name))
	return hex.EncodeToString(mac.Sum(nil)[:digestBytes])
}
