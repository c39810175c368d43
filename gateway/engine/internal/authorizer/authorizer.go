// Package authorizer asks another service whether a request may pass. Equal questions share a call
// and a cached answer. The modules forwardauth and introspection word the questions and act on the answers.
package authorizer

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/singleflight"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/preview"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/tokencache"
	"github.com/binnacle-project/binnacle/gateway/engine/telemetry"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// cacheBytes bounds the answers of all authorizers together.
	cacheBytes = 32 << 20
	// MaxBody bounds what is read of an answer.
	MaxBody = 64 << 10
)

// A Question is a call to an authorizer.
type Question struct {
	Method string
	Header http.Header
	Body   string
	// For answers the request that asks, whose trace the call continues.
	For http.ResponseWriter

	transport http.RoundTripper
}

// An Answer is its response. Requests share it, and must not change it.
type Answer struct {
	Status int
	Header http.Header
	// Body is empty if it was longer than MaxBody.
	Body  []byte
	asked time.Time
}

// withoutCookies returns a for other requests than the one that has asked. They may be those of other clients.
func (a *Answer) withoutCookies() *Answer {
	if a.Header["Set-Cookie"] != nil {
		a = &Answer{a.Status, maps.Clone(a.Header), a.Body, a.asked}
		delete(a.Header, "Set-Cookie")
	}
	return a
}

// size estimates the memory of a from above.
func (a *Answer) size() int {
	size := 600 + cap(a.Body)
	for name, values := range a.Header {
		for _, value := range values {
			size += 100 + len(name) + len(value)
		}
	}
	return size
}

// answers are shared by all endpoints and generations.
type answers struct {
	calls singleflight.Group
	cache *tokencache.Validator[*Answer]
}

func newAnswers() (*answers, func()) {
	return &answers{cache: tokencache.New[*Answer](cacheBytes).NewValidator()}, nil
}

// A Client calls the authorizer of one endpoint. It is safe for concurrent use.
type Client struct {
	*answers
	transport    http.RoundTripper // follows no redirect, which would take credentials elsewhere
	url          *url.URL
	scope        *telemetry.Scope // may be nil
	identity     string           // of the URL and the TLS settings
	timeout, ttl time.Duration
	cacheable    func(*Answer) bool
}

// Ask returns the answer to q. fresh passes over the cache.
func (c *Client) Ask(ctx context.Context, q Question, fresh bool) (*Answer, error) {
	q.transport = c.scope.Traced(q.For, "authorizer", c.transport)
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %s %q ", c.identity, q.Method, q.Body)
	_ = q.Header.Write(hash) // sorted; a hash takes all
	key := fmt.Sprintf("%x", hash.Sum(nil))
	return preview.Remember(ctx, key, func() (*Answer, error) { return c.share(ctx, key, q, fresh) })
}

func (c *Client) share(ctx context.Context, key string, q Question, fresh bool) (*Answer, error) {
	cached := func() (*Answer, bool) {
		a, ok := c.cache.Get(key)
		return a, ok && !fresh && time.Since(a.asked) < c.ttl
	}
	if a, ok := cached(); ok {
		return a, nil
	}
	own := false
	result := c.calls.DoChan(fmt.Sprint(key, c.timeout, c.ttl, fresh), func() (any, error) {
		if a, ok := cached(); ok { // another call has just ended
			return a, nil
		}
		own = true
		a, err := c.call(context.Background(), q) // others wait for it, even if this client leaves
		if err == nil && c.ttl > 0 && c.cacheable(a) {
			c.cache.Add(key, a.withoutCookies(), a.size())
		}
		return a, err
	})
	select {
	case r := <-result:
		a := r.Val.(*Answer)
		if r.Err != nil || own {
			return a, r.Err
		}
		if a.Status >= http.StatusMultipleChoices && a.Header["Set-Cookie"] != nil {
			return c.call(ctx, q) // strangers ask alike, but each needs a login session of its own
		}
		return a.withoutCookies(), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *Client) call(ctx context.Context, q Question) (*Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, q.Method, c.url.String(), strings.NewReader(q.Body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, q.Header)
	req.Header["Idempotency-Key"] = nil // not sent; lets net/http replace an idle connection that was closed
	asked := time.Now()
	resp, err := q.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, MaxBody+1))
	if len(body) > MaxBody {
		body = nil
	}
	return &Answer{resp.StatusCode, resp.Header, body, asked}, err
}

// Fail ends a request for which the authorizer has given no verdict.
func (c *Client) Fail(gc *gin.Context, err error) {
	why := reason.AuthorizerUnavailable
	if errors.Is(err, context.Canceled) {
		why = reason.ClientGaveUp
	}
	request.Fail(gc, why, fmt.Errorf("ask the authorizer at %s: %w", c.url.Host, err))
	gc.Header("Retry-After", "1")
	gc.AbortWithStatus(http.StatusServiceUnavailable)
}
