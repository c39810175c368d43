package websocket

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// addPolling adds a POST endpoint beside a WebSocket endpoint for Socket.IO, whose clients send
// their first messages that way. It has the same checks and the same backend. Other WebSocket
// endpoints get none, because their authors have not allowed writes.
func addPolling(env *module.Env, e *config.EndpointConfig) {
	if !routing.ServesSocketIO(e) || slices.ContainsFunc(env.Config.Endpoints, func(other *config.EndpointConfig) bool {
		return strings.EqualFold(other.Method, http.MethodPost) && routesMeet(e.Endpoint, other.Endpoint)
	}) {
		return
	}
	post, remote := new(*e), new(*e.Backend[0])
	post.Method, post.Backend, post.ExtraConfig = http.MethodPost, []*config.Backend{remote}, maps.Clone(e.ExtraConfig)
	remote.Method, remote.ParentEndpointMethod = http.MethodPost, http.MethodPost
	delete(post.ExtraConfig, nsWebSocket)
	if len(post.HeadersToPass) > 0 { // else Lura passes it
		post.HeadersToPass = append(slices.Clip(post.HeadersToPass), "Content-Type")
	}
	env.AddTwin(e, post)
}

// routesMeet reports whether two routes can match one path, or conflict in gin's tree.
func routesMeet(a, b string) bool {
	as, bs := strings.Split(a, "/"), strings.Split(b, "/")
	for i := range min(len(as), len(bs)) {
		switch x, y := as[i], bs[i]; {
		case x == "*" || y == "*":
			return true
		case x == y:
		case strings.Contains(x, ":") && strings.Contains(y, ":"):
			return true
		case !strings.Contains(x+y, ":"):
			return false
		}
	}
	return len(as) == len(bs)
}
