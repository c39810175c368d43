package ratelimit

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/gin-gonic/gin"
	ratelimit "github.com/krakend/krakend-ratelimit/v3"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/redislimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	nsRedis        = "redis"
	nsRouterRedis  = "qos/ratelimit/router/redis"
	nsServiceRedis = "qos/ratelimit/service/redis"
)

// redisLimitShape is the block of a limit on Redis.
type redisLimitShape struct {
	ConnectionName string              `json:"connection_name"`
	ConnectionPool string              `json:"connection_pool"` // the former key
	MaxRate        float64             `json:"max_rate"`
	Capacity       uint64              `json:"capacity"`
	ClientMaxRate  float64             `json:"client_max_rate"`
	ClientCapacity uint64              `json:"client_capacity"`
	Strategy       string              `json:"strategy"`
	Key            string              `json:"key"`
	IPv6Prefix     any                 `json:"@ipv6_prefix"` // see IPv6Prefix
	Every          redislimit.Duration `json:"every"`
	OnFailureAllow bool                `json:"on_failure_allow"`
}

func (c redisLimitShape) bucket(maxRate float64, size uint64) redislimit.Bucket {
	rate := maxRate / cmp.Or(time.Duration(c.Every), time.Second).Seconds()
	return redislimit.Bucket{Rate: rate, Capacity: capacity(size, rate)}
}

// RedisFailures names the counter of requests for which Redis has failed.
const RedisFailures = "binnacle_gateway_redis_failures_total"

// errNoRedis is for clients, who must not learn the address of Redis.
var errNoRedis = errors.New("the rate limit cannot be checked")

// findServer returns the connection with a name. An error says what is wrong at key.
func findServer(service config.ExtraConfig, name string) (_ redislimit.Server, key string, err error) {
	var servers redislimit.Config
	err = module.Decode(service[nsRedis], &servers)
	switch found := servers.Find(name); {
	case err != nil:
		return redislimit.Server{}, "", krakendfile.Known("the service's redis block has a value of the wrong type")
	case name == "":
		return redislimit.Server{}, "", krakendfile.Known("connection_name is missing; set it to the name of a pool or cluster in the service's redis block")
	case len(found) == 0:
		return redislimit.Server{}, "/connection_name", krakendfile.Known("the service's redis block has no pool or cluster with this name")
	case len(found) > 1:
		return redislimit.Server{}, "/connection_name", krakendfile.Known("the service's redis block has several pools or clusters with this name")
	default:
		return found[0], "", nil
	}
}

// Redis is a connection of the service's redis block.
type Redis struct {
	// Conn is nil after a fault, and in a check.
	Conn *redislimit.Conn
	// Namespace returns what separates this service from others on the same Redis.
	Namespace func() string
	// Failures counts the requests for which Redis has failed.
	Failures *metrics.Counter
}

// Connect returns the connection that the block at path names.
func Connect(env *module.Env, path, name string) Redis {
	server, key, err := findServer(env.Config.ExtraConfig, name)
	if err != nil {
		env.Fault(path+key, "%v", err)
		return Redis{}
	}
	group, standalone := env.Group, "standalone/"+env.Config.Name
	return Redis{
		Conn: connectRedis(env, server), Failures: env.Metrics.GetOrCreateCounter(RedisFailures),
		Namespace: func() string { return cmp.Or(server.Namespace, *cmp.Or(group.Name.Load(), &standalone)) },
	}
}

func (c redisLimitShape) connection() string { return cmp.Or(c.ConnectionName, c.ConnectionPool) }

// readRedisLimit reads a limit. An error says what is wrong at key.
func readRedisLimit(block any, service config.ExtraConfig) (l redisLimitShape, key string, err error) {
	if err := module.Decode(block, &l); err != nil {
		return l, "", krakendfile.Known("this block has a value of the wrong type")
	}
	switch _, key, err := findServer(service, l.connection()); {
	case err != nil:
		return l, key, err
	case l.MaxRate < 0 || l.ClientMaxRate < 0:
		return l, "", krakendfile.Known("max_rate and client_max_rate must not be negative; use 0 for no limit")
	case l.Every < 0:
		return l, "/every", krakendfile.Known("want a positive duration such as 1s, 1m or 24h")
	case l.ClientMaxRate > 0 && !slices.Contains(strategies, strings.ToLower(l.Strategy)):
		return l, "/strategy", krakendfile.Known("client_max_rate needs a strategy; use ip, header, param or consumer")
	}
	return l, "", nil
}

// redisStep returns the limit in the block called name, or nil.
func redisStep(env *module.Env, owner any, name, place string) limitStep {
	block, path, _ := env.Block(owner, name)
	if module.TurnedOff(block) {
		return nil
	}
	if _, _, err := readRedisLimit(block, env.Config.ExtraConfig); err != nil && env.Revision != 0 {
		env.NoteIgnored(name) // earlier versions ignored the block, and their revisions keep running
		return nil
	}
	return redisLimitStep(env, path, place, block)
}

// redisLimitStep returns the limit in block, or nil. place names its owner in Redis.
func redisLimitStep(env *module.Env, path, place string, block any) limitStep {
	if block == nil {
		return nil
	}
	l, key, err := readRedisLimit(block, env.Config.ExtraConfig)
	if err != nil {
		env.Fault(path+key, "%v", err)
		return nil
	}
	var identifier Identifier
	if l.ClientMaxRate > 0 {
		identifier = NewIdentifier(env, path, l.Strategy, l.Key, IPv6Prefix(block))
	}
	r := Connect(env, path, l.connection())
	if r.Conn == nil || l.MaxRate == 0 && l.ClientMaxRate == 0 {
		return nil
	}
	limiter := r.Conn.Limiter(place, l.bucket(l.MaxRate, l.Capacity), l.bucket(l.ClientMaxRate, l.ClientCapacity))
	return func(c *gin.Context) bool {
		var client string
		if identifier.Of != nil {
			if client = identifier.Of(c); client == "" {
				return refuse(c, http.StatusTooManyRequests, ratelimit.ErrLimited)
			}
		}
		verdict, err := limiter.Take(r.Namespace(), client)
		switch {
		case err != nil:
			r.Failures.Inc()
			if l.OnFailureAllow {
				return true
			}
			c.Header("Retry-After", "1")
			refuse(c, http.StatusServiceUnavailable, errNoRedis)
			request.Fail(c, reason.RedisUnavailable, err)
			return false
		case verdict == redislimit.OverClientRate:
			return refuse(c, http.StatusTooManyRequests, ratelimit.ErrLimited)
		case verdict == redislimit.OverTotalRate:
			return refuse(c, http.StatusServiceUnavailable, ratelimit.ErrLimited)
		}
		return true
	}
}

// connectRedis checks s and returns its pool. It returns nil after a fault, or if env grants none.
func connectRedis(env *module.Env, s redislimit.Server) *redislimit.Conn {
	conns := module.Once(env, func(*module.Env) map[string]*redislimit.Conn { return map[string]*redislimit.Conn{} }) // by Server.Path
	conn, ok := conns[s.Path]
	if ok {
		return conn
	}
	_, path, _ := env.Block(nil, nsRedis)
	path += s.Path
	faults := env.Faults()
	if !s.HasAddresses() {
		env.Fault(path, "want the address of Redis as host:port, without a scheme or credentials")
	}
	var conf *tls.Config
	var certificates [][][]byte // a renewed one takes a new pool
	if s.TLS != nil {
		conf = env.ClientTLS(path+"/tls", "Redis", luraTLS(s.TLS))
		for _, c := range conf.Certificates {
			certificates = append(certificates, c.Certificate)
		}
	}
	if env.Faults() == faults {
		conn, _ = module.Connect(env, func() (*redislimit.Conn, func()) {
			conn := redislimit.Open(s, conf, env.Log)
			return conn, conn.Close
		}, s, certificates)
	}
	conns[s.Path] = conn
	return conn
}

func luraTLS(t *redislimit.TLS) *config.ClientTLS {
	c := &config.ClientTLS{
		AllowInsecureConnections: t.AllowInsecureConnections, CaCerts: t.CaCerts, DisableSystemCaPool: t.DisableSystemCaPool,
		MinVersion: t.MinVersion, MaxVersion: t.MaxVersion, CurvePreferences: t.CurvePreferences, CipherSuites: t.CipherSuites,
	}
	for _, cert := range t.ClientCerts {
		c.ClientCerts = append(c.ClientCerts, config.ClientTLSCert(cert))
	}
	return c
}

var redisHelp = map[string]string{
	"connection_name":  "The name of a pool or cluster in the service's redis block.",
	"max_rate":         "Maximum requests per period across all nodes, for all clients together. Excess requests get 503.",
	"client_max_rate":  "Maximum requests per period across all nodes, for each client. Excess requests get 429.",
	"on_failure_allow": "Lets requests pass while Redis fails. By default they get 503.",
}
