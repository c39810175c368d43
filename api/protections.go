package api

// MaxProtectedEndpoints bounds the endpoints of Protections.
const MaxProtectedEndpoints = 1000

// Protections says which kinds of checks and filters a configuration enforces. It has none of their values.
type Protections struct {
	// Service lists those that hold for all endpoints.
	Service []string `json:"service,omitempty"`
	// Endpoints lists those that have any, and More counts the ones that did not fit.
	Endpoints []ProtectedEndpoint `json:"endpoints,omitempty"`
	More      int                 `json:"more,omitempty"`
}

// A ProtectedEndpoint has the kinds of protections of one endpoint.
type ProtectedEndpoint struct {
	// Endpoint is as in "GET /users/{id}".
	Endpoint string `json:"endpoint"`
	// Kinds has names of blocks, such as auth/api-keys, or of their settings, such as auth/validator.roles.
	Kinds []string `json:"kinds"`
}
