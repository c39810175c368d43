package gateway

import (
	"log/slog"

	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/healthfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// publishHealth tells the health check of a container where the gateway serves its own file, raw.
// No revision changes the port, the TLS or the health path of that file.
func publishHealth(raw []byte, log *slog.Logger) {
	settings, err := engine.SettingsOf(raw)
	if err != nil {
		log.Warn("the health check cannot learn the gateway's address", "err", err)
		return
	}
	healthfile.Publish(healthfile.Endpoint{Addr: settings.Addr(), TLS: settings.TLS != nil, Path: krakendfile.HealthPath(raw)}, log)
}
