// Package auditlog lets operators list, export and verify the audit log. Package operatorapi
// writes its records, and package audit stores them.
package auditlog

import (
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/audit"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
)

// API serves the audit log.
type API struct {
	Audit     *audit.Log
	AuditLogs *audit.Logs // also has those of the other managers; may be nil
	Managers  func() api.ManagerGroup
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "auditlog", Routes: []feature.Route{{
		Pattern: "GET /v1/audit", Role: access.Admin, Right: access.RightAuditRead,
		ID: "listAuditRecords", Tag: "events", Summary: "List changes and refused calls, newest first", Command: "audit",
		Params: []spec.Param{
			spec.Query("text", spec.Text, "Selects the records that contain this text."),
			spec.Query("refused", spec.Boolean, "Selects refused calls."),
			spec.Query("before", spec.Number, "Selects the records before the one with this number."),
			feature.SinceParam, feature.UntilParam, spec.Limit(100, 1000),
		},
		Handler: feature.OK(a.listAuditRecords),
	}, {
		Pattern: "GET /v1/audit/export", Role: access.Admin, Right: access.RightAuditRead,
		ID: "exportAuditLog", Tag: "events", Summary: "Download all audit records, one JSON document per line", Command: "audit export FILE",
		Handler: feature.Handler{Serve: a.exportAuditLog, Responses: spec.OKAs("application/x-ndjson", spec.Text)},
	}, {
		Pattern: "GET /v1/audit/verify", Role: access.Admin, Right: access.RightAuditRead,
		ID: "verifyAuditLog", Tag: "events", Summary: "Check that no audit record was altered", Command: "audit verify",
		Handler: feature.OK(a.verifyAuditLog),
	}}}
}

// listAuditRecords lists records of the audit log, newest first.
func (a API) listAuditRecords(r *http.Request) (api.AuditList, error) {
	q := r.URL.Query()
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return api.AuditList{}, err
	}
	f := audit.Filter{Text: q.Get("text"), Limit: limit}
	if s := q.Get("before"); s != "" {
		if f.Before, err = strconv.ParseUint(s, 10, 64); err != nil {
			return api.AuditList{}, httpkit.Fail(http.StatusBadRequest, "before=%q: want the number of a record", s)
		}
	}
	if s := q.Get("refused"); s != "" {
		if f.Refused, err = strconv.ParseBool(s); err != nil {
			return api.AuditList{}, httpkit.Fail(http.StatusBadRequest, "refused=%q: want true or false", s)
		}
	}
	if f.Since, f.Until, err = feature.Bounds(r); err != nil {
		return api.AuditList{}, err
	}
	records, err := a.auditLogs().List(f)
	if err != nil {
		return api.AuditList{}, err
	}
	return api.AuditList{Items: append([]api.AuditRecord{}, records...), OtherLogs: a.otherAuditLogs(f.Before == 0)}, nil
}

// auditReader is one audit log, or those of a group.
type auditReader interface {
	List(audit.Filter) ([]api.AuditRecord, error)
	Export(io.Writer) error
	Verify() (api.AuditVerdict, error)
}

func (a API) auditLogs() auditReader {
	if a.AuditLogs == nil {
		return a.Audit
	}
	return a.AuditLogs
}

// otherAuditLogs names the managers of the group whose logs a response leaves out.
func (a API) otherAuditLogs(readsCopies bool) string {
	var names, copied []string
	if readsCopies && a.AuditLogs != nil {
		copied = a.AuditLogs.Managers()
	}
	for _, m := range a.Managers().Managers {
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

// exportAuditLog sends all records as they are stored, oldest first.
func (a API) exportAuditLog(w http.ResponseWriter, _ *http.Request) error {
	h := w.Header()
	h.Set("Content-Type", "application/x-ndjson")
	h.Set("Content-Disposition", `attachment; filename="binnacle-audit.jsonl"`)
	h.Set("Cache-Control", "no-store")
	if others := a.otherAuditLogs(true); others != "" {
		h.Set("Binnacle-Other-Logs", others)
	}
	return a.auditLogs().Export(w)
}

// verifyAuditLog checks the chain of all records.
func (a API) verifyAuditLog(*http.Request) (api.AuditVerdict, error) {
	v, err := a.auditLogs().Verify()
	if err != nil {
		return api.AuditVerdict{}, err
	}
	v.OtherLogs = a.otherAuditLogs(true)
	return v, nil
}
