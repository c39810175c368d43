// Package redislimit keeps token buckets in Redis or Valkey, so that all nodes of a group take
// from the same ones. It leaves it to the engine to identify clients and to respond to them.
package redislimit

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"golang.org/x/time/rate"
)

const (
	defaultTimeout = 250 * time.Millisecond
	// These defaults are KrakenD's.
	defaultPoolSize   = 10
	defaultMinBackoff = 8 * time.Millisecond
	defaultMaxBackoff = 512 * time.Millisecond
)

// Conn is a pool of connections. It connects when it is first used, and again after a failure.
// It is safe for concurrent use.
type Conn struct {
	client  redis.UniversalClient
	timeout time.Duration
	log     *slog.Logger
	warning rate.Sometimes
}

// silence discards the library's own log, which would print a line for each failed request.
var silence = sync.OnceFunc(func() { redis.SetLogger(discard{}) })

type discard struct{}

func (discard) Printf(context.Context, string, ...any) {}

// Open returns the pool of s. conf is nil without TLS.
func Open(s Server, conf *tls.Config, log *slog.Logger) *Conn {
	silence()
	o := &redis.UniversalOptions{
		DB: int(s.DB), Username: s.UserName, Password: s.Password, ClientName: s.ClientName, TLSConfig: conf,
		PoolSize:     cmp.Or(int(s.PoolSize), defaultPoolSize),
		MinIdleConns: int(s.MinIdleConns), MaxIdleConns: int(s.MaxIdleConns), MaxActiveConns: int(s.MaxActiveConns),
		MaxRetries: s.MaxRetries, MaxRedirects: s.MaxRedirects,
		MinRetryBackoff: cmp.Or(time.Duration(s.MinRetryBackoff), defaultMinBackoff),
		MaxRetryBackoff: cmp.Or(time.Duration(s.MaxRetryBackoff), defaultMaxBackoff),
		DialTimeout:     time.Duration(s.DialTimeout), PoolTimeout: time.Duration(s.PoolTimeout),
		ConnMaxIdleTime: time.Duration(s.ConnMaxIdleTime), ConnMaxLifetime: time.Duration(s.ConnMaxLifeTime),

		ContextTimeoutEnabled: true,
		DialerRetries:         1,
		// A script needs none of the newer features, and proxies in front of Redis often lack them.
		Protocol: 2, DisableIdentity: true, MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	for _, address := range s.Addresses {
		o.Addrs = append(o.Addrs, withPort(address))
	}
	c := &Conn{timeout: cmp.Or(max(time.Duration(s.Timeout), 0), defaultTimeout), log: log.With("connection", s.Name), warning: rate.Sometimes{Interval: 10 * time.Second}}
	if s.IsCluster {
		cluster := o.Cluster()
		cluster.DisableRoutingPolicies = true
		c.client = redis.NewClusterClient(cluster)
	} else {
		c.client = redis.NewClient(o.Simple())
	}
	return c
}

// Close closes all connections.
func (c *Conn) Close() {
	_ = c.client.Close() // nothing waits to be written
}
