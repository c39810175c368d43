package api

import "time"

// AuditRecord is one line of the audit log: a change, or a call that was
// refused, with who made it.
type AuditRecord struct {
	// Seq rises by one with each record.
	Seq  uint64    `json:"seq"`
	Time time.Time `json:"time"`
	// Actor is the name of the caller: a token's name, a person's, or
	// "anonymous".
	Actor string `json:"actor"`
	Role  string `json:"role,omitempty"`
	// Token is the id of the token that the caller used, or that the session
	// belongs to.
	Token string `json:"token,omitempty"`
	// Session is the id of the session, for somebody who had logged in.
	Session string `json:"session,omitempty"`
	// From is the caller's address, as the manager saw it.
	From string `json:"from,omitempty"`
	// Action is the route, such as "POST /v1/nodes/{id}/drain", or what the manager did by itself, such as
	// "automatic rollback".
	Action string `json:"action"`
	// Target is what the call was about, such as "node gw-2".
	Target string `json:"target,omitempty"`
	// Status is the HTTP status of the answer.
	Status int `json:"status"`
	// Reason says why a call was refused or failed.
	Reason string `json:"reason,omitempty"`
	// Before and After hold what the call changed, without secrets.
	Before map[string]string `json:"before,omitempty"`
	After  map[string]string `json:"after,omitempty"`
	// Repeated counts further refusals of the same kind that this record stands
	// for.
	Repeated int `json:"repeated,omitempty"`
	// Manager names the manager whose log has the record. It is set in lists of a manager
	// group, and is not stored. Seq, Prev and Hash refer to that log.
	Manager string `json:"manager,omitempty"`
	// Description says in a sentence who did what, and Change has Before and After, or the Reason, as text.
	// Both are set in lists, and are not stored.
	Description string `json:"description,omitempty"`
	Change      string `json:"change,omitempty"`
	// Prev is the hash of the record before.
	Prev string `json:"prev"`
	// Hash is the SHA-256 of this record's line up to this field.
	Hash string `json:"hash"`
}

// AuditList is the response to GET /v1/audit.
type AuditList struct {
	Items []AuditRecord `json:"items"`
	// OtherLogs names the managers of the group whose records are left out, such as
	// "a (leader), c".
	OtherLogs string `json:"other_logs,omitempty"`
	// More is set if the limit has left out older records that match.
	More bool `json:"more,omitempty"`
}

// AuditVerdict is the answer to a check of the audit log.
type AuditVerdict struct {
	OK bool `json:"ok"`
	// Records is the number of records that are as they were written.
	Records int    `json:"records"`
	First   uint64 `json:"first,omitempty"`
	Last    uint64 `json:"last,omitempty"`
	// Head is the hash of the last record. Keep it elsewhere: a log that does
	// not contain it any more was rewritten.
	Head string `json:"head,omitempty"`
	// Fault names the first record that is not as it was written.
	Fault string `json:"fault,omitempty"`
	// OtherLogs is as in AuditList. Those logs were not checked.
	OtherLogs string `json:"other_logs,omitempty"`
}
