// Package access decides who may do what on the operator API: roles and single
// rights, API tokens, browser sessions and one-time login codes. It answers the
// question "who is this request?"; which route needs what stands in the table of
// routes of manager/operatorapi.
package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

const tokenPrefix = "access/tokens/"

// Options of Open.
type Options struct {
	Store *state.Store
	// TokensDir is where the first start leaves admin.token, reader.token and
	// otlp.token, mode 0600.
	TokensDir string
	// Declared, unless nil, points to the credentials that files declare. The first start then
	// makes no tokens.
	Declared *[]declared.Credential
	// AnonymousRole is what callers without a token are from anywhere; empty
	// means viewer from loopback and nobody elsewhere.
	AnonymousRole string
	// Secure marks the session cookie for HTTPS only.
	Secure bool
	// Remember is how long a person may choose to stay logged in; 0 means that there is no such choice.
	Remember time.Duration
	Log      *slog.Logger
}

// Access answers who a request comes from. It is safe for concurrent use.
type Access struct {
	store      *state.Store
	follower   *state.Follower
	secure     bool
	remember   time.Duration
	anonymous  *Role // nil: viewer from loopback
	log        *slog.Logger
	limiter    loginLimiter
	neighbours neighbours

	mu       sync.Mutex         // guards the maps, which mirror the store
	tokens   map[string]token   // by id
	sessions map[string]session // by hash of the cookie
	codes    map[string]code    // by hash of the code; lost with the process
	// used has when this manager last admitted each token that expires.
	used map[string]time.Time
	// ended has the keys that this manager has deleted, until the follower sees that.
	ended map[string]bool
	// undeleted are the keys of ended sessions that the store still has.
	undeleted []string
}

// token is an API token as stored: its secret only as a hash.
type token struct {
	api.Token
	Hash string `json:"hash"`
	// Person is set for a login by identity provider.
	Person *Person `json:"person,omitempty"`

	life context.Context // ends when the token does
	end  context.CancelFunc
}

// live begins the life of t.
func (t token) live() token {
	t.life, t.end = lifeUntil(context.Background(), t.Expires)
	return t
}

// lifeUntil returns a context that ends at a time, or not by itself for none.
func lifeUntil(within context.Context, end time.Time) (context.Context, context.CancelFunc) {
	if end.IsZero() {
		return context.WithCancel(within)
	}
	return context.WithDeadline(within, end)
}

// principal returns who holds t, and false once t has ended.
func (t token) principal() (Principal, bool) {
	role, err := ParseRole(t.Role)
	if err != nil || t.Person.ended() || !t.Expires.IsZero() && time.Now().After(t.Expires) {
		return Principal{}, false
	}
	return Principal{Name: t.Name, Role: role, Rights: t.Rights, Token: t.ID, Expires: t.Expires, login: t.life}, true
}

// HolderOf reads from the store who holds the token id. That is nobody if the token is
// revoked or has ended.
func HolderOf(ctx context.Context, s *state.Store, id string) (Principal, error) {
	t, _, err := state.GetJSON[token](ctx, s, tokenPrefix+id)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return Principal{}, err
	}
	p, _ := t.principal()
	return p, nil
}

// Open loads tokens and sessions. The first start makes the three token files.
func Open(ctx context.Context, o Options) (*Access, error) {
	a := &Access{
		secure: o.Secure, remember: o.Remember, log: o.Log, limiter: newLoginLimiter(),
		tokens: map[string]token{}, sessions: map[string]session{}, codes: map[string]code{}, ended: map[string]bool{},
	}
	if a.log == nil {
		a.log = slog.New(slog.DiscardHandler)
	}
	if o.AnonymousRole != "" {
		role, err := ParseRole(o.AnonymousRole)
		if err != nil {
			return nil, fmt.Errorf("--anonymous-role: %w", err)
		}
		a.anonymous = &role
	}
	a.store, a.follower = o.Store.Unfenced(), o.Store.Follow(prefixAll)
	if o.Declared != nil {
		a.setDeclared(*o.Declared)
	}
	if err := a.load(ctx); err != nil {
		return nil, err
	}
	if !o.Store.Leads() || o.Declared != nil {
		return a, nil // a manager group has its tokens
	}
	for _, f := range []struct {
		file string
		t    api.NewToken
	}{
		{"admin.token", api.NewToken{Name: "admin", Role: "admin"}},
		{"reader.token", api.NewToken{Name: "reader", Role: "viewer", Rights: []string{RightTracesRead}}},
		{"otlp.token", api.NewToken{Name: "otlp", Role: "nobody", Rights: []string{RightOTLPWrite}}},
	} {
		if err := a.firstToken(ctx, filepath.Join(o.TokensDir, f.file), f.t); err != nil {
			return nil, err
		}
	}
	return a, nil
}

func (a *Access) load(ctx context.Context) error {
	tokens, err := state.ListJSON[token](ctx, a.store, tokenPrefix)
	if err != nil {
		return fmt.Errorf("load API tokens: %w", err)
	}
	for _, t := range tokens {
		a.tokens[t.ID] = t.live()
	}
	return a.loadSessions(ctx)
}

// firstToken makes the token of a file once. A token with that name in the
// store means that it was made; a deleted file does not bring it back.
func (a *Access) firstToken(ctx context.Context, file string, n api.NewToken) error {
	a.mu.Lock()
	for _, t := range a.tokens {
		if t.Name == n.Name {
			a.mu.Unlock()
			return nil
		}
	}
	a.mu.Unlock()
	n.Kind = "api"
	t, err := a.Create(ctx, n)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(file, []byte(t.Secret+"\n"), 0o600); err != nil {
		return fmt.Errorf("write the %s token: %w", n.Name, err)
	}
	return nil
}

// grants returns the role and the rights of a new token. An operator of one group
// is a viewer with the right to operate it.
func grants(n api.NewToken) (Role, []string, error) {
	role, err := ParseRole(n.Role)
	if err != nil {
		return role, nil, badRequest(err.Error())
	}
	rights := slices.Clone(n.Rights)
	if n.Group != "" && role == Nobody && slices.Equal(rights, []string{RightJWTRevoke}) {
		rights[0] += "@" + string(n.Group)
	} else if n.Group != "" {
		if role != Operator {
			return role, nil, badRequest("a group can only be set with the role operator: viewers and admins always have access to all groups")
		}
		role, rights = Viewer, append(rights, RightToOperate(n.Group))
	}
	for _, r := range rights {
		if err := CheckRight(r); err != nil {
			return role, nil, badRequest(err.Error())
		}
	}
	return role, rights, nil
}

// Create makes an API token. Its secret is in the answer and nowhere else.
func (a *Access) Create(ctx context.Context, n api.NewToken) (api.CreatedToken, error) {
	return a.create(ctx, n, nil)
}

func (a *Access) create(ctx context.Context, n api.NewToken, p *Person) (api.CreatedToken, error) {
	if n.Name == "" {
		return api.CreatedToken{}, badRequest("an API token needs a name, which is recorded as the author of its changes")
	}
	role, rights, err := grants(n)
	if err != nil {
		return api.CreatedToken{}, err
	}
	if n.ExpiresIn < 0 || n.ExpiresIn > 10*365*24*3600 {
		return api.CreatedToken{}, badRequest("expires_in: want seconds between 0 (never) and ten years")
	}
	id, secret := "t-"+randomText(8), randomText(32)
	t := token{Hash: hash(secret), Person: p, Token: api.Token{
		ID: id, Kind: "api", Name: n.Name, Role: role.String(), Rights: rights, Created: time.Now().UTC(), CreatedBy: n.CreatedBy,
	}}
	if n.ExpiresIn > 0 {
		t.Expires = t.Created.Add(time.Duration(n.ExpiresIn * float64(time.Second)))
	}
	if _, err := state.PutJSON(ctx, a.store, tokenPrefix+id, t); err != nil {
		return api.CreatedToken{}, fmt.Errorf("store token %s: %w", id, err)
	}
	a.mu.Lock()
	a.setTokenLocked(t)
	a.mu.Unlock()
	return api.CreatedToken{Token: t.Token, Secret: id + "." + secret}, nil
}

// List returns the API tokens by age.
func (a *Access) List() []api.Token {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := make([]api.Token, 0, len(a.tokens))
	for _, t := range a.tokens {
		list = append(list, t.Token)
	}
	slices.SortFunc(list, func(x, y api.Token) int { return x.Created.Compare(y.Created) })
	return list
}

// LastUses returns when this manager last admitted each token that expires, by its id.
func (a *Access) LastUses() map[string]time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.used, func(id string, _ time.Time) bool { return a.tokens[id].ID == "" })
	return maps.Clone(a.used)
}

// noteUse leaves out the logins of people, who simply log in again.
func (a *Access) noteUse(t token) {
	if t.Expires.IsZero() || t.Person != nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.used == nil {
		a.used = map[string]time.Time{}
	}
	a.used[t.ID] = time.Now()
}

// IsLastAdmin reports whether no other token than this one is good for an admin.
func (a *Access) IsLastAdmin(id string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	admins := a.adminsLocked()
	return len(admins) == 1 && admins[0].ID == id
}

// adminsLocked returns the tokens of admins, oldest first, without the logins by
// identity provider, which end soon.
func (a *Access) adminsLocked() (admins []token) {
	for _, t := range a.tokens {
		if p, ok := t.principal(); ok && p.Role == Admin && t.Person == nil {
			admins = append(admins, t)
		}
	}
	slices.SortFunc(admins, func(x, y token) int { return x.Created.Compare(y.Created) })
	return admins
}

// ErrNoToken is returned by Revoke for an id that no API token has.
var ErrNoToken = errors.New("no API token has this id")

// Revoke ends a token at once, with the sessions and login codes that were made
// by it and the calls under way.
func (a *Access) Revoke(ctx context.Context, id string) error {
	a.mu.Lock()
	t, ok := a.tokens[id]
	a.mu.Unlock()
	if !ok {
		return ErrNoToken
	}
	if err := a.store.Delete(ctx, tokenPrefix+id); err != nil {
		return fmt.Errorf("revoke token %s: %w", id, err)
	}
	a.mu.Lock()
	if _, known := a.tokens[id]; known { // else the follower was faster
		delete(a.tokens, id)
		a.ended[tokenPrefix+id] = true
	}
	a.mu.Unlock()
	t.end()
	return a.endSessions(ctx, func(s session) bool { return s.Token == id })
}

func badRequest(detail string) error {
	return &api.Problem{Title: "Bad Request", Status: http.StatusBadRequest, Detail: detail}
}

// randomText returns n random characters of lower-case base32.
func randomText(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(b))[:n]
}

func hash(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:])
}
