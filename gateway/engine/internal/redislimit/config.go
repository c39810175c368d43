package redislimit

import (
	"cmp"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Config is the service's redis block.
//
// Source: the manual of KrakenD Enterprise, "Redis connection pools".
type Config struct {
	Pools    []Pool    `json:"connection_pools"`
	Clusters []Cluster `json:"clusters"`
}

// Pool is a connection to one server.
type Pool struct {
	Settings
	Address string `json:"address"`
	DB      uint16 `json:"db"`
}

// Cluster is a connection to a Redis Cluster.
type Cluster struct {
	Settings
	Addresses    []string `json:"addresses"`
	MaxRedirects int      `json:"max_redirects"`
}

// Settings are those of both kinds of connection.
type Settings struct {
	Name       string `json:"name"`
	UserName   string `json:"user_name"`
	Password   string `json:"password"`
	ClientName string `json:"client_name"`
	TLS        *TLS   `json:"tls"`

	PoolSize       uint16 `json:"pool_size"`
	MinIdleConns   uint16 `json:"min_idle_conns"`
	MaxIdleConns   uint16 `json:"max_idle_conns"`
	MaxActiveConns uint16 `json:"max_active_conns"`
	MaxRetries     int    `json:"max_retries"`

	DialTimeout     Duration `json:"dial_timeout"`
	PoolTimeout     Duration `json:"pool_timeout"`
	ConnMaxIdleTime Duration `json:"conn_max_idle_time"`
	ConnMaxLifeTime Duration `json:"conn_max_life_time"`
	MinRetryBackoff Duration `json:"min_retry_backoff"`
	MaxRetryBackoff Duration `json:"max_retry_backoff"`

	// Timeout bounds a request's wait for Redis, with all connecting and retrying.
	Timeout Duration `json:"@timeout"`
	// Namespace replaces the name of the group in keys.
	Namespace string `json:"@namespace"`
}

// TLS has the keys of the service's client_tls.
type TLS struct {
	AllowInsecureConnections bool         `json:"allow_insecure_connections"`
	CaCerts                  []string     `json:"ca_certs"`
	DisableSystemCaPool      bool         `json:"disable_system_ca_pool"`
	MinVersion               string       `json:"min_version"`
	MaxVersion               string       `json:"max_version"`
	CurvePreferences         []uint16     `json:"curve_preferences"`
	CipherSuites             []uint16     `json:"cipher_suites"`
	ClientCerts              []ClientCert `json:"client_certs"`
}

// ClientCert names the files of a client certificate.
type ClientCert struct {
	Certificate string `json:"certificate"`
	PrivateKey  string `json:"private_key"`
}

// Duration is a time.Duration that is written with its unit. Empty text is 0.
type Duration time.Duration

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	if krakendfile.StandsForReference(string(text)) {
		return nil
	}
	v, err := time.ParseDuration(cmp.Or(string(text), "0"))
	if err != nil {
		return krakendfile.Known(`want a duration with a unit, such as "500ms"`)
	}
	*d = Duration(v)
	return nil
}

// Server describes one connection of either kind.
type Server struct {
	Settings
	// Path points at it within the redis block.
	Path         string `json:"-"`
	Addresses    []string
	DB           uint16
	IsCluster    bool
	MaxRedirects int
}

// Find returns the connections with a name. A valid block has exactly one.
func (c Config) Find(name string) (found []Server) {
	for i, p := range c.Pools {
		if p.Name == name {
			found = append(found, Server{Settings: p.Settings, Path: fmt.Sprintf("/connection_pools/%d", i), Addresses: []string{p.Address}, DB: p.DB})
		}
	}
	for i, p := range c.Clusters {
		if p.Name == name {
			found = append(found, Server{Settings: p.Settings, Path: fmt.Sprintf("/clusters/%d", i), Addresses: p.Addresses, IsCluster: true, MaxRedirects: p.MaxRedirects})
		}
	}
	return found
}

// HasAddresses reports whether s has addresses, and all are a host with an optional port.
func (s Server) HasAddresses() bool {
	for _, address := range s.Addresses {
		if host, _, _ := net.SplitHostPort(withPort(address)); host == "" || strings.ContainsAny(address, "/@ ") {
			return false
		}
	}
	return len(s.Addresses) > 0
}

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), "6379")
}
