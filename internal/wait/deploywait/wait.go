// Package deploywait waits for the manager's verdict on a deploy, and decides what it means for the job that
// has deployed. It leaves flags and output to `binnacle deploys wait`, and the verdict itself to the manager.
package deploywait

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

// Each of these errors has its own exit code.
var (
	ErrHarmful  = errors.New("the deploy does harm")
	ErrUnjudged = errors.New("the deploy could not be judged")
	ErrNoDeploy = errors.New("no deploy was seen")
)

const (
	pollEvery   = 2 * time.Second
	callTimeout = 30 * time.Second
)

// Manager is what a wait asks of the manager.
type Manager interface {
	Deploys(ctx context.Context, since, until time.Time) ([]api.Deploy, error)
	Presence(ctx context.Context, g binnacle.Group, service string, since time.Time) (api.Presence, error)
}

// A Wait says which deploy is awaited, and for how long. All functions are required.
type Wait struct {
	Group   binnacle.Group
	Service string
	Since   time.Time
	// Version is the service.version of the deploy. If it is empty, any version matches.
	Version string
	// Accepts reports whether the job has accepted a kind of change, such as api.ImpactEndpointRemoved.
	Accepts func(kind, endpoint string) bool
	// StartTimeout bounds the wait for the deploy, and Timeout the wait for its verdict.
	StartTimeout, Timeout time.Duration

	// Retry repeats a call for some time while the manager is away.
	Retry func(ctx context.Context, within time.Duration, call func() error) error
	// Found is called once for the deploy, and Waiting for each new reason why it has no result yet.
	Found   func(api.Deploy)
	Waiting func(reason string)
	// Clock formats the times in reasons and errors.
	Clock func(time.Time) string
}

// Run returns the deploy with the result that it has for this job.
func (w Wait) Run(ctx context.Context, manager Manager) (api.Deploy, error) {
	var shown api.Deploy
	for began := time.Now(); ; {
		isDue := time.Since(began) >= min(w.StartTimeout, w.Timeout)
		var d api.Deploy
		var presence api.Presence
		err := w.Retry(ctx, w.Timeout-time.Since(began), func() (err error) {
			d, presence, err = w.poll(ctx, manager, isDue)
			return err
		})
		if err != nil {
			return shown, err
		}
		if d.ID != 0 && d.ID != shown.ID {
			w.Found(d)
		}
		d = w.forJob(d)
		switch {
		case d.Result != "":
			return d, nil
		case presence.State == api.PresenceGone, presence.State == api.PresenceUnknown && d.ID == 0:
			return w.withoutReturn(d, presence), nil
		case d.ID == 0 && presence.State == api.PresenceReporting && len(presence.NewNames()) > 0:
			return w.withoutReturn(d, presence), nil
		case d.ID == 0 && presence.State == api.PresenceAbsent:
			return d, fmt.Errorf("%w since %s: no process of %s has reported then or since; `binnacle senders` lists who has", ErrNoDeploy, w.Clock(w.Since), w.Service)
		case d.ID == 0 && isDue && presence.State != api.PresenceOverdue:
			return d, fmt.Errorf("%w since %s: no process of %s was replaced, or the new ones send no telemetry; `binnacle deploys` lists the earlier ones", ErrNoDeploy, w.Clock(w.Since), w.Service)
		case d.ID == 0 && isDue:
			// The next exports show whether the gateways are gone.
		case time.Since(began) >= w.Timeout:
			d.Result = api.VerdictInconclusive
			d.Reason = "there was no verdict within --timeout: " + d.Reason
			return d, nil
		case d.Reason != shown.Reason && d.Reason != "":
			w.Waiting(d.Reason)
		}
		shown = d
		if err := sleep.For(ctx, pollEvery); err != nil {
			return d, err
		}
	}
}

// Err returns the error for a result of Run, or nil for a pass.
func Err(result api.VerdictResult) error {
	switch result {
	case api.VerdictPass:
		return nil
	case api.VerdictFail:
		return ErrHarmful
	}
	return ErrUnjudged
}

// poll returns the awaited deploy, which is zero if it has not been seen. Once that is due, poll also asks
// whether the service reports.
func (w Wait) poll(ctx context.Context, manager Manager, isDue bool) (_ api.Deploy, presence api.Presence, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if isDue {
		presence, err = manager.Presence(ctx, w.Group, w.Service, w.Since)
	}
	if err != nil {
		return api.Deploy{}, presence, err
	}
	// By the manager's clock, Since may be in the future.
	all, err := manager.Deploys(ctx, w.Since.Add(-time.Hour), time.Time{})
	return w.first(all, presence.NewNames()), presence, err
}

// first returns the oldest deploy that is awaited, or the zero one. all has the newest first.
func (w Wait) first(all []api.Deploy, renamedTo []api.ServiceName) api.Deploy {
	names := append([]api.ServiceName{{Group: w.Group, Service: w.Service}}, renamedTo...)
	for _, d := range slices.Backward(all) {
		isRecent := !d.Started.Before(w.Since) || (!d.Renewed.Before(w.Since) && !d.CrashLoop)
		isOfService := slices.Contains(names, api.ServiceName{Group: d.Group, Service: d.Service})
		if isRecent && isOfService && (w.Version == "" || w.Version == d.Version) {
			return d
		}
	}
	return api.Deploy{}
}

// withoutReturn gives its result to a deploy after which no process of the service's name reports. d is zero if
// none ever did.
func (w Wait) withoutReturn(d api.Deploy, p api.Presence) api.Deploy {
	if d.ID == 0 {
		d = api.Deploy{Group: w.Group, Service: w.Service, Started: w.Since.UTC(), Detected: time.Now().UTC()}
	}
	d.Decided = time.Now().UTC()
	if p.State == api.PresenceReporting {
		names := p.NewNames()
		current := names[len(names)-1]
		d.Result = api.VerdictInconclusive
		d.Reason = fmt.Sprintf("%s goes on as the service %q, where no deploy was seen", w.Service, current.Service)
		return d
	}
	if p.State == api.PresenceUnknown {
		d.Result = api.VerdictInconclusive
		d.Reason = fmt.Sprintf("no process of %s reports, but they may still serve, because %s", w.Service, p.Doubt)
		return d
	}
	d.Result = api.VerdictFail
	d.Reason = fmt.Sprintf("%s has not come back: no process has reported since %s; the new ones do not start, or cannot reach the manager", w.Service, w.Clock(p.LastExport))
	return d
}
