package agent

import (
	"context"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// checkExemption finds out, once for each exempt revision, whether the allow block would
// refuse it. A node that replaces this one would then refuse it too.
func (s *supervisor) checkExemption(ctx context.Context) {
	if s.worker == nil || s.a.opts.Program != nil {
		return
	}
	ref := s.run.ref
	if _, checked := s.exemptions[ref]; checked || ref.Number == 0 || s.a.permissionsOf(ref) != nil {
		return
	}
	s.exemptions[ref] = ""
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	allowed := engine.Leave{LuaLibs: s.a.opts.LuaLibs, Files: s.a.opts.Allow.Files}
	faults, err := allowed.Violations(ctx, s.run.effective, ref)
	if err != nil {
		s.log.Warn("could not check the running revision against the allow block", "revision", ref.Number, "err", err)
	} else if len(faults) > 0 {
		first := krakendfile.Public(faults)[0]
		s.exemptions[ref] = first.Path + ": " + strings.TrimRight(first.Message, ": …")
		s.log.Warn("the revision runs only by exemption; extend the allow block, or new nodes will refuse it", "revision", ref.Number, "why", s.exemptions[ref])
	}
}
