package redislimit

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/sony/gobreaker/v2"
)

//go:embed take.lua
var takeSource string

var take = redis.NewScript(takeSource)

// After failuresToPause failures in a row, requests fail at once. One request in each pause
// tries Redis again.
const (
	failuresToPause = 5
	pause           = time.Second
)

// Bucket describes a token bucket. A Rate of 0 means that there is none.
type Bucket struct {
	Rate     float64 // tokens per second
	Capacity uint64
}

// Verdict is the result of Take.
type Verdict int

// The verdicts.
const (
	Allowed Verdict = iota
	OverClientRate
	OverTotalRate
)

// A caller runs the scripts of one limit or quota.
type caller struct {
	conn *Conn
	// breakers has one for each shard, by its address, because a cluster can lose one and serve the
	// others. That of "" is for a single server, or for the map of a cluster's slots.
	breakers *sync.Map
}

func newCaller(c *Conn) caller { return caller{c, new(sync.Map)} }

var errPaused = errors.New("it has failed repeatedly, and is tried again once a second")

// call runs a script, and passes its result to read.
func (c caller) call(script *redis.Script, keys []string, args []any, read func(*redis.Cmd) error) error {
	// Not the request's context: a client that leaves is no failure of Redis.
	ctx, cancel := context.WithTimeout(context.Background(), c.conn.timeout)
	defer cancel()
	var shard string
	if c.conn.shardOf != nil && len(keys) > 0 {
		if err := c.guarded("", func() (err error) {
			shard, err = c.conn.shardOf(ctx, keys[0])
			return err
		}); err != nil {
			return err
		}
	}
	return c.guarded(shard, func() error { return read(script.Run(ctx, c.conn.client, keys, args...)) })
}

// isMigrating reports whether a script has not run because its keys are on their way to another shard.
func isMigrating(err error) bool {
	return redis.HasErrorPrefix(err, "TRYAGAIN") || redis.HasErrorPrefix(err, "ASK ")
}

// guarded runs f unless the shard is paused.
func (c caller) guarded(shard string, f func() error) error {
	breaker, ok := c.breakers.Load(shard)
	if !ok {
		breaker, _ = c.breakers.LoadOrStore(shard, gobreaker.NewCircuitBreaker[struct{}](gobreaker.Settings{
			Timeout:      pause,
			ReadyToTrip:  func(n gobreaker.Counts) bool { return n.ConsecutiveFailures >= failuresToPause },
			IsSuccessful: func(err error) bool { return err == nil || isMigrating(err) },
		}))
	}
	_, err := breaker.(*gobreaker.CircuitBreaker[struct{}]).Execute(func() (struct{}, error) {
		err := f()
		if err != nil {
			c.conn.failed(err)
		}
		return struct{}{}, err
	})
	if errors.Is(err, gobreaker.ErrOpenState) || errors.Is(err, gobreaker.ErrTooManyRequests) {
		return errPaused
	}
	return err
}

// Limiter is one limit: a bucket for all clients, one for each client, or both. It is safe for
// concurrent use.
type Limiter struct {
	caller
	name          string
	total, client Bucket
}

// Limiter returns the limit called name. Limiters with equal names share their buckets.
func (c *Conn) Limiter(name string, total, client Bucket) *Limiter {
	return &Limiter{newCaller(c), name, total, client}
}

// Take takes a token from the total and from the bucket of a client, or from neither, in one
// round trip. namespace separates the services that use one Redis. It returns within the connection's timeout.
func (l *Limiter) Take(namespace, client string) (Verdict, error) {
	// The braces put the keys of a limit on one shard of a cluster, as a script needs. Clients
	// are hashed because their names may be tokens.
	key := "binnacle:ratelimit:{" + digest(namespace, l.name) + "}"
	keys, args, verdicts := make([]string, 0, 2), make([]any, 0, 4), append(make([]Verdict, 0, 3), Allowed)
	if l.client.Rate > 0 {
		keys, args, verdicts = append(keys, key+":"+digest(key, client)), append(args, l.client.Rate, l.client.Capacity), append(verdicts, OverClientRate)
	}
	if l.total.Rate > 0 {
		keys, args, verdicts = append(keys, key), append(args, l.total.Rate, l.total.Capacity), append(verdicts, OverTotalRate)
	}
	var empty int
	err := l.call(take, keys, args, func(result *redis.Cmd) (err error) {
		if empty, err = result.Int(); err == nil && (empty < 0 || empty > len(keys)) {
			err = fmt.Errorf("the script returned %d", empty)
		}
		return err
	})
	if err != nil {
		return Allowed, fmt.Errorf("the rate limit could not use Redis: %w", err)
	}
	return verdicts[empty], nil
}

func digest(a, b string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d:%s%s", len(a), a, b))
	return hex.EncodeToString(sum[:16])
}
