package api

import "strings"

// Summary is the first line of the entry's error, without the stack trace or the list
// that may follow, and cut where it is long.
func (e *LedgerEntry) Summary() string {
	const most = 300
	line, _, _ := strings.Cut(strings.TrimSpace(e.Error), "\n")
	if len(line) > most {
		line = strings.ToValidUTF8(line[:most], "") + " …"
	}
	return strings.TrimSpace(line)
}

// The error of a ledger entry begins with one of these, since the first release,
// when the node left a revision that had ended its worker, or the whole node, again
// and again.
const (
	WorkerDied = "the worker died again and again with this revision"
	NodeEnded  = "the node ended"
)

// DiedApplying begins the error of a revision whose worker died before it confirmed.
const DiedApplying = "the worker died while it took this revision"

// GivenUp reports whether the entry is of a revision that the node ran, and left
// because its processes died of it. Any other error is of a revision that never
// served. A nil entry is of none.
func (e *LedgerEntry) GivenUp() bool {
	return e != nil && (strings.HasPrefix(e.Error, WorkerDied) || strings.HasPrefix(e.Error, NodeEnded+" "))
}

// MaxRefused bounds Status.Refused. It has room for a node's stored revisions, and for some rollouts that it has refused since.
const MaxRefused = 8
