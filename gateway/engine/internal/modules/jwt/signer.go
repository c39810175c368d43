package jwt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	gojose "github.com/go-jose/go-jose/v3"
	"github.com/krakend/krakend-jose/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	luragin "github.com/luraproject/lura/v2/router/gin"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt/jwks"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// signed returns the handler of an endpoint whose responses are signed, or else nil.
func signed(env *module.Env, e *config.EndpointConfig, p proxy.Proxy) gin.HandlerFunc {
	block, path, ok := env.Block(e, jose.SignerNamespace)
	s := &signer{log: env.Log, warning: rate.Sometimes{Interval: time.Minute}}
	if !ok || module.Decode(block, &s.conf) != nil { // noted with its shape
		return nil
	}
	var err error
	switch s.keys, err = keysOf(env, e, path, block); {
	case s.keys == nil:
	case s.keys.provider != nil:
		s.keys.provider.Refresh() // a swap picks up a replaced key
	default:
		_, err = s.signFunc(env.Context)
	}
	if err != nil {
		env.Fault(path, "responses cannot be signed: %v", err)
	}
	if err != nil || s.keys == nil {
		return nil
	}
	newRequest := luragin.NewRequest(e.HeadersToPass)
	return func(c *gin.Context) { s.serve(c, e, p, newRequest) }
}

// signer signs the responses of one endpoint. While its key cannot be fetched, the
// endpoint responds with 503. KrakenD's responds with 401 until the next start.
type signer struct {
	conf    jose.SignerConfig
	keys    *keySource
	log     *slog.Logger
	warning rate.Sometimes
}

// signFunc returns a function that turns claims into a token. It waits for an unknown
// key until ctx ends.
func (s *signer) signFunc(ctx context.Context) (jose.Signer, error) {
	key, err := s.keys.get(ctx, jwks.ID{Value: s.conf.KeyID}, 0)
	if err != nil {
		return nil, fmt.Errorf("get the signing key %q: %w", s.conf.KeyID, err)
	}
	options := new(gojose.SignerOptions).WithHeader("kid", key.KeyID).WithHeader("typ", cmp.Or(s.conf.Type, "JWT"))
	jws, err := gojose.NewSigner(gojose.SigningKey{Algorithm: gojose.SignatureAlgorithm(s.conf.Alg), Key: key.Key}, options)
	if err != nil {
		return nil, fmt.Errorf("use the signing key %q: %w", s.conf.KeyID, err)
	}
	return func(claims any) (string, error) {
		payload, err := json.Marshal(claims)
		if err != nil {
			return "", err
		}
		token, err := jws.Sign(payload)
		if err != nil {
			return "", err
		}
		if s.conf.FullSerialization {
			return token.FullSerialize(), nil
		}
		return token.CompactSerialize()
	}, nil
}

// serve responds as the module does.
//
// Source: krakend-jose, gin/jose.go, TokenSigner.
func (s *signer) serve(c *gin.Context, e *config.EndpointConfig, p proxy.Proxy, newRequest func(*gin.Context, []string) *proxy.Request) {
	ctx, cancel := context.WithTimeout(c, e.Timeout)
	defer cancel()
	sign, err := s.signFunc(ctx)
	if err != nil {
		s.warning.Do(func() {
			s.log.Warn("auth/signer has no key; its endpoint responds with 503", "endpoint", routing.Template(e.Endpoint), "err", err)
		})
		request.Fail(c, reason.KeysUnavailable, err)
		c.Header("Retry-After", "1")
		c.AbortWithStatus(http.StatusServiceUnavailable)
		return
	}
	resp, err := p(ctx, newRequest(c, e.QueryString))
	if err == nil && resp == nil {
		err = errors.New("the backend returned no response to sign")
	}
	if err == nil {
		err = jose.SignFields(s.conf.KeysToSign, sign, resp)
	}
	if err != nil {
		_ = c.AbortWithError(http.StatusBadRequest, err) // it returns what it was given
		return
	}
	for k, v := range resp.Metadata.Headers {
		c.Header(k, v[0])
	}
	c.JSON(resp.Metadata.StatusCode, resp.Data)
}

func signerPitfalls(s *module.Survey, path string, _ module.Level, block any) {
	var c jose.SignerConfig
	_ = module.Decode(block, &c) // the survey reports wrong types
	for i, key := range c.KeysToSign {
		if strings.Contains(key, ".") {
			s.Advise(fmt.Sprintf("%s/keys_to_sign/%d", path, i), "keys_to_sign does not follow dots, as in KrakenD, so a nested object goes out unsigned; move it to the top level with target or flatmap_filter: found %q", key)
		}
	}
}
