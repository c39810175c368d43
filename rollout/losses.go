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

// lossesOf returns the protections and checks that config loses of revision n. 0 stands for the nodes' own files.
func (df *differ) lossesOf(ctx context.Context, g binnacle.Group, n binnacle.Revision, config []byte) ([]api.Impact, error) {
	if n == 0 {
		return df.reviewOwnFiles(g, config).losses, nil
	}
	_, left, err := df.revisions.read(ctx, g, n)
	if err != nil {
		return nil, err
	}
	return df.lossesBetween(g, left, config), nil
}

func (df *differ) lossesBetween(g binnacle.Group, before, after []byte) []api.Impact {
	return slices.DeleteFunc(df.effects(g, configdiff.Of(before, after)), func(i api.Impact) bool { return !findings.IsLoss(i) })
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
	subject := "its first revision"
	if from != 0 {
		subject = "the change from revision " + from.String()
	}
	p := conflict("group %s needs your consent, because %s %s: if that is intended, add %s, or --yes (in the API, accept or consent)",
		g, subject, harm, findings.AcceptFlags(all))
	p.Type = api.ProblemLostProtection
	p.Losses = all
	return &consentError{p, harm}
}
