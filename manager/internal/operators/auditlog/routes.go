// Package auditlog lets operators list, export and verify the audit log. Package operatorapi
// writes its records, and package audit stores them.
package auditlog

import (
	"context"
	"io"
	"iter"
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
	Routes    func() []feature.Route // of all features
}

// selectionParams choose records.
var selectionParams = []spec.Param{
	spec.Query("text", spec.Text, "Selects the records that contain this text."),
	feature.TextFilterParam(filterFields),
	spec.Query("refused", spec.Boolean, "Selects refused calls."),
	spec.Query("before", spec.Number, "Selects the records before the one with this number."),
	feature.SinceParam, feature.UntilParam,
}

// Feature declares the routes.
func (a API) Feature() feature.Feature {
	return feature.Feature{Name: "auditlog", Routes: []feature.Route{{
		Pattern: "GET /v1/audit", Role: access.Admin, Right: access.RightAuditRead,
		ID: "listAuditRecords", Tag: "events", Summary: "List changes and refused calls, newest first", Command: "audit",
		Params:  slices.Concat(selectionParams, []spec.Param{spec.Limit(100, 1000)}),
		Handler: feature.OK(a.listAuditRecords),
	}, {
		Pattern: "GET /v1/audit/export", Role: access.Admin, Right: access.RightAuditRead,
		ID: "exportAuditLog", Tag: "events", Summary: "Download all audit records, one JSON document per line", Command: "audit export FILE",
		Handler: feature.Handler{Serve: a.exportAuditLog, Responses: spec.OKAs("application/x-ndjson", spec.Text)},
	}, {
		Pattern: "GET /v1/audit/csv", Role: access.Admin, Right: access.RightAuditRead,
		ID: "exportAuditCSV", Tag: "events", Summary: "Download audit records as CSV, each with a description", Command: "audit export FILE --format csv",
		Details: "It has all records that match, newest first. It has no hashes, so it cannot be verified.",
		Params:  selectionParams,
		Handler: feature.Handler{Serve: a.exportCSV, Responses: spec.OKAs("text/csv", spec.Text)},
	}, {
		Pattern: "GET /v1/audit/verify", Role: access.Admin, Right: access.RightAuditRead,
		ID: "verifyAuditLog", Tag: "events", Summary: "Check that no audit record was altered", Command: "audit verify",
		Handler: feature.OK(a.verifyAuditLog),
	}}}
}

// listAuditRecords lists records of the audit log, newest first.
func (a API) listAuditRecords(r *http.Request) (api.AuditList, error) {
	list := api.AuditList{Items: []api.AuditRecord{}}
	limit, err := httpkit.QueryInt(r, "limit", 100, 1, 1000)
	if err != nil {
		return list, err
	}
	f, err := a.filterOf(r)
	if err != nil {
		return list, err
	}
	for record, err := range a.records(r, f) {
		if err != nil {
			return list, err
		}
		if len(list.Items) == limit {
			list.More = true
			break
		}
		list.Items = append(list.Items, record)
	}
	list.OtherLogs = a.otherAuditLogs(f.Before == 0)
	return list, nil
}

// filterOf reads all of selectionParams but the filter.
func (a API) filterOf(r *http.Request) (f audit.Filter, err error) {
	q := r.URL.Query()
	f = audit.Filter{Text: q.Get("text"), Describe: newDescriber(a.Routes()).describe}
	if s := q.Get("before"); s != "" {
		if f.Before, err = strconv.ParseUint(s, 10, 64); err != nil {
			return f, httpkit.Fail(http.StatusBadRequest, "before=%q: want the number of a record", s)
		}
	}
	if s := q.Get("refused"); s != "" {
		if f.Refused, err = strconv.ParseBool(s); err != nil {
			return f, httpkit.Fail(http.StatusBadRequest, "refused=%q: want true or false", s)
		}
	}
	f.Since, f.Until, err = feature.Bounds(r)
	return f, err
}

// records yields those that f and the filter of a request choose, newest first.
func (a API) records(r *http.Request, f audit.Filter) iter.Seq2[api.AuditRecord, error] {
	filter := feature.TextFilterOf(r, filterFields)
	return func(yield func(api.AuditRecord, error) bool) {
		for record, err := range a.auditLogs().Records(r.Context(), f) {
			record.Change = audit.ChangeText(record)
			isChosen := err != nil || filter.Matches(fieldsOf(record))
			if isChosen && !yield(record, err) {
				return
			}
		}
	}
}

var filterFields = []string{"who", "what", "about", "from", "status"}

func fieldsOf(r api.AuditRecord) map[string][]string {
	return map[string][]string{
		"who":    {r.Actor},
		"what":   {r.Action},
		"about":  {r.Target},
		"from":   {r.From},
		"status": {strconv.Itoa(r.Status)},
		"words":  {r.Description, r.Change, r.Manager},
	}
}

// auditReader is one audit log, or those of a group.
type auditReader interface {
	Records(context.Context, audit.Filter) iter.Seq2[api.AuditRecord, error]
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
	setDownload(w.Header(), "application/x-ndjson", "binnacle-audit.jsonl", a.otherAuditLogs(true))
	return a.auditLogs().Export(w)
}

func setDownload(h http.Header, mediaType, file, otherLogs string) {
	h.Set("Content-Type", mediaType)
	h.Set("Content-Disposition", `attachment; filename="`+file+`"`)
	h.Set("Cache-Control", "no-store")
	if otherLogs != "" {
		h.Set("Binnacle-Other-Logs", otherLogs)
	}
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
