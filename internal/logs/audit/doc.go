// Package audit keeps the audit log: every change to the cluster, every automatic rollback and every refused
// call, with its actor, address and token. Records are only appended. Each holds the
// hash of the previous one, which reveals a changed, missing or added record. The log
// has its own files beside the control state, so restoring a backup does not rewind
// it.
//
// The package knows nothing of HTTP or roles. The manager's APIs decide which calls to
// record. Package events keeps the operational history.
package audit
