package login

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const (
	// loginLife is how long a command line may wait for its person.
	loginLife = 10 * time.Minute
	// collectWait is how long one question for the token is held.
	collectWait = 20 * time.Second
	// maxLogins bounds the device logins, and separately those confirmed in a browser.
	maxLogins = 100
)

var (
	errNoLogin      = errors.New("this login has expired, was already completed, or was started by someone else: start again")
	errLoginPending = errors.New("the user has not confirmed the login yet")
)

// commandLogins are the logins of command lines between the person, who confirms
// in a browser, and the program that collects the token. Its zero value is ready.
type commandLogins struct {
	mu sync.Mutex // guards by
	by map[string]*commandLogin
}

// loginOwner is whose share of maxLogins a login uses.
type loginOwner struct {
	name   string // the caller's network, or the subject of a person
	person bool
}

type commandLogin struct {
	owner           loginOwner
	cancel          func() // stops polling the provider
	code, challenge string
	began           time.Time
	done            chan struct{} // closed when token and err are set
	token           api.CreatedToken
	err             error
}

func (l *commandLogin) finish(t api.CreatedToken, err error) {
	l.token, l.err = t, err
	close(l.done)
}

// begin makes a login that whoever knows the secret behind challenge can collect. It
// calls cancel if another login later takes its place.
func (c *commandLogins) begin(challenge string, owner loginOwner, cancel func()) (*commandLogin, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for code, l := range c.by {
		if time.Since(l.began) > loginLife {
			delete(c.by, code)
		}
	}
	if !c.makeRoomLocked(owner) {
		return nil, httpkit.Fail(http.StatusTooManyRequests, "too many logins from your address or account are pending: try again in a few minutes, or without --device")
	}
	if c.by == nil {
		c.by = map[string]*commandLogin{}
	}
	l := &commandLogin{owner: owner, cancel: cancel, code: rand.Text(), challenge: challenge, began: time.Now(), done: make(chan struct{})}
	c.by[l.code] = l
	return l, nil
}

// makeRoomLocked reports whether owner may begin a login. At the limit, it drops the
// oldest login of whoever has the most, provided that owner has fewer.
func (c *commandLogins) makeRoomLocked(owner loginOwner) bool {
	var rivals []*commandLogin
	count := map[loginOwner]int{}
	for _, l := range c.by {
		if l.owner.person == owner.person {
			rivals = append(rivals, l)
			count[l.owner]++
		}
	}
	if len(rivals) < maxLogins {
		return true
	}
	drop := slices.MaxFunc(rivals, func(a, b *commandLogin) int {
		return cmp.Or(cmp.Compare(count[a.owner], count[b.owner]), b.began.Compare(a.began))
	})
	if count[drop.owner] <= count[owner] {
		return false
	}
	drop.cancel()
	delete(c.by, drop.code)
	return true
}

// ready makes a login that a person has confirmed, and returns its code.
func (c *commandLogins) ready(challenge, subject string, t api.CreatedToken) (string, error) {
	l, err := c.begin(challenge, loginOwner{name: subject, person: true}, func() {})
	if err != nil {
		return "", err
	}
	l.finish(t, nil)
	return l.code, nil
}

func (c *commandLogins) end(code string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.by, code)
}

// collect returns the token of a login, once.
func (c *commandLogins) collect(ctx context.Context, code, verifier string) (api.CreatedToken, error) {
	c.mu.Lock()
	l := c.by[code]
	c.mu.Unlock()
	sum := sha256.Sum256([]byte(verifier))
	if l == nil || subtle.ConstantTimeCompare([]byte(base64.RawURLEncoding.EncodeToString(sum[:])), []byte(l.challenge)) != 1 {
		return api.CreatedToken{}, errNoLogin
	}
	wait := time.NewTimer(collectWait)
	defer wait.Stop()
	select {
	case <-ctx.Done():
		return api.CreatedToken{}, ctx.Err()
	case <-wait.C:
		return api.CreatedToken{}, errLoginPending
	case <-l.done:
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.by[code] != l { // somebody was faster
		return api.CreatedToken{}, errNoLogin
	}
	delete(c.by, code)
	return l.token, l.err
}
