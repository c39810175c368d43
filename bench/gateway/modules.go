package main

import (
	"context"
	"os"

	"github.com/gin-gonic/gin"
	jose "github.com/krakend/krakend-jose/v2"
	josegin "github.com/krakend/krakend-jose/v2/gin"
	limit "github.com/krakend/krakend-ratelimit/v3/router"
	limitgin "github.com/krakend/krakend-ratelimit/v3/router/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/server"
)

// serveModules runs Lura with its access log, and with KrakenD's modules for tokens and rate limits.
func serveModules(file string) error {
	config.ExtraConfigAlias["auth/validator"] = jose.ValidatorNamespace
	config.ExtraConfigAlias["qos/ratelimit/router"] = limit.Namespace
	cfg, err := config.NewParser().Parse(file)
	if err != nil {
		return err
	}
	cfg.Normalize()
	gin.SetMode(gin.ReleaseMode)
	log := logging.NoOp
	luragin.NewFactory(luragin.Config{
		Engine:         luragin.NewEngine(cfg, luragin.EngineOptions{Logger: log, Writer: os.Stdout}),
		HandlerFactory: josegin.HandlerFactory(limitgin.NewRateLimiterMw(log, luragin.EndpointHandler), log, nil),
		ProxyFactory:   proxy.DefaultFactory(log),
		Logger:         log,
		RunServer:      server.RunServer,
	}).NewWithContext(context.Background()).Run(cfg)
	return nil
}
