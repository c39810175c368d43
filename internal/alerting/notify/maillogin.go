package notify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// errLoginRefused means that the mail server has refused the user or the password for good.
var errLoginRefused = errors.New("the server refused the login")

// loginBackoff is the pause after a refused login. Servers lock the account, or ban the address, after
// about five failures in ten minutes.
var loginBackoff = retry.Backoff{First: 2 * time.Minute, Max: time.Hour}

// mailLogin is the account at the mail server. It keeps all mailboxes from repeating a refused login.
type mailLogin struct {
	user string
	// read returns the present password.
	read func() (string, error)
	// turn has room for the one mailbox that tries a password which is not known to work.
	turn chan struct{}

	mu       sync.Mutex // guards what follows
	password string     // of the last attempt
	works    bool
	refusal  error
	refusals int
	next     time.Time // of the next attempt with this password
}

// newMailLogin returns nil without a user.
func newMailLogin(user string, read func() (string, error)) *mailLogin {
	if user == "" {
		return nil
	}
	return &mailLogin{user: user, read: read, turn: make(chan struct{}, 1)}
}

// attempt calls logIn with the current password, unless the server has refused that a short time ago.
// If l is nil, the password is empty.
func (l *mailLogin) attempt(ctx context.Context, logIn func(password string) error) error {
	if l == nil {
		return logIn("")
	}
	password, err := l.read()
	if err != nil {
		return err
	}
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	endTurn := sync.OnceFunc(func() { <-l.turn })
	defer endTurn()
	works, err := l.check(password)
	if err != nil {
		return err
	}
	if works {
		endTurn()
	}
	return l.record(logIn(password))
}

// check reports whether a password has worked last time. It returns the refusal while its pause lasts.
func (l *mailLogin) check(password string) (works bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if password != l.password {
		l.password = password
		l.works = false
		l.refusals = 0
		l.next = time.Time{}
	}
	if time.Now().Before(l.next) {
		return false, l.refusal
	}
	return l.works, nil
}

// record notes the outcome of a login. It returns err, with advice if that is a refusal.
func (l *mailLogin) record(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.works = true
		l.refusals = 0
	}
	if !errors.Is(err, errLoginRefused) {
		return err
	}
	if reason := straySpaces(l.password); reason != "" {
		err = fmt.Errorf("%w; %s", err, reason)
	}
	l.works = false
	l.next = time.Now().Add(loginBackoff.Delay(l.refusals))
	l.refusals++
	l.refusal = fmt.Errorf("%w; the next attempt is at %s, or after a new password or a test alert", err, l.next.UTC().Format("15:04 UTC"))
	return l.refusal
}

// allowAttempt ends the pause after a refusal. l may be nil.
func (l *mailLogin) allowAttempt() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next = time.Time{}
}
