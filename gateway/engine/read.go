package engine

import (
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/proxyblock"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// read reads and initializes a configuration, with the names of blocks that the
// modules look for.
func read(s *krakendfile.Source, use krakendfile.Use) *krakendfile.File {
	setUpLura() // Lura chooses the decoders of backends while it reads
	f := krakendfile.Read(s, use)
	for _, e := range allExtraConfigs(&f.Config) {
		table.Unalias(e)
		proxyblock.TranslateStrategy(e)
	}
	return f
}

// Config is a parsed configuration. Building changes it, so it can be applied once.
type Config struct {
	Server    ServerSettings
	Telemetry TelemetrySettings
	// Substitutions maps the texts that would reveal the values of references to what telemetry
	// shows in their place. Whoever resolved the references may set it.
	Substitutions map[string]string
	// Unavailable makes the engine answer every request with 503, whatever the configuration's routes.
	Unavailable bool
	// TrustsEveryPeer lets any peer name the client unless the router lists its proxies, as in KrakenD. It is for
	// revisions that were stored under that rule.
	TrustsEveryPeer bool

	file *krakendfile.File
}

// Parse reads a configuration that is merged and resolved. An error is a *BuildError.
// Other faults show only when the configuration is applied.
func Parse(raw []byte) (*Config, error) {
	s, err := krakendfile.NewSource("", raw)
	if err != nil {
		return nil, err
	}
	c := &Config{file: read(s, krakendfile.ToRun)}
	c.Server = settingsOf(c.file.Config)
	if c.Telemetry, _, err = otel.Read(c.file.Config.ExtraConfig); err != nil {
		c.file.Fault(krakendfile.StageBuild, otel.Path, "the telemetry settings are invalid: %v", err)
	}
	if len(c.file.Faults) > 0 {
		table.Survey(c.file, false) // to report all faults at once
		return nil, &BuildError{Faults: c.file.Faults}
	}
	return c, nil
}

// readService reads what a configuration says of the service as a whole, and
// nothing of its endpoints. An error is a *BuildError.
func readService(raw []byte) (config.ServiceConfig, error) {
	s, err := krakendfile.NewSource("", raw)
	if err != nil {
		return config.ServiceConfig{}, err
	}
	f := krakendfile.ReadService(s)
	if len(f.Faults) > 0 {
		return f.Config, &BuildError{Faults: f.Faults}
	}
	table.Unalias(f.Config.ExtraConfig)
	return f.Config, nil
}

// allExtraConfigs returns the extra_config blocks of all levels.
func allExtraConfigs(cfg *config.ServiceConfig) []config.ExtraConfig {
	all := []config.ExtraConfig{cfg.ExtraConfig}
	for _, e := range cfg.Endpoints {
		all = append(all, e.ExtraConfig)
		for _, b := range e.Backend {
			all = append(all, b.ExtraConfig)
		}
	}
	for _, a := range cfg.AsyncAgents {
		all = append(all, a.ExtraConfig)
		for _, b := range a.Backend {
			all = append(all, b.ExtraConfig)
		}
	}
	return all
}

// table has the features of the gateway.
var table = modules.Table
