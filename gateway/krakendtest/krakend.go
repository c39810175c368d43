// Package krakendtest is a small gateway on Lura that stands for a stock KrakenD in
// tests of supervision: it has KrakenD's commands, exit codes, signals and last words,
// and sends its telemetry as krakend-otel does. A test program is that gateway when
// Install's script starts it. What a gateway is for beyond that, it leaves out.
package krakendtest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const env = "BINNACLE_TEST_KRAKEND"

// Install writes a script to path that is the command krakend. While `run -c FILE`
// runs, FILE.pid has its process.
func Install(path string) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	script := "#!/bin/sh\n[ \"$1\" != run ] || echo $$ >\"$3.pid\"\n" + env + "=1 exec '" + exe + "' \"$@\"\n"
	return os.WriteFile(path, []byte(script), 0o700)
}

// RunIfAsked is for the beginning of TestMain: it does not return in a process that
// Install's script has started.
func RunIfAsked() {
	if os.Getenv(env) != "" {
		os.Exit(run(os.Args[1:]))
	}
}

// run is `krakend run -c FILE`, `krakend check -c FILE` and `krakend check -tc FILE`.
func run(args []string) int {
	if len(args) != 3 {
		fmt.Fprintln(os.Stderr, "unknown flag")
		return 255
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	cfg, err := config.NewParserWithFileReader(readByExtension).Parse(args[2])
	if args[0] == "check" {
		if err == nil && strings.Contains(args[1], "t") {
			err = testRoutes(ctx, cfg)
		}
		if err != nil {
			fmt.Fprintln(os.Stderr, "ERROR testing the configuration file:", err)
			return 1
		}
		fmt.Fprintln(os.Stderr, "Syntax OK!")
		return 0
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "ERROR parsing the configuration file:", err)
		return 255
	}
	count, err := startTelemetry(ctx, cfg)
	if err != nil {
		fmt.Fprintln(os.Stderr, "ERROR starting telemetry:", err)
		return 255
	}
	serve(ctx, cfg, server.RunServer, count)
	return 0
}

// readByExtension returns a file as JSON. Like KrakenD, it takes any file for JSON unless
// its extension names another format.
func readByExtension(name string) ([]byte, error) {
	raw, err := os.ReadFile(name)
	if err != nil || !slices.Contains([]string{".yaml", ".yml", ".toml"}, filepath.Ext(name)) {
		return raw, err
	}
	source, err := krakendfile.NewSource(name, raw)
	if err != nil {
		return nil, err
	}
	return source.JSON, nil
}

func serve(ctx context.Context, cfg config.ServiceConfig, listen luragin.RunServerFunc, middleware ...gin.HandlerFunc) {
	gin.SetMode(gin.ReleaseMode)
	log, err := logging.NewLogger("DEBUG", os.Stdout, "KRAKEND")
	if err != nil {
		panic(err)
	}
	e := gin.New()
	e.GET("/__health", func(c *gin.Context) { c.JSON(http.StatusOK, gin.H{"status": "ok"}) })
	luragin.NewFactory(luragin.Config{
		Engine: e, Middlewares: middleware, HandlerFactory: luragin.EndpointHandler, ProxyFactory: proxy.DefaultFactory(log), Logger: log, RunServer: listen,
	}).NewWithContext(ctx).Run(cfg)
}

// testRoutes registers all endpoints and serves none.
func testRoutes(ctx context.Context, cfg config.ServiceConfig) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("%v", v)
		}
	}()
	serve(ctx, cfg, func(context.Context, config.ServiceConfig, http.Handler) error { return nil })
	return nil
}
