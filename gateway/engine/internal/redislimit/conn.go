// Package redislimit keeps token buckets and the counts of quotas in Redis or Valkey, so that all nodes of a group take
// from the same ones. It leaves it to the engine to identify clients and to respond to them.
package redislimit

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
	"golang.org/x/time/rate"
)

const (
	defaultTimeout = 250 * time.Millisecond
	// minReadTimeout is how long a reload of the slot map waits for a silent member before it asks another.
	minReadTimeout = time.Second
	// These defaults are KrakenD's.
	defaultPoolSize   = 10
	defaultMinBackoff = 8 * time.Millisecond
	defaultMaxBackoff = 512 * time.Millisecond
)

// Conn is a pool of connections. It connects when it is first used, and again after a failure.
// It is safe for concurrent use.
type Conn struct {
	client scripter
	// shardOf returns the address of the master of a key. It is nil without a cluster.
	shardOf func(ctx context.Context, key string) (string, error)
	timeout time.Duration
	log     *slog.Logger
	warning rate.Sometimes
}

// scripter is what a Conn uses of a client. If the library's client types were part of Conn or of
// its methods, each importer would compile 3,000 of their method wrappers again.
type scripter interface {
	redis.Scripter
	io.Closer
}

// silence discards the library's own log, which would print a line for each failed request.
var silence = sync.OnceFunc(func() { redis.SetLogger(discard{}) })

type discard struct{}

func (discard) Printf(context.Context, string, ...any) {}

// Open returns the pool of s. conf is nil without TLS.
func Open(s Server, conf *tls.Config, log *slog.Logger) *Conn {
	silence()
	o := &redis.UniversalOptions{
		DB: int(s.DB), Username: s.UserName, Password: s.Password, TLSConfig: conf,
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
	if s.ClientName != "" {
		o.OnConnect = naming(s.ClientName, c.log)
	}
	if s.IsCluster {
		cluster := o.Cluster()
		cluster.DisableRoutingPolicies = true
		cluster.ReadTimeout = max(c.timeout, minReadTimeout)
		client := redis.NewClusterClient(cluster)
		c.client, c.shardOf = client, func(ctx context.Context, key string) (string, error) {
			master, err := client.MasterForKey(ctx, key)
			if err != nil {
				return "", err
			}
			return master.Options().Addr, nil
		}
	} else {
		c.client = redis.NewClient(o.Simple())
	}
	return c
}

// naming returns a function that names a connection. Unlike the library, it uses a connection whose
// name Redis refuses, because the name only helps operators.
func naming(name string, log *slog.Logger) func(context.Context, *redis.Conn) error {
	var once sync.Once
	return func(ctx context.Context, conn *redis.Conn) error {
		err := conn.ClientSetName(ctx, name).Err()
		if _, refused := errors.AsType[redis.Error](err); !refused {
			return err
		}
		once.Do(func() {
			log.Warn("Redis refuses client_name, so connections have no name; its user needs +client|setname", "err", err)
		})
		return nil
	}
}

// failed logs a failed call, and has a cluster's slot map reloaded in the background. The library
// does that when a member refuses connections, but not when it is silent and calls time out.
func (c *Conn) failed(err error) {
	c.warning.Do(func() { c.log.Warn("a rate limit or a quota could not use Redis", "err", err) })
	if cluster, ok := c.client.(*redis.ClusterClient); ok {
		cluster.ReloadState(context.Background())
	}
}

// Close closes all connections.
func (c *Conn) Close() {
	_ = c.client.Close() // nothing waits to be written
}
