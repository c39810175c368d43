package consumer

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

const (
	// maxName is the length of the longest name of a consumer, in bytes.
	maxName = usage.MaxShownName
	// maxPseudonyms bounds those that are remembered, at 100 to 250 bytes each.
	maxPseudonyms = 1 << 15
)

// A Namer turns verified identities into the names of consumers. It is safe for concurrent use.
type Namer struct {
	settings

	mu         sync.RWMutex // guards pseudonyms
	pseudonyms map[string]string
}

// Of returns the Namer of a build, for a module that names consumers or relies on them.
func Of(env *module.Env) *Namer {
	n := namerOf(env)
	if !n.off && env.Scope != nil {
		env.Scope.ExpectConsumers()
	}
	return n
}

func namerOf(env *module.Env) *Namer {
	return module.Once(env, func(env *module.Env) *Namer {
		return &Namer{settings: read(env.Config.ExtraConfig, func(string, krakendfile.Known) {})} // the survey reports faults
	})
}

// Off reports whether no request has a consumer.
func (n *Namer) Off() bool { return n.off }

// ReadsHeader reports whether a trusted proxy names the consumers.
func (n *Namer) ReadsHeader() bool { return n.header != "" }

// ReadsClaim reports whether the file has chosen the claim that names the consumers.
func (n *Namer) ReadsClaim() bool { return n.claim != "" }

// Name returns the consumer of an identity, or "" if there is none. It is one line of valid text.
func (n *Namer) Name(identity string) string {
	switch {
	case n.off || identity == "":
		return ""
	case n.key != "":
		return n.pseudonym(identity)
	}
	return usage.NameOf(identity)
}

func (n *Namer) pseudonym(identity string) string {
	n.mu.RLock()
	pseudonym, ok := n.pseudonyms[identity]
	n.mu.RUnlock()
	if ok {
		return pseudonym
	}
	mac := hmac.New(sha256.New, []byte(n.key))
	mac.Write([]byte(identity))
	pseudonym = "p-" + hex.EncodeToString(mac.Sum(nil)[:8])
	if len(identity) > maxName {
		return pseudonym
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.pseudonyms)%maxPseudonyms == 0 {
		n.pseudonyms = map[string]string{}
	}
	n.pseudonyms[strings.Clone(identity)] = pseudonym
	return pseudonym
}

// OfToken returns the consumer of a signed token, or "". claims are those of its payload.
func (n *Namer) OfToken(claims map[string]any, payload []byte) string {
	if n.claim != "" {
		return n.Name(credentials.Claim(claims, payload, n.claim))
	}
	return n.Name(cmp.Or(credentials.Claim(claims, payload, "azp"), credentials.Claim(claims, payload, "client_id")))
}

// IdentifyByToken notes a result of OfToken. A claim that the file has chosen outweighs an API key
// or a password of the same request.
func (n *Namer) IdentifyByToken(t *request.Transfer, consumer string) {
	t.Identify(consumer)
	if n.claim != "" && consumer != "" {
		t.Consumer = consumer
	}
}
