package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
)

// badDeployKey marks the trouble of a service that runs a failed deploy. It is in no list of troubles, because
// it would then fire an alert beside that of the incident.
const badDeployKey = "bad-deploy"

// addLastChange notes the newest rollout or deploy of the service.
func (s *service) addLastChange(deploys []api.Deploy) {
	for _, r := range slices.Backward(s.seen.Rollouts) {
		if r.Group == s.group {
			s.lastChange = rolloutChange(&r)
			return
		}
	}
	s.lastChange = s.deployChange(deploys)
	if c := s.lastChange; c != nil && weights[c.Severity] > weights[s.worst.Severity] {
		s.worst = api.Trouble{Key: badDeployKey, Severity: c.Severity, Link: c.Link}
	}
}

var rolloutOutcomes = map[api.RolloutState]string{
	api.RolloutQueued:      "is queued",
	api.RolloutRunning:     "is in progress",
	api.RolloutPaused:      "is paused",
	api.RolloutRollingBack: "is being rolled back",
	api.RolloutCompleted:   "was completed",
	api.RolloutFailed:      "failed",
	api.RolloutAborted:     "was aborted",
	api.RolloutSuperseded:  "was superseded",
}

func rolloutChange(r *api.Rollout) *api.ServiceChange {
	c := &api.ServiceChange{Kind: "rollout", Started: r.Started, Outcome: rolloutOutcomes[r.State], Link: link("rollouts", r.ID)}
	if r.Phase == api.RolloutPhaseAverted {
		c.Outcome = "was stopped and rolled back"
	}
	return c
}

var deployOutcomes = map[api.VerdictResult]string{
	api.VerdictPass:         "passed",
	api.VerdictFail:         "failed",
	api.VerdictInconclusive: "was inconclusive",
}

var aftermathOutcomes = map[api.AftermathState]string{
	api.AftermathRecovered: "failed, and has recovered",
	api.AftermathDismissed: "failed, and was dismissed",
}

// deployChange describes the last deploy of the service. It returns nil if there is none.
func (s *service) deployChange(deploys []api.Deploy) *api.ServiceChange {
	i := slices.IndexFunc(deploys, func(d api.Deploy) bool { return d.Group == s.group })
	if i < 0 {
		return nil
	}
	d := &deploys[i]
	aftermath := cmp.Or(d.Aftermath, new(api.DeployAftermath)).State
	c := &api.ServiceChange{
		Kind:    "deploy",
		Started: d.Started,
		Outcome: cmp.Or(aftermathOutcomes[aftermath], deployOutcomes[d.Result], "is being checked"),
		Link:    link("deploys", fmt.Sprint(d.ID)),
	}
	if d.Version == d.PreviousVersion {
		c.Kind = "restart"
	}
	runsIt := func(n api.Node) bool { return !n.Managed && n.State == api.Alive && n.Version == d.Version }
	if aftermath == api.AftermathBad && slices.ContainsFunc(s.gateways, runsIt) {
		c.Outcome = "failed, and still runs"
		c.Severity = api.Warning
	}
	return c
}
