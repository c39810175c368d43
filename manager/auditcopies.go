package manager

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/peering"
)

const (
	pathAuditLogs = "/peer/v1/audit"
	// auditFetchEvery is about how much of its log a lost manager can take with it.
	auditFetchEvery = 500 * time.Millisecond
	// auditFetchFor bounds one attempt. The next one goes on where it ended.
	auditFetchFor = 5 * time.Second
)

// exchangeAuditLogs serves the audit logs to the other managers and copies theirs, until ctx ends.
func (m *Manager) exchangeAuditLogs(ctx context.Context) error {
	m.group.Handle("GET "+pathAuditLogs, httpkit.Serve(m.log, func(w http.ResponseWriter, _ *http.Request) error {
		return httpkit.WriteJSON(w, m.auditLogs.Holdings())
	}))
	m.group.Handle("GET "+pathAuditLogs+"/{id}", httpkit.Serve(m.log, m.serveAuditPiece))
	m.group.ForEachPeer(ctx, func(ctx context.Context, p peering.Peer) {
		for failing := false; ; {
			err := m.fetchAuditLogs(ctx, p)
			if err != nil && !failing && ctx.Err() == nil && m.group.Reachable(p.ID) && api.RefusedWith(err) != http.StatusServiceUnavailable {
				m.log.Warn("could not copy the audit log of another manager; trying again", "peer", p.Name, "err", err)
			}
			failing = err != nil
			if sleep.For(ctx, auditFetchEvery) != nil {
				return
			}
		}
	})
	return nil
}

func (m *Manager) serveAuditPiece(w http.ResponseWriter, r *http.Request) error {
	first, errFirst := httpkit.QueryInt(r, "file", 0, 0, math.MaxInt)
	offset, errOffset := httpkit.QueryInt(r, "offset", 0, 0, math.MaxInt)
	if err := errors.Join(errFirst, errOffset); err != nil {
		return err
	}
	piece, err := m.auditLogs.Read(r.PathValue("id"), uint64(first), int64(offset))
	if errors.Is(err, fs.ErrNotExist) {
		return httpkit.Fail(http.StatusNotFound, "this manager does not have that file of the audit log")
	} else if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, piece)
}

func (m *Manager) fetchAuditLogs(ctx context.Context, p peering.Peer) error {
	ctx, cancel := context.WithTimeout(ctx, auditFetchFor)
	defer cancel()
	var holdings []audit.Holding
	if err := m.group.Get(ctx, p.Addr, pathAuditLogs, &holdings); err != nil {
		return err
	}
	return m.auditLogs.Fetch(ctx, holdings, func(id string, first uint64, offset int64) (piece []byte, err error) {
		err = m.group.Get(ctx, p.Addr, fmt.Sprintf("%s/%s?file=%d&offset=%d", pathAuditLogs, url.PathEscape(id), first, offset), &piece)
		return piece, err
	})
}
