package operatorapi

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/audit"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// handleAudit lists records of the audit log, newest first.
func (a *API) handleAudit(w http.ResponseWriter, r *http.Request) error {
	q := r.URL.Query()
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return err
	}
	f := audit.Filter{Text: q.Get("text"), Limit: limit}
	if s := q.Get("before"); s != "" {
		if f.Before, err = strconv.ParseUint(s, 10, 64); err != nil {
			return httpkit.Fail(http.StatusBadRequest, "before=%q: want the number of a record", s)
		}
	}
	if s := q.Get("refused"); s != "" {
		if f.Refused, err = strconv.ParseBool(s); err != nil {
			return httpkit.Fail(http.StatusBadRequest, "refused=%q: want true or false", s)
		}
	}
	if f.Since, f.Until, err = boundsOf(r); err != nil {
		return err
	}
	records, err := a.auditLogs().List(f)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, api.AuditList{Items: append([]api.AuditRecord{}, records...), OtherLogs: a.otherAuditLogs(f.Before == 0)})
}

// auditReader is one audit log, or those of a group.
type auditReader interface {
	List(audit.Filter) ([]api.AuditRecord, error)
	Export(io.Writer) error
	Verify() (api.AuditVerdict, error)
}

func (a *API) auditLogs() auditReader {
	if a.AuditLogs == nil {
		return a.Audit
	}
	return a.AuditLogs
}

// otherAuditLogs names the managers of the group whose logs a response leaves out.
func (a *API) otherAuditLogs(readsCopies bool) string {
	var names, copied []string
	if readsCopies && a.AuditLogs != nil {
		copied = a.AuditLogs.Managers()
	}
	for _, m := range a.managers().Managers {
		switch {
		case m.Self, slices.Contains(copied, m.Name):
		case m.Leader:
			names = append(names, m.Name+" (leader)")
		default:
			names = append(names, m.Name)
		}
	}
	return strings.Join(names, ", ")
}

// handleAuditExport sends all records as they are stored, oldest first.
func (a *API) handleAuditExport(w http.ResponseWriter, _ *http.Request) error {
	h := w.Header()
	h.Set("Content-Type", "application/x-ndjson")
	h.Set("Content-Disposition", `attachment; filename="binnacle-audit.jsonl"`)
	h.Set("Cache-Control", "no-store")
	if others := a.otherAuditLogs(true); others != "" {
		h.Set("Binnacle-Other-Logs", others)
	}
	return a.auditLogs().Export(w)
}

// handleAuditVerify checks the chain of all records.
func (a *API) handleAuditVerify(w http.ResponseWriter, _ *http.Request) error {
	v, err := a.auditLogs().Verify()
	if err != nil {
		return err
	}
	v.OtherLogs = a.otherAuditLogs(true)
	return httpkit.WriteJSON(w, v)
}
