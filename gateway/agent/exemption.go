package agent

import (
	"context"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// checkExemption finds out whether the running revision needs a permission that this
// node has only because it was upgraded. A node that replaces it would refuse the revision.
func (s *supervisor) checkExemption(ctx context.Context) {
	a, run := s.a, s.run
	if s.worker == nil || a.opts.Program != nil || run.ref.Number == 0 || run.exemptionChecked {
		return
	}
	run.exemptionChecked = true
	if a.permissionsOf(run.ref) != nil && len(a.destinations.inherited) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	ofNewNode := engine.Leave{LuaLibs: a.opts.LuaLibs, Files: a.opts.Allow.Files, Env: a.opts.Allow.Env, Destinations: a.destinationsIn(s.own.raw)}
	faults, err := ofNewNode.Violations(ctx, run.effective, run.ref)
	if err != nil {
		s.log.Warn("could not check the running revision against the allow block", "revision", run.ref.Number, "err", err)
	} else if len(faults) > 0 {
		first := krakendfile.Public(faults)[0]
		reason, _, _ := strings.Cut(first.Message, ": …") // up to the withheld file name
		run.exemption = first.Path + ": " + reason
		s.log.Warn("the revision runs only by exemption; extend the allow block, or new nodes will refuse it", "revision", run.ref.Number, "why", run.exemption)
	}
}
