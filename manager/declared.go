package manager

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/declared"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

const (
	// declaredEvery is how often the files are read. A change takes two readings.
	declaredEvery = time.Second
	// declareTimeout bounds the writes to the control state after a change.
	declareTimeout = 3 * time.Second
)

// declaredCredentials are those of --credentials-dir.
type declaredCredentials struct {
	folders *declared.Folders // nil without the flag
	current []declared.Credential
	// exposed is set while a file holds the secret by which managers admit each other.
	exposed atomic.Bool
}

// openDeclared reads the files. A faulty one is logged and does not prevent the start, unless
// it would give the cluster key away.
func (m *Manager) openDeclared() error {
	o := m.opts
	if len(o.CredentialsDirs) == 0 {
		return nil
	}
	reserved, _ := declared.ReadText(o.Join.SecretFile) // the group reports a faulty file
	folders, set, err := declared.Open(o.CredentialsDirs, reserved)
	if problems := errors.Join(set.Problems...); errors.Is(problems, declared.ErrReserved) {
		err = problems
	}
	if err != nil {
		return fmt.Errorf("--credentials-dir: %w", err)
	}
	m.declared.folders, m.declared.current = folders, set.Credentials
	m.logDeclaredProblems(set)
	if !slices.ContainsFunc(set.Credentials, func(c declared.Credential) bool { return c.Kind == declared.Admin }) {
		m.log.Warn("--credentials-dir declares no admin token; put one into a file named admin")
	}
	return nil
}

func (m *Manager) logDeclaredProblems(set declared.Set) {
	for _, err := range set.Problems {
		m.log.Error("a file in --credentials-dir cannot be used", "err", err)
	}
}

// followDeclared applies changes of the files until ctx ends.
func (m *Manager) followDeclared(ctx context.Context) error {
	if m.declared.folders == nil {
		return nil
	}
	tick := time.NewTicker(declaredEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		if set, changed := m.declared.folders.Reload(); changed {
			m.declare(ctx, set)
		}
	}
}

func (m *Manager) declare(ctx context.Context, set declared.Set) {
	ctx, cancel := context.WithTimeout(ctx, declareTimeout)
	defer cancel()
	m.logDeclaredProblems(set)
	m.declared.exposed.Store(errors.Is(errors.Join(set.Problems...), declared.ErrReserved))
	before := m.declared.current
	m.declared.current = set.Credentials
	m.tokens.Declare(set.Credentials)
	if err := m.access.Declare(ctx, set.Credentials); err != nil {
		m.log.Warn("the stored sessions of declared tokens were not updated", "err", err)
	}
	m.recordDeclared(ctx, before, set.Credentials, "revoke", events.TokenRevoked)
	m.recordDeclared(ctx, set.Credentials, before, "add", events.TokenCreated)
}

// recordDeclared records the credentials that are not among others. Each manager writes an
// audit record, because each has its own files. Only the leader adds an event.
func (m *Manager) recordDeclared(ctx context.Context, credentials, others []declared.Credential, action, kind string) {
	for _, c := range credentials {
		if slices.ContainsFunc(others, func(o declared.Credential) bool {
			return o.Secret == c.Secret && o.Kind == c.Kind && o.Group == c.Group
		}) {
			continue
		}
		token := fmt.Sprintf("token %s (%s)", c.Name, c.Secret.ID())
		m.log.Info("a declared credential changed", "action", action, "name", c.Name, "token", c.Secret.ID())
		if _, err := m.audit.Append(api.AuditRecord{Actor: "--credentials-dir", Action: action + " declared token", Target: token, Status: http.StatusOK}); err != nil {
			m.log.Error("could not write the audit record for a declared credential", "name", c.Name, "err", err)
		}
		if m.store.Leads() {
			m.record(ctx, api.Event{Kind: kind, Actor: "manager", Message: fmt.Sprintf("a change in --credentials-dir: %s the %s", action, token)})
		}
	}
}
