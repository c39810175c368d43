package gate

import (
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
)

// Failover keeps a failing host from failing requests, and an ejected host gets almost no calls.
// So no count shows it, and hosts are judged by their state instead.

// How long a host must stay ejected to fail a gate.
const (
	// NewHostPatience covers a few trials of a host that the revision adds.
	NewHostPatience = 15 * time.Second
	// KnownHostPatience leaves the control time to report that a host fails there too.
	KnownHostPatience = 45 * time.Second
)

// Host is a backend host that a canary node has ejected during the step.
type Host struct {
	ID binnacle.BackendID
	// Ejected is set while it still is, and Lasting once that has outlasted its patience.
	Ejected, Lasting bool
	// Known is set if the previous revision has the host too, and FailedBefore if it has failed there.
	Known, FailedBefore bool
	// ServesControl is set if control nodes call it with success now.
	ServesControl bool
}

// Blamed reports whether the revision is the likely cause of the ejection.
func (h Host) Blamed() bool { return !h.FailedBefore && (!h.Known || h.ServesControl) }

// JudgeHosts adds ejected hosts to a verdict. One that the revision is to blame for holds the
// step, and fails it if the ejection lasts. The others are only mentioned.
func JudgeHosts(v *api.Verdict, hosts []Host) {
	var worst *Host
	rank := func(h *Host) int {
		switch {
		case h == nil || !h.Ejected:
			return 0
		case !h.Blamed():
			return 1
		case !h.Lasting:
			return 2
		}
		return 3
	}
	for i := range hosts {
		if rank(&hosts[i]) > rank(worst) {
			worst = &hosts[i]
		}
	}
	switch {
	case worst == nil:
	case !worst.Blamed():
		v.Reason += fmt.Sprintf("; host %s is ejected, which is not blamed on the revision", worst.ID)
	case v.Result == api.VerdictFail:
		v.Reason += "; " + worst.describe()
	case worst.Lasting:
		v.Result, v.Reason = api.VerdictFail, worst.describe()+"; if this is intended, roll out with --expect "+api.ExpectFailedCalls
	default:
		v.Result, v.Reason = api.VerdictInconclusive, "waiting for a host to return: "+worst.describe()
	}
}

func (h Host) describe() string {
	if h.Known {
		return fmt.Sprintf("the canary has ejected host %s, which works for the control", h.ID)
	}
	return fmt.Sprintf("the canary has ejected host %s, which the revision adds", h.ID)
}
