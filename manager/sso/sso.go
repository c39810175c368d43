// Package sso logs people in with OpenID Connect and derives their roles from
// claims. Package access keeps the sessions. API tokens do not depend on it, so they
// work while the provider is down or misconfigured.
package sso

import (
	"context"
	"crypto/cipher"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
	"github.com/binnacle-project/binnacle/manager/access"
)

const (
	// providerTimeout bounds each call to the provider.
	providerTimeout = 10 * time.Second
	// retryAfter is how long a failure is cached, so that logins do not each wait
	// for a provider that is down.
	retryAfter = 5 * time.Second
)

// Options say which provider to ask and what its claims mean.
type Options struct {
	// Issuer is the provider's URL, as it stands in its tokens. Empty turns
	// single sign-on off.
	Issuer string
	// ClientID is the name under which the provider knows this manager.
	ClientID string
	// ClientSecretFile holds the client's secret; empty for a public client.
	ClientSecretFile string
	// Scopes are asked for beside openid; none means profile and email.
	Scopes []string
	// URL is the manager's public URL. If it is empty, it is taken from each
	// request.
	URL string
	// Rules grant roles; see ParseRule. A person who matches none cannot log in.
	Rules []string
	// Params are further parameters of the authorization request, each as NAME=VALUE.
	Params []string
	// SealKey is the secret from which Seal derives its key. If it is empty, the key is random.
	SealKey []byte
}

// Validate names the flag at fault.
func (o Options) Validate() error {
	if o.Issuer == "" {
		if o.ClientID != "" || o.ClientSecretFile != "" || len(o.Rules)+len(o.Params) > 0 {
			return errors.New("--oidc-issuer is missing: name the provider's URL, or leave out the other --oidc flags")
		}
		return nil
	}
	var errs []error
	if u, err := url.Parse(o.Issuer); err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		errs = append(errs, fmt.Errorf("--oidc-issuer %q: want the provider's URL, such as https://login.example.com", o.Issuer))
	}
	if o.ClientID == "" {
		errs = append(errs, errors.New("--oidc-client-id is missing: the provider gives it when you register this manager"))
	}
	if len(o.Rules) == 0 {
		errs = append(errs, errors.New("--oidc-role is missing: without it nobody can log in; for example --oidc-role groups=platform:admin"))
	}
	if u, err := url.Parse(o.URL); o.URL != "" && (err != nil || u.Host == "") {
		errs = append(errs, fmt.Errorf("--oidc-url %q: want the manager's URL, such as https://binnacle.example.com", o.URL))
	}
	_, err := parseRules(o.Rules)
	_, paramErr := parseParams(o.Params)
	return errors.Join(append(errs, err, paramErr)...)
}

// reservedParams are those on which the login depends.
var reservedParams = []string{"client_id", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce", "code_challenge", "code_challenge_method"}

func parseParams(texts []string) (params []oauth2.AuthCodeOption, _ error) {
	for _, text := range texts {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return nil, fmt.Errorf("--oidc-param %q: want NAME=VALUE, such as prompt=consent", text)
		}
		if slices.Contains(reservedParams, name) {
			return nil, fmt.Errorf("--oidc-param %q: the manager controls %s itself, so leave it out", text, name)
		}
		params = append(params, oauth2.SetAuthURLParam(name, value))
	}
	return params, nil
}

// Provider is an OpenID Connect provider. It is safe for concurrent use.
type Provider struct {
	options Options
	secret  string
	rules   []Rule
	params  []oauth2.AuthCodeOption
	sealer  atomic.Pointer[cipher.AEAD]
	client  *http.Client

	mu     sync.Mutex     // guards what follows
	oidc   *oidc.Provider // nil until the provider answered once
	failed error          // the last answer, good until retry
	retry  time.Time
}

// New returns the provider for o without contacting it, so a manager can start while
// its provider is down.
func New(o Options) (*Provider, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	rules, err := parseRules(o.Rules)
	if err != nil {
		return nil, err
	}
	if len(o.Scopes) == 0 {
		o.Scopes = []string{"profile", "email"}
	}
	p := &Provider{options: o, rules: rules, client: &http.Client{Timeout: providerTimeout}}
	if o.ClientSecretFile != "" {
		b, err := textfile.Read(o.ClientSecretFile)
		if err != nil {
			return nil, fmt.Errorf("--oidc-client-secret-file: %w", err)
		}
		p.secret = strings.TrimSpace(string(b))
	}
	p.client.Transport = clientAuth{o.ClientID, p.secret}
	if p.params, err = parseParams(o.Params); err != nil {
		return nil, err
	}
	if err := p.SetSealKey(o.SealKey); err != nil {
		return nil, err
	}
	return p, nil
}

// CallbackPath is where the provider sends browsers back to.
const CallbackPath = "/login/sso/callback"

// Callback returns the redirect URL for r. The provider checks it against the
// registered ones.
func (p *Provider) Callback(r *http.Request) string {
	prefix := urlprefix.Of(r)
	if p.options.URL != "" {
		return strings.TrimSuffix(prefix.Complete(p.options.URL), "/") + CallbackPath
	}
	scheme := "http"
	if access.IsHTTPS(r) {
		scheme = "https"
	}
	return scheme + "://" + r.Host + prefix.Join(CallbackPath)
}

// ErrUnavailable means that the provider is unreachable or does not speak OpenID
// Connect.
var ErrUnavailable = errors.New("the identity provider is not responding: log in with an API token, or try again later")

// ErrIssuer means that the provider names another issuer than Options.Issuer.
var ErrIssuer = errors.New("--oidc-issuer must equal the provider's issuer exactly")

// discovered returns the provider's discovery document, which it caches.
func (p *Provider) discovered() (*oidc.Provider, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oidc != nil {
		return p.oidc, nil
	}
	if time.Now().Before(p.retry) {
		return nil, p.failed
	}
	// The provider keeps the context for fetching keys later; the client bounds
	// each call.
	got, err := oidc.NewProvider(p.context(context.Background()), p.options.Issuer)
	if err != nil {
		p.failed, p.retry = fmt.Errorf("%w (%w)", ErrUnavailable, err), time.Now().Add(retryAfter)
		if e, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
			p.failed = fmt.Errorf("%w: --oidc-issuer is %q, but the identity provider reports %q", ErrIssuer, e.Provided, e.Discovered)
		}
		return nil, p.failed
	}
	p.oidc = got
	return got, nil
}

func (p *Provider) context(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, p.client)
}

func (p *Provider) config(known *oidc.Provider, redirect string) *oauth2.Config {
	endpoint := known.Endpoint()
	endpoint.AuthStyle = oauth2.AuthStyleInHeader // clientAuth tries the other
	if p.secret == "" {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}
	return &oauth2.Config{
		ClientID: p.options.ClientID, ClientSecret: p.secret, Endpoint: endpoint, RedirectURL: redirect,
		Scopes: append([]string{oidc.ScopeOpenID}, p.options.Scopes...),
	}
}
