package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/findings"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// Every rollout needs consent to lose a protection or a check, in every group. Only a rollback does not.

// lossesOf returns the protections and checks that config loses of revision n.
func (df *differ) lossesOf(ctx context.Context, g binnacle.Group, n binnacle.Revision, config []byte) ([]api.Impact, error) {
	_, left, err := df.revisions.read(ctx, g, n)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(df.effects(g, configdiff.Of(left, config)), func(i api.Impact) bool { return !findings.IsLoss(i) }), nil
}

// checkLosses refuses a rollout of config that loses something of a revision that it leaves, unless that is accepted.
func (df *differ) checkLosses(ctx context.Context, g binnacle.Group, leaves []binnacle.Revision, config []byte, asked api.NewRollout) error {
	if asked.Consent {
		return nil
	}
	var all []api.Impact
	var from binnacle.Revision
	for _, n := range leaves {
		losses, err := df.lossesOf(ctx, g, n, config)
		if err != nil {
			return err
		}
		for _, loss := range findings.Unaccepted(losses, asked.Accept) {
			if !slices.ContainsFunc(all, func(other api.Impact) bool { return other.Text == loss.Text && other.Subject == loss.Subject }) {
				all = append(all, loss)
			}
			from = cmp.Or(from, n)
		}
	}
	if len(all) == 0 {
		return nil
	}
	harm := findings.DescribeLosses(all)
	p := conflict("group %s needs your consent, because the change from revision %d %s: if that is intended, add %s (accept), or --yes (consent)",
		g, from, harm, findings.AcceptFlags(all))
	p.Type = api.ProblemLostProtection
	p.Losses = all
	return &consentError{p, harm}
}
