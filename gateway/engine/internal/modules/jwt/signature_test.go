package jwt

import (
	"runtime"
	"strings"
	"testing"

	gojose "github.com/go-jose/go-jose/v3"
	josejwt "github.com/go-jose/go-jose/v3/jwt"
	"github.com/golang-jwt/jwt/v5"
	jose "github.com/krakend/krakend-jose/v2"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/consumer"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/jwt/jwks"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// The cache is bounded only if no token holds more than its estimate.
func TestSignedTokenSize(t *testing.T) {
	list := func(element any) (all []any) {
		for range 300 {
			all = append(all, element)
		}
		return all
	}
	key := &gojose.JSONWebKey{Key: []byte("secret")}
	for name, claim := range map[string]any{
		"usual": "a", "text": strings.Repeat("x", 5000), "numbers": list(1), "objects": list(map[string]int{"a": 1}), "lists": list([]string{"a"}),
	} {
		text, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"sub": "a", "iss": "b", "aud": []string{"c"}, "exp": 1, "claim": claim}).SignedString(key.Key)
		if err != nil {
			t.Fatal(err)
		}
		held := make([]*signedToken, 1000)
		before := liveBytes()
		for i := range held {
			token, err := josejwt.ParseSigned(text)
			if err == nil {
				held[i], err = (&tokenValidator{Rules: &Rules{namer: new(consumer.Namer)}}).checkSignature(token, jwks.ID{}, key)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := (liveBytes() - before) / len(held); got > held[0].size() {
			t.Errorf("%s: a token holds %d bytes; want at most its estimate of %d", name, got, held[0].size())
		}
	}
}

func liveBytes() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestSharedKeyAge(t *testing.T) {
	for _, name := range []string{jose.ValidatorNamespace, "auth/jwk-client"} {
		source, err := krakendfile.NewSource("", []byte(`{"version": 3, "extra_config": {"`+name+`": {"shared_cache_duration": 3600}}}`))
		if err != nil {
			t.Fatal(err)
		}
		env := module.NewEnv(krakendfile.Read(source, krakendfile.ToCheck), module.NewTable(Module), module.Grants{})
		if got := keyAge(env, &jose.SignatureConfig{CacheEnabled: true}); got.Hours() != 1 {
			t.Errorf("%s: got %v; want an hour", name, got)
		}
	}
}
