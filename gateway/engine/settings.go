package engine

import (
	"crypto/tls"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/luralog"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/otel"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// ServerSettings are the keys of a configuration that belong to the listening
// sockets and the HTTP server. A swap does not change them: whoever owns the
// sockets compares them (Changed) and starts another worker.
type ServerSettings struct {
	// ListenIP is empty for all addresses.
	ListenIP string
	Port     int

	ReadTimeout       time.Duration
	WriteTimeout      time.Duration
	IdleTimeout       time.Duration
	ReadHeaderTimeout time.Duration
	MaxHeaderBytes    int
	// H2C allows HTTP/2 without TLS.
	H2C bool
	// MaxShutdownWait bounds a drain; 0 is no bound of its own.
	MaxShutdownWait time.Duration
	// TLS is nil for plain HTTP.
	TLS *TLSSettings
}

// TLSSettings is the tls block of a configuration.
type TLSSettings = config.TLS

// SettingsOf reads the server settings of a configuration without building it.
func SettingsOf(raw []byte) (ServerSettings, error) {
	cfg, err := readService(raw)
	if err != nil {
		return ServerSettings{}, fmt.Errorf("read the server settings: %w", err)
	}
	return settingsOf(cfg), nil
}

func settingsOf(cfg config.ServiceConfig) ServerSettings {
	s := ServerSettings{
		ListenIP:          cfg.Address,
		Port:              cfg.Port,
		ReadTimeout:       cfg.ReadTimeout,
		WriteTimeout:      cfg.WriteTimeout,
		IdleTimeout:       cfg.IdleTimeout,
		ReadHeaderTimeout: cfg.ReadHeaderTimeout,
		MaxHeaderBytes:    cfg.MaxHeaderBytes,
		H2C:               cfg.UseH2C || routerblock.Of(cfg.ExtraConfig).UseH2C,
		MaxShutdownWait:   cfg.MaxShutdownDuration,
	}
	if cfg.TLS != nil && !cfg.TLS.IsDisabled {
		s.TLS = cfg.TLS
	}
	return s
}

// Addr returns host:port to listen on.
func (s ServerSettings) Addr() string { return net.JoinHostPort(s.ListenIP, strconv.Itoa(s.Port)) }

// Changed names the keys in which s and o differ, in the configuration's own
// spelling, sorted; none means that s's sockets and server serve o as well.
func (s ServerSettings) Changed(o ServerSettings) []string {
	keys := krakendfile.ChangedServerKeys(s.service(), o.service())
	for name, same := range map[string]bool{"listen_ip": s.ListenIP == o.ListenIP, "port": s.Port == o.Port, "tls": reflect.DeepEqual(s.TLS, o.TLS)} {
		if !same {
			keys = append(keys, name)
		}
	}
	slices.Sort(keys)
	return keys
}

// service returns the settings that a revision can change, as Lura has them.
func (s ServerSettings) service() *config.ServiceConfig {
	return &config.ServiceConfig{
		ReadTimeout: s.ReadTimeout, ReadHeaderTimeout: s.ReadHeaderTimeout, WriteTimeout: s.WriteTimeout, IdleTimeout: s.IdleTimeout,
		MaxHeaderBytes: s.MaxHeaderBytes, MaxShutdownDuration: s.MaxShutdownWait, UseH2C: s.H2C,
	}
}

// tlsConfig loads the certificates that s names into store; nil for plain HTTP.
func (s ServerSettings) tlsConfig(store *certificateStore) (*tls.Config, certificates, error) {
	if s.TLS == nil {
		return nil, nil, nil
	}
	log := luralog.New(discard)
	conf := server.ParseTLSConfigWithLogger(s.TLS, log)
	if errs := log.DrainErrors(); len(errs) > 0 {
		return nil, nil, fmt.Errorf("tls: %s", errs[0])
	}
	var certs certificates
	for _, k := range keyPairs(s.TLS) {
		pair, err := store.load(k.PublicKey, k.PrivateKey, nil)
		if err != nil {
			return nil, nil, fmt.Errorf("tls: load certificate %q with key %q: %w", k.PublicKey, k.PrivateKey, err)
		}
		certs = append(certs, pair)
	}
	if len(certs) == 0 {
		return nil, nil, fmt.Errorf("tls: no certificate is configured; set public_key and private_key, or disabled")
	}
	conf.GetCertificate = certs.forClient
	return conf, certs, nil
}

// TelemetrySettings are the keys of the telemetry/opentelemetry block that map
// to the gateway's own telemetry.
type TelemetrySettings = otel.Settings

// TelemetryProcess holds the process-wide telemetry settings. Changing them takes a new
// worker, not just a swap.
type TelemetryProcess = otel.TelemetryProcess
