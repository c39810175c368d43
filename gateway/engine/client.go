package engine

import (
	"context"
	"net/http"

	httpcache "github.com/krakend/krakend-httpcache/v2"
	"github.com/luraproject/lura/v2/config"
)

// client builds a backend's HTTP client: the cache, then the credentials, then the
// generation's instrumented transport. KrakenD makes one for each request.
func (b *builder) client(remote *config.Backend) *http.Client {
	transport := b.transportOf(remote)
	if b.scope != nil {
		transport = b.scope.NewBackend(b.backendRoute(remote), backendTemplate(remote), b.backendTelemetry(remote).BackendOptions, transport)
	}
	transport = b.authorized(remote, transport)
	base := &http.Client{Transport: transport}
	return httpcache.NewHTTPClient(remote, func(context.Context) *http.Client { return base })(b.ctx)
}
