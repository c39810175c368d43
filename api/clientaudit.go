package api

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// AuditFilter chooses records of the audit log. Zero fields choose all.
type AuditFilter struct {
	// Before is the number of a record: only older ones are chosen.
	Before       uint64
	Since, Until time.Time
	// Text must occur in who, what, about what, from where, why, or the description.
	Text string
	// Refused chooses refused and failed calls.
	Refused bool
	Limit   int
}

// Audit calls GET /v1/audit. The newest record is the first.
func (c *Client) Audit(ctx context.Context, f AuditFilter) ([]AuditRecord, error) {
	list, err := c.AuditList(ctx, f)
	return list.Items, err
}

// AuditList is like Audit, and also says which other managers have records.
func (c *Client) AuditList(ctx context.Context, f AuditFilter) (AuditList, error) {
	q := url.Values{}
	set := func(name, value string, given bool) {
		if given {
			q.Set(name, value)
		}
	}
	set("before", strconv.FormatUint(f.Before, 10), f.Before > 0)
	set("since", f.Since.Format(time.RFC3339), !f.Since.IsZero())
	set("until", f.Until.Format(time.RFC3339), !f.Until.IsZero())
	set("text", f.Text, f.Text != "")
	set("refused", "true", f.Refused)
	set("limit", strconv.Itoa(f.Limit), f.Limit > 0)
	return call[AuditList](ctx, c, http.MethodGet, "/v1/audit?"+q.Encode(), nil)
}

// VerifyAudit calls GET /v1/audit/verify.
func (c *Client) VerifyAudit(ctx context.Context) (AuditVerdict, error) {
	return call[AuditVerdict](ctx, c, http.MethodGet, "/v1/audit/verify", nil)
}

// ExportAudit calls GET /v1/audit/export and writes the records to w, a line of
// JSON each, oldest first.
func (c *Client) ExportAudit(ctx context.Context, w io.Writer) error {
	_, err := c.download(ctx, "/v1/audit/export", "the audit log", w)
	return err
}

// ExportAuditCSV is like ExportAudit, but writes CSV with a description of each record, newest first.
func (c *Client) ExportAuditCSV(ctx context.Context, w io.Writer) error {
	_, err := c.download(ctx, "/v1/audit/csv", "the audit log", w)
	return err
}
