package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/gin-gonic/gin"
	"github.com/krakend/krakend-circuitbreaker/v3/gobreaker"
	breaker "github.com/krakend/krakend-circuitbreaker/v3/gobreaker/proxy"
	cors "github.com/krakend/krakend-cors/v2"
	corsmux "github.com/krakend/krakend-cors/v2/mux"
	jose "github.com/krakend/krakend-jose/v2"
	josegin "github.com/krakend/krakend-jose/v2/gin"
	otellura "github.com/krakend/krakend-otel/lura"
	otelgin "github.com/krakend/krakend-otel/router/gin"
	backendlimit "github.com/krakend/krakend-ratelimit/v3/proxy"
	endpointlimit "github.com/krakend/krakend-ratelimit/v3/router/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/router"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/client"
	"github.com/luraproject/lura/v2/transport/http/server"
)

// namespaces maps the keys of a krakend.json to those that the libraries read.
var namespaces = map[string]string{
	"auth/validator":      jose.ValidatorNamespace,
	"backend/http":        client.Namespace,
	"proxy":               proxy.Namespace,
	"qos/circuit-breaker": gobreaker.Namespace,
	"router":              luragin.Namespace,
	"security/cors":       cors.Namespace,
}

// newRouter assembles the layers in KrakenD's order. In each layer, telemetry is outermost.
func newRouter(service config.ServiceConfig, log logging.Logger) router.Factory {
	gin.SetMode(gin.ReleaseMode)
	return luragin.NewFactory(luragin.Config{
		Engine:         luragin.NewEngine(service, luragin.EngineOptions{Logger: log, Writer: io.Discard}),
		RunServer:      serverLayer(log),
		HandlerFactory: endpointLayer(log),
		ProxyFactory:   otellura.ProxyFactory(proxy.NewDefaultFactory(backendLayer(log), log)),
		Logger:         log,
	})
}

// testRoutes registers the routes without their blocks, and opens no port.
func testRoutes(service config.ServiceConfig) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("testing the routes: %v", r)
		}
	}()
	gin.SetMode(gin.ReleaseMode)
	luragin.NewFactory(luragin.Config{
		Engine:         gin.New(),
		RunServer:      func(context.Context, config.ServiceConfig, http.Handler) error { return nil },
		HandlerFactory: luragin.EndpointHandler,
		ProxyFactory:   proxy.DefaultFactory(logging.NoOp),
		Logger:         logging.NoOp,
	}).New().Run(service)
	return nil
}

// serverLayer responds to preflights before the router sees them.
func serverLayer(log logging.Logger) luragin.RunServerFunc {
	serve := otellura.GlobalRunServer(log, server.RunServerWithLoggerFactory(log))
	return func(ctx context.Context, service config.ServiceConfig, handler http.Handler) error {
		if policy := corsmux.NewWithLogger(service.ExtraConfig, log); policy != nil {
			handler = policy.Handler(handler)
		}
		return serve(ctx, service, handler)
	}
}

// endpointLayer checks the token of a request, and then its rate limit.
func endpointLayer(log logging.Logger) luragin.HandlerFactory {
	layer := luragin.CustomErrorEndpointHandler(log, server.DefaultToHTTPError)
	layer = endpointlimit.NewRateLimiterMw(log, layer)
	layer = josegin.HandlerFactory(layer, log, nil)
	return otelgin.New(layer)
}

// backendLayer passes a call through the circuit breaker, the rate limit and the conditions of its backend.
func backendLayer(log logging.Logger) proxy.BackendFactory {
	layer := func(backend *config.Backend) proxy.Proxy {
		execute := otellura.HTTPRequestExecutorFromConfig(client.NewHTTPClient, backend)
		return proxy.NewHTTPProxyWithHTTPExecutor(backend, execute, backend.Decoder)
	}
	layer = withConditions(layer, log)
	layer = backendlimit.BackendFactory(log, layer)
	layer = breaker.BackendFactory(layer, log)
	return otellura.BackendFactory(layer)
}
