// Package oauth is the module of auth/client-credentials, which gets OAuth 2.0 access tokens and
// adds them to the calls to a backend.
package oauth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	oauth2client "github.com/krakend/krakend-oauth2-clientcredentials/v2"
	"github.com/luraproject/lura/v2/config"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "auth/client-credentials", Library: oauth2client.Namespace, Levels: module.AtBackend, Shape: clientCredentials{}, Exact: true,
		Note:    "tokens are fetched with the service's own `client_tls`. Unlike in KrakenD, a token is [replaced after a 401](outside-services.md#access-tokens-for-backends), and follows no redirect to another server",
		Preview: module.Contained, Traits: module.Fast | module.SignsCalls,
		Credentials: enabledCredentials, Secrets: []string{"client_secret"},
	}},
	Steps: []module.Step{{Phase: module.Authorize, Transport: authorized}},
}

const (
	// tokenTimeout bounds the fetch of one access token. Requests stop waiting for it at
	// their own timeout.
	tokenTimeout = 10 * time.Second
	// A backend may respond with 401 for reasons that no new token cures, so tokens are
	// discarded at a limited rate.
	tokenDiscardInterval = 2 * time.Second
	tokenDiscardBurst    = 3
	// maxTokenRedirects is the default of net/http.
	maxTokenRedirects = 10
)

// clientCredentials is the block of auth/client-credentials.
type clientCredentials struct {
	Disabled       bool                `json:"is_disabled"`
	ClientID       string              `json:"client_id"`
	ClientSecret   string              `json:"client_secret"`
	TokenURL       string              `json:"token_url"`
	Scopes         string              `json:"scopes"` // separated by commas
	EndpointParams map[string][]string `json:"endpoint_params"`
}

// authorized adds an access token to the requests sent through next. Tokens are fetched
// by the generation's own transport; the module uses the process-wide one, which knows
// no client_tls and no end.
func authorized(env *module.Env, remote *config.Backend, next http.RoundTripper) http.RoundTripper {
	var c clientCredentials
	path, ok := env.Read(remote, oauth2client.Namespace, &c)
	if !ok || c.Disabled {
		return next
	}
	if u, err := url.Parse(c.TokenURL); err != nil || u.Host == "" {
		env.Fault(path+"/token_url", "want the address of the token endpoint, such as https://auth.example.com/token")
		return next
	}
	conf := clientcredentials.Config{
		ClientID: c.ClientID, ClientSecret: c.ClientSecret, TokenURL: c.TokenURL, EndpointParams: c.EndpointParams,
	}
	if c.Scopes != "" {
		conf.Scopes = strings.Split(c.Scopes, ",")
	}
	source, ok := module.Connect(env, func() (*tokenSource, func()) {
		ctx, cancel := context.WithCancel(context.Background())
		return &tokenSource{ctx: ctx, conf: &conf, discards: rate.NewLimiter(rate.Every(tokenDiscardInterval), tokenDiscardBurst)}, cancel
	}, c, env.Config.ClientTLS)
	if !ok {
		return next
	}
	client := &http.Client{Transport: env.Transport, CheckRedirect: func(req *http.Request, via []*http.Request) error {
		if len(via) >= maxTokenRedirects || !routing.SameServer(via[0].URL, req.URL) { // the body may hold the secret
			return errors.New("token_url redirects to another server, or too often; set it to the final address")
		}
		return nil
	}}
	return &tokenTransport{source: source, client: client, next: next}
}

// tokenSource holds the access token of the backends and generations with equal blocks.
type tokenSource struct {
	ctx      context.Context // ends with the last of them
	conf     *clientcredentials.Config
	current  atomic.Pointer[oauth2.Token]
	fetches  singleflight.Group
	discards *rate.Limiter
}

// token returns a valid token. Concurrent callers share one fetch through client, and
// each waits for it until its own ctx ends.
func (s *tokenSource) token(ctx context.Context, client *http.Client) (*oauth2.Token, error) {
	if token := s.current.Load(); token.Valid() {
		return token, nil
	}
	fetched := s.fetches.DoChan("", func() (any, error) {
		if token := s.current.Load(); token.Valid() { // another fetch has just ended
			return token, nil
		}
		ctx, cancel := context.WithTimeout(context.WithValue(s.ctx, oauth2.HTTPClient, client), tokenTimeout)
		defer cancel()
		token, err := s.conf.Token(ctx)
		s.current.Store(token)
		return token, err
	})
	select {
	case r := <-fetched:
		return r.Val.(*oauth2.Token), r.Err
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for an access token: %w", ctx.Err())
	}
}

// discard makes the next request fetch another token, if token is still the current one.
func (s *tokenSource) discard(token *oauth2.Token) {
	if s.current.Load() == token && s.discards.Allow() {
		s.current.CompareAndSwap(token, nil)
	}
}

// tokenTransport adds an access token to the requests of one backend.
type tokenTransport struct {
	source *tokenSource
	client *http.Client // for the token endpoint
	next   http.RoundTripper
}

func (t *tokenTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if redirectedAway(req) {
		return t.next.RoundTrip(req)
	}
	token, err := t.source.token(req.Context(), t.client)
	if err != nil {
		if req.Body != nil {
			req.Body.Close()
		}
		return nil, failure.Mark(reason.CredentialsUnavailable, err)
	}
	req = req.Clone(req.Context())
	token.SetAuthHeader(req)
	resp, err := t.next.RoundTrip(req)
	if err == nil && resp.StatusCode == http.StatusUnauthorized {
		t.source.discard(token)
	}
	return resp, err
}

// redirectedAway reports whether any of the redirects that led to req changed the server.
func redirectedAway(req *http.Request) bool {
	for ; req.Response != nil; req = req.Response.Request {
		if from := req.Response.Request; from == nil || !routing.SameServer(from.URL, req.URL) {
			return true
		}
	}
	return false
}

func enabledCredentials(block any) any {
	var c clientCredentials
	if module.Decode(block, &c) != nil || c.Disabled {
		return nil
	}
	return c
}
