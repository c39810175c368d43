package audit

import (
	"net/http"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// The actions of the records that stand for no single call.
const (
	ActionRollback        = "automatic rollback"
	ActionFurtherRefusals = "further refused calls"
)

// The keys in Before and After of an automatic rollback.
const (
	FieldRevision = "revision"
	FieldRollout  = "rollout"
	fieldCause    = "cause"
)

// Rollback returns the record of a group that the manager has rolled back by itself. The cause is no Reason,
// because readers take a record with one for a refusal.
func Rollback(g binnacle.Group, rollout string, from, to binnacle.Revision, cause string) api.AuditRecord {
	return api.AuditRecord{
		Actor:  "manager",
		Action: ActionRollback,
		Target: "group " + string(g),
		Status: http.StatusOK,
		Before: map[string]string{FieldRevision: from.String()},
		After:  map[string]string{FieldRevision: to.String(), FieldRollout: rollout, fieldCause: clip(cause)},
	}
}
