package jwt

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	gojose "github.com/go-jose/go-jose/v3"
	jose "github.com/krakend/krakend-jose/v2"
	josesecrets "github.com/krakend/krakend-jose/v2/secrets"
	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt/jwks"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// decryptTimeout bounds the call of the key service in secret_url, for which a build waits.
const decryptTimeout = 10 * time.Second

// keyConfig holds the settings that auth/validator and auth/signer have in common.
type keyConfig struct {
	Alg          string   `json:"alg"`
	URL          string   `json:"jwk_url"`
	Insecure     bool     `json:"disable_jwk_security"`
	CipherSuites []uint16 `json:"cipher_suites"`
	Fingerprints []string `json:"jwk_fingerprints"`
	LocalCA      string   `json:"jwk_local_ca"`
	LocalPath    string   `json:"jwk_local_path"`
	SecretURL    string   `json:"secret_url"`
	CipherKey    []byte   `json:"cypher_key"`
}

// keySource has the keys of a file or of a provider.
type keySource struct {
	file     jwks.Set
	provider *jwks.Cache // nil for a file
}

// find returns a known key, or nil.
func (s *keySource) find(id jwks.ID) *gojose.JSONWebKey {
	if s.provider == nil {
		return s.file.Find(id)
	}
	return s.provider.Find(id)
}

// get returns a key, and asks the provider if it is not known.
func (s *keySource) get(ctx context.Context, id jwks.ID, cooldown time.Duration) (*gojose.JSONWebKey, error) {
	if key := s.find(id); key != nil {
		return key, nil
	}
	if s.provider == nil {
		return nil, jwks.ErrUnknownKey
	}
	return s.provider.Fetch(ctx, id, cooldown)
}

// keysOf returns the keys of a block. They are nil without an
// error if a fault was recorded at path, or if env cannot reach them.
func keysOf(env *module.Env, e *config.EndpointConfig, path string, block any) (*keySource, error) {
	object, _ := block.(map[string]any)
	if key, _ := object["cypher_key"].(string); env.Unresolved(key) {
		delete(object, "cypher_key") // the placeholder is not base64
	}
	var c keyConfig
	if err := module.Decode(block, &c); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(c.URL, "https://") && !c.Insecure {
		return nil, krakendfile.Known("jwk_url is not https; set disable_jwk_security to allow that, also with jwk_local_path")
	}
	if _, known := jose.SupportedAlgorithm(c.Alg); !known {
		return nil, fmt.Errorf("unknown algorithm %s", c.Alg)
	}
	fingerprints, err := jose.DecodeFingerprints(c.Fingerprints)
	if err != nil {
		return nil, err
	}
	files, onNode := env.Node()
	if !mayNameKeys(env, path, c.LocalPath, c.LocalCA) || !env.MayAuthenticate(path, keyService(block, "")) || !onNode {
		return nil, nil
	}
	p := jwks.Provider{URL: c.URL, Fingerprints: fingerprints, CipherSuites: c.CipherSuites, Insecure: c.Insecure}
	if c.LocalCA != "" {
		if p.CA, err = files.ReadFile(c.LocalCA); err != nil {
			return nil, err
		}
	}
	if c.LocalPath != "" {
		return fileKeys(env, files, c)
	}
	env.AddProbe(e, "the key set at jwk_url", module.JSONText(p), func(ctx context.Context) error {
		set, err := p.Download(ctx, p.Client())
		if err == nil && len(set) == 0 {
			return jwks.ErrUnknownKey
		}
		return err
	})
	return providerKeys(env, p), nil
}

func fileKeys(env *module.Env, files *node.Access, c keyConfig) (*keySource, error) {
	data, err := files.ReadFile(c.LocalPath)
	if err != nil {
		return nil, err
	}
	if c.SecretURL != "" {
		var granted bool
		if data, granted = module.Open(env, func() (plain []byte, _ func()) {
			plain, err = decrypt(env.Context, data, c)
			return plain, nil
		}); !granted || err != nil {
			return nil, err
		}
	}
	set, err := jwks.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", c.LocalPath, err)
	}
	return &keySource{file: set}, nil
}

// decrypt asks the key service in secret_url.
func decrypt(ctx context.Context, data []byte, c keyConfig) ([]byte, error) {
	// Drivers keep the context of their first use for the life of the process.
	keeper, err := josesecrets.New(context.Background(), c.SecretURL)
	if err != nil {
		return nil, fmt.Errorf("open secret_url: %w", err)
	}
	defer keeper.Close()
	ctx, cancel := context.WithTimeout(ctx, decryptTimeout)
	defer cancel()
	if data, err = keeper.Decrypt(ctx, data, c.CipherKey); err != nil {
		return nil, fmt.Errorf("decrypt %s: %w", c.LocalPath, err)
	}
	return data, nil
}

// providerKeys returns the keys that all endpoints and generations share for p, or nil if env grants none.
func providerKeys(env *module.Env, p jwks.Provider) *keySource {
	cache, ok := module.Connect(env, func() (*jwks.Cache, func()) {
		ctx, cancel := context.WithCancel(context.Background())
		client, log := p.Client(), env.Log
		if u, err := url.Parse(p.URL); err == nil {
			log = log.With("host", u.Host)
		}
		download := func(ctx context.Context) (jwks.Set, error) { return p.Download(ctx, client) }
		return jwks.NewCache(ctx, download, log), func() {
			cancel()
			client.CloseIdleConnections()
		}
	}, p)
	if !ok {
		return nil
	}
	return &keySource{provider: cache}
}

// keepFresh refreshes cache in the background. Endpoints with the same maxAge share one
// goroutine.
func keepFresh(env *module.Env, cache *jwks.Cache, maxAge time.Duration) {
	type refresher struct{}
	module.Connect(env, func() (refresher, func()) {
		ctx, cancel := context.WithCancel(context.Background())
		go cache.KeepFresh(ctx, maxAge)
		return refresher{}, cancel
	}, fmt.Sprintf("%p", cache), maxAge)
}

func keyService(block any, _ string) node.Destination {
	var c keyConfig
	if module.Decode(block, &c) != nil || c.LocalPath == "" {
		return node.Destination{}
	}
	return node.Driver(c.SecretURL)
}

// mayNameKeys applies mayName to the files of a token validator or signer.
func mayNameKeys(env *module.Env, path, keys, authority string) bool {
	ok := env.MayName(path+"/jwk_local_path", keys)
	return env.MayName(path+"/jwk_local_ca", authority) && ok
}
