package health

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
)

// badDeployKey marks the trouble of a service that runs a failed deploy. It is in no list of troubles, because
// it would then fire an alert beside that of the incident.
const badDeployKey = "bad-deploy"

// addLastChange notes the newest rollout or deploy of the service.
func (s *service) addLastChange(deploys []api.Event) {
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
	if isAverted(r) {
		c.Outcome = "was stopped and rolled back"
	}
	return c
}

var deployOutcomes = map[string]string{
	events.DeployPassed:       "passed",
	events.DeployFailed:       "failed",
	events.DeployUpdated:      "failed",
	events.DeployInconclusive: "was inconclusive",
}

// deployChange describes the deploy of the service that started last. It returns nil if there is none.
func (s *service) deployChange(deploys []api.Event) *api.ServiceChange {
	e, d := s.lastDeploy(deploys)
	if e == nil {
		return nil
	}
	id := cmp.Or(d.ID, e.ID) // The event that marks a deploy gives it its ID.
	c := &api.ServiceChange{
		Kind:    "deploy",
		Started: d.Started,
		Outcome: cmp.Or(deployOutcomes[e.Kind], "is being checked"),
		Link:    link("deploys", fmt.Sprint(id)),
	}
	if d.Version == d.PreviousVersion {
		c.Kind = "restart"
	}
	hasFailed := e.Kind == events.DeployFailed || e.Kind == events.DeployUpdated
	if hasFailed && s.suffersFrom(&d) {
		c.Outcome = "failed, and still runs"
		c.Severity = api.Warning
	}
	return c
}

// lastDeploy returns the newest event of the deploy that started last. An earlier deploy can get its verdict later.
func (s *service) lastDeploy(deploys []api.Event) (newest *api.Event, last api.Deploy) {
	for i, e := range slices.Backward(deploys) {
		var d api.Deploy
		if e.Group != s.group || json.Unmarshal(e.Data, &d) != nil {
			continue
		}
		if newest == nil || d.Started.After(last.Started) {
			newest = &deploys[i]
			last = d
		}
		if e.Kind == events.DeployStarted || e.Kind == events.DeployRestarted {
			break
		}
	}
	return newest, last
}

// suffersFrom reports whether a failed deploy still runs, and somebody has to look at it.
func (s *service) suffersFrom(d *api.Deploy) bool {
	runsIt := func(n api.Node) bool { return !n.Managed && n.State == api.Alive && n.Version == d.Version }
	// Endpoints can have been removed or restricted on purpose, and no next deploy would end the warning.
	mayBeMeant := d.FollowUp != nil && d.FollowUp.Result != api.VerdictFail
	isAccepted := mayBeMeant && s.seen.Now.Sub(d.Decided) > failedFor
	hasOwnLine := d.CrashLoop
	return slices.ContainsFunc(s.gateways, runsIt) && !isAccepted && !hasOwnLine
}
