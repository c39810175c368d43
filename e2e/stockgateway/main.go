// Command stockgateway stands for a stock KrakenD in tests. It is assembled from the libraries of KrakenD CE, and
// has no code of Binnacle, so its telemetry is what the gateways of users send.
//
//	stockgateway run -c krakend.json
//	stockgateway check [-t] -c krakend.json
//	stockgateway version
//	stockgateway run -c krakend.json --as 2.9
//
// With -t, a check also registers the routes. With --as, it exports as that version of KrakenD does: 2.6.1, 2.9, 2.11 or 2.13.
// It logs each block that it ignores.
//
// It is a module of its own, so that the dependencies of those libraries are not Binnacle's.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"

	koanf "github.com/krakend/krakend-koanf"
	kotel "github.com/krakend/krakend-otel"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "ERROR", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	register := kotel.Register
	version := releases[newestRelease].version
	if i := slices.Index(args, "--as"); i >= 0 && i+1 < len(args) {
		r, err := releaseOf(args[i+1])
		if err != nil {
			return err
		}
		register = r.register
		version = r.version
		args = slices.Concat(args[:i], args[i+2:])
	}
	if slices.Equal(args, []string{"version"}) {
		fmt.Fprintln(os.Stderr, "KrakenD Version:", version)
		return nil
	}
	testsRoutes := len(args) > 1 && args[0] == "check" && args[1] == "-t"
	if testsRoutes {
		args = slices.Delete(args, 1, 2)
	}
	if len(args) != 3 || (args[0] != "run" && args[0] != "check") {
		return fmt.Errorf("got the arguments %q; want run -c FILE [--as VERSION], check [-t] -c FILE, or version", args)
	}
	config.ExtraConfigAlias = namespaces
	service, err := koanf.New().Parse(args[2])
	if err != nil {
		return fmt.Errorf("parsing the configuration file: %w", err)
	}
	service.Normalize()
	for _, sentence := range ignoredBlocks(service) {
		fmt.Fprintln(os.Stderr, "WARNING", sentence)
	}
	if testsRoutes {
		if err := testRoutes(service); err != nil {
			return err
		}
	}
	if args[0] == "check" {
		fmt.Fprintln(os.Stderr, "Syntax OK!")
		return nil
	}
	log, err := logging.NewLogger("INFO", os.Stdout, "KRAKEND")
	if err != nil {
		return err
	}

	// KrakenD gives its telemetry the context that a signal cancels. The final export therefore fails.
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	stopTelemetry, err := register(ctx, log, service)
	if err != nil {
		return fmt.Errorf("starting telemetry: %w", err)
	}
	defer stopTelemetry()
	newRouter(service, log).NewWithContext(ctx).Run(service)
	return nil
}
