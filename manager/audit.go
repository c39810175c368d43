package manager

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/rollout"
)

// keyAuditHead holds the newest record of the audit log that the control state
// knows of. The log lies in files of its own: one that lacks this record was cut
// or written anew.
const keyAuditHead = "manager/audit-head"

// auditHeadEvery is how often the control state learns of new records.
const auditHeadEvery = time.Minute

// auditHeadKey is keyAuditHead for this manager: each of a group has a log of its own.
func (m *Manager) auditHeadKey() string {
	return strings.TrimSuffix(keyAuditHead+"/"+m.group.JoinedAs(), "/")
}

func (m *Manager) openAudit(ctx context.Context) error {
	known, _, err := state.GetJSON[audit.Head](ctx, m.store, m.auditHeadKey())
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return fmt.Errorf("read the last known record of the audit log: %w", err)
	}
	if m.audit, err = audit.Open(audit.Options{Dir: filepath.Join(m.opts.DataDir, "audit"), Known: known, Log: m.opts.Log}); err != nil {
		return err
	}
	if m.auditLogs, err = audit.OpenLogs(m.audit, m.name); err != nil {
		return errors.Join(err, m.audit.Close())
	}
	m.auditKnown = known
	m.refusals = audit.NewRefusals(m.audit, m.log)
	m.onStop("audit log", func(ctx context.Context) error {
		m.keepAuditHead(ctx)
		return m.audit.Close()
	})
	return nil
}

// followAudit lets the control state know the newest record, until ctx ends.
func (m *Manager) followAudit(ctx context.Context) error {
	tick := time.NewTicker(auditHeadEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			m.keepAuditHead(ctx)
		}
	}
}

func (m *Manager) keepAuditHead(ctx context.Context) {
	head := m.audit.Head()
	if head == m.auditKnown {
		return
	}
	if _, err := state.PutJSON(ctx, m.store.Unfenced(), m.auditHeadKey(), head); err != nil {
		m.log.Warn("could not record the newest audit record in the control state", "err", err)
		return
	}
	m.auditKnown = head
}

// auditKey notes that a new manager got the cluster key, or was refused it.
func (m *Manager) auditKey(r *http.Request, err error) {
	from, _, _ := net.SplitHostPort(r.RemoteAddr)
	record := api.AuditRecord{Actor: "new manager", From: from, Action: r.Pattern, Target: "cluster key", Status: http.StatusOK}
	if err != nil {
		p := httpkit.ProblemOf(err)
		record.Status, record.Reason = p.Status, p.Detail
		m.refusals.Add(record)
	} else if _, err := m.audit.Append(record); err != nil {
		m.log.Error("could not write the audit record for a new manager", "from", from, "err", err)
	}
}

// auditRollback notes that a group was rolled back without anybody's order.
func (m *Manager) auditRollback(r rollout.AutomaticRollback) {
	if _, err := m.audit.Append(audit.Rollback(r.Group, r.Rollout, r.From, r.To, r.Cause)); err != nil {
		m.log.Error("could not write the audit record for an automatic rollback", "group", r.Group, "rollout", r.Rollout, "err", err)
	}
}
