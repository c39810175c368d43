package membership

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/membership/bootstrap"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// PrefixTokens is where control state keeps join tokens, by id.
const PrefixTokens = "membership/tokens/"

// KindJoin is the kind of tokens kept here.
const KindJoin = "join"

// Tokens keeps join tokens in control state. Secrets are stored hashed and shown
// once. It is safe for concurrent use.
type Tokens struct {
	store       *state.Store
	fingerprint atomic.Pointer[string]
	log         *slog.Logger
	declared    atomic.Pointer[[]storedToken]
}

// TokensOptions say where tokens are kept and which cluster they name.
type TokensOptions struct {
	Store *state.Store
	// Fingerprint is Authority.Fingerprint.
	Fingerprint string
	Log         *slog.Logger // may be nil
}

// storedToken is the stored form of a token. Hash is the SHA-256 of the secret, which
// is long and random, so a slow hash would add no protection.
type storedToken struct {
	api.Token
	Hash []byte `json:"hash"`
	// BootstrapKey is how peers know the token. Tokens of earlier versions have none.
	BootstrapKey ed25519.PublicKey `json:"bootstrap_key,omitempty"`

	proof string // of a declared secret
}

// OpenTokens returns the tokens of o.Store.
func OpenTokens(o TokensOptions) (*Tokens, error) {
	if !pki.IsFingerprint(o.Fingerprint) {
		return nil, fmt.Errorf("open join tokens: fingerprint %q is not 64 hex digits", o.Fingerprint)
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	t := &Tokens{store: o.Store, log: o.Log.With("component", "tokens")}
	t.SetFingerprint(o.Fingerprint)
	return t, nil
}

// SetFingerprint names the cluster key in the tokens that are created from now on.
func (t *Tokens) SetFingerprint(fingerprint string) { t.fingerprint.Store(&fingerprint) }

// Create creates a join token. The result's Secret is the whole token (see JoinToken),
// and is not stored. An invalid request yields an *api.Problem.
func (t *Tokens) Create(ctx context.Context, n api.NewToken) (api.CreatedToken, error) {
	if err := checkNewToken(n); err != nil {
		return api.CreatedToken{}, err
	}
	if n.Group == "" && !n.AllGroups {
		n.Group = binnacle.DefaultGroup
	}
	secret := make([]byte, 32)
	rand.Read(secret) // never fails
	id := make([]byte, 5)
	rand.Read(id)
	jt := JoinToken{
		ID:          "j-" + hex.EncodeToString(id),
		Secret:      base64.RawURLEncoding.EncodeToString(secret),
		Fingerprint: *t.fingerprint.Load(),
	}
	now := time.Now().UTC()
	tok := storedToken{
		Token: api.Token{ID: jt.ID, Kind: KindJoin, Name: n.Name, Group: n.Group, Created: now, UsesMax: n.UsesMax, ShortLived: n.ShortLived, CreatedBy: n.CreatedBy},
		Hash:  hashSecret(jt.Secret),
	}
	tok.BootstrapKey = bootstrap.TokenKey(jt.Secret).Public().(ed25519.PublicKey)
	if n.ExpiresIn > 0 {
		tok.Expires = now.Add(time.Duration(n.ExpiresIn * float64(time.Second)))
	}
	if err := state.CreateJSON(ctx, t.store, PrefixTokens+jt.ID, tok); err != nil {
		return api.CreatedToken{}, fmt.Errorf("save join token: %w", err)
	}
	expires := "never"
	if !tok.Expires.IsZero() {
		expires = tok.Expires.Format(time.RFC3339)
	}
	t.log.Info("join token created", "token", jt.ID, "name", n.Name, "group", n.Group, "expires", expires, "uses_max", n.UsesMax)
	return api.CreatedToken{Token: tok.Token, Secret: jt.String()}, nil
}

// keyFirstToken tracks the initial join token: false while it is being created, and
// true once its file is written.
const keyFirstToken = "membership/first_token"

// nameFirstToken is the name of that token in lists.
const nameFirstToken = "first start"

// EnsureFile makes the join token of a manager's first start, for the group default,
// without expiry and limit, and writes it to the file at path, mode 0600. It does
// so once: neither a deleted file nor a revoked token comes back.
func (t *Tokens) EnsureFile(ctx context.Context, path string) error {
	if made, err := t.madeFirst(ctx, path); err != nil || made {
		return err
	}
	if _, err := state.PutJSON(ctx, t.store, keyFirstToken, false); err != nil {
		return fmt.Errorf("join token file: %w", err)
	}
	tok, err := t.Create(ctx, api.NewToken{Kind: KindJoin, Name: nameFirstToken})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("join token file: %w", err)
	}
	if err := atomicfile.Write(path, []byte(tok.Secret+"\n"), 0o600); err != nil {
		return fmt.Errorf("join token file: %w", err)
	}
	return t.markFirstWritten(ctx)
}

// madeFirst reports whether the initial join token was already created. If control
// state has no record of that, it checks for the token's file or name.
func (t *Tokens) madeFirst(ctx context.Context, path string) (bool, error) {
	made, _, err := state.GetJSON[bool](ctx, t.store, keyFirstToken)
	if err == nil && made {
		return true, nil
	}
	begun := err == nil
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return false, fmt.Errorf("join token file: %w", err)
	}
	if _, err := os.Stat(path); err == nil {
		return true, t.markFirstWritten(ctx)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("join token file: %w", err)
	}
	if begun {
		return false, nil
	}
	list, err := t.List(ctx)
	if err != nil || !slices.ContainsFunc(list, func(tok api.Token) bool { return tok.Name == nameFirstToken }) {
		return false, err
	}
	return true, t.markFirstWritten(ctx)
}

// markFirstWritten records that the first token's file was written. A full disk leaves
// that to the next start.
func (t *Tokens) markFirstWritten(ctx context.Context) error {
	if _, err := state.PutJSON(ctx, t.store, keyFirstToken, true); err != nil && !errors.Is(err, state.ErrReadOnly) {
		return fmt.Errorf("record the first join token: %w", err)
	}
	return nil
}

// maxTokenLife keeps the seconds of a NewToken within a time.Duration.
const maxTokenLife = 100 * 365 * 24 * time.Hour

func checkNewToken(n api.NewToken) error {
	bad := func(format string, args ...any) error {
		return problem(http.StatusBadRequest, "The token cannot be created", format, args...)
	}
	switch {
	case n.Kind != KindJoin:
		return bad("kind %q is not valid for a join token; use %q", n.Kind, KindJoin)
	case n.Role != "" || len(n.Rights) > 0:
		return bad("a join token has no role and no rights; leave them out")
	case n.AllGroups && n.Group != "":
		return bad("a join token is for one group or for all; leave out group or all_groups")
	case len(n.Name) > 100:
		return bad("the name has %d characters; at most 100", len(n.Name))
	case n.UsesMax < 0:
		return bad("uses_max is %d; use 0 for no limit", n.UsesMax)
	case !(n.ExpiresIn >= 0 && n.ExpiresIn <= maxTokenLife.Seconds()): // also NaN
		return bad("expires_in is %v; use seconds, 0 for never", n.ExpiresIn)
	}
	if n.Group != "" {
		if err := binnacle.CheckName("group", string(n.Group)); err != nil {
			return bad("%v", err)
		}
	}
	return nil
}

// List returns all join tokens, expired ones too: the stored ones by id, then the declared ones.
func (t *Tokens) List(ctx context.Context) ([]api.Token, error) {
	stored, err := state.ListJSON[storedToken](ctx, t.store, PrefixTokens)
	if err != nil {
		return nil, fmt.Errorf("list join tokens: %w", err)
	}
	stored = append(stored, t.allDeclared()...)
	out := make([]api.Token, len(stored))
	for i, s := range stored {
		out[i] = s.Token
	}
	return out, nil
}

// Revoke removes a token. Nodes that enrolled with it stay. An unknown token yields an
// *api.Problem with status 404.
func (t *Tokens) Revoke(ctx context.Context, id string) error {
	if !isTokenID(id) {
		return errNoToken(id)
	}
	if _, err := t.store.Get(ctx, PrefixTokens+id); errors.Is(err, state.ErrNotFound) {
		return errNoToken(id)
	} else if err != nil {
		return fmt.Errorf("revoke join token: %w", err)
	}
	if err := t.store.Delete(ctx, PrefixTokens+id); err != nil {
		return fmt.Errorf("revoke join token: %w", err)
	}
	t.log.Info("join token revoked", "token", id)
	return nil
}

func errNoToken(id string) error {
	return problem(http.StatusNotFound, "No such token", "there is no join token %.40q", id)
}

// use is one use of a token that was checked, to become part of a transaction.
type use struct {
	token   storedToken
	version int64
}

// check looks a token up and checks its secret and expiry, but not its uses:
// see allowsUse. It answers the same *api.Problem for a token that does not
// exist and for a wrong secret. An expired token is returned with its error.
func (t *Tokens) check(ctx context.Context, id, secret string, now time.Time) (use, error) {
	unknown := problem(http.StatusUnauthorized, "The join token is not valid",
		"the manager does not know this join token: it was revoked, was lost in a restore, or belongs to another cluster; create one with `binnacle token create`")
	if !isTokenID(id) || len(secret) > 2*secretLen {
		return use{}, unknown
	}
	tok, version, err := state.GetJSON[storedToken](ctx, t.store, PrefixTokens+id)
	if d, ok := t.findDeclared(id); ok {
		tok = d
	} else if errors.Is(err, state.ErrNotFound) {
		return use{}, unknown
	} else if err != nil {
		return use{}, fmt.Errorf("check join token: %w", err)
	}
	if subtle.ConstantTimeCompare(hashSecret(secret), tok.Hash) != 1 {
		return use{}, unknown
	}
	u := use{tok, version}
	return u, u.expired(now)
}

// name names the token for people.
func (u use) name() string {
	if u.token.Name == "" {
		return u.token.ID
	}
	return fmt.Sprintf("%q (%s)", u.token.Name, u.token.ID)
}

// expired returns an *api.Problem if the token has expired.
func (u use) expired(now time.Time) error {
	if u.token.Expires.IsZero() || now.Before(u.token.Expires) {
		return nil
	}
	return problem(http.StatusUnauthorized, "The join token has expired",
		"join token %s expired at %s; create one with `binnacle token create`", u.token.ID, u.token.Expires.Format(time.RFC3339))
}

// allowsUse reports whether one more node may enroll.
func (u use) allowsUse() error {
	if u.token.UsesMax > 0 && u.token.Uses >= u.token.UsesMax {
		return problem(http.StatusUnauthorized, "The join token is used up",
			"join token %s is used up: it has reached its limit of enrollments (%d); create a new one with `binnacle token create`", u.token.ID, u.token.UsesMax)
	}
	return nil
}

// ops returns the operations that count the use, provided the token is unchanged.
func (u use) ops() ([]state.Cond, []state.Op, error) {
	if u.token.Declared {
		return nil, nil, nil
	}
	u.token.Uses++
	b, err := json.Marshal(u.token)
	if err != nil {
		return nil, nil, fmt.Errorf("encode join token: %w", err)
	}
	key := PrefixTokens + u.token.ID
	return []state.Cond{state.IfVersion(key, u.version)}, []state.Op{state.OpPut(key, b)}, nil
}

func hashSecret(secret string) []byte {
	sum := sha256.Sum256([]byte("binnacle join token\n" + secret))
	return sum[:]
}

// problem makes the error that the API answers.
func problem(status int, title, format string, args ...any) *api.Problem {
	return &api.Problem{Title: title, Status: status, Detail: fmt.Sprintf(format, args...)}
}
