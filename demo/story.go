package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
)

const (
	// calmBeforeFault lets the visitor open the page, and the manager see some normal traffic.
	calmBeforeFault = 15 * time.Second
	// readingTime is how long each state stays after its message, so that the visitor can look at the page.
	readingTime = 10 * time.Second
	// stepTimeout bounds each wait for the manager.
	stepTimeout = 3 * time.Minute
	// canaryBake is how long the gate would watch the canary if it found no harm.
	canaryBake = 2 * time.Minute
)

// storyNotice is what the page says during the story.
const storyNotice = "This demo plays a story; the terminal shows its chat messages. " +
	"1. In the first minute, Redis fails behind a backend: watch the overview name the cause and the customers, and recover. " +
	"2. A harmful change is stopped at one gateway: see Deploys. Then all is calm."

// mistypedSearch is a path that the search backend does not have.
const mistypedSearch = "/serach" //nolint:misspell // It is the story's typo.

// errInterrupted ends the story when the visitor has taken over.
var errInterrupted = errors.New("you have started an incident of your own")

// A story plays a fault and a harmful change. It causes them as a visitor could, and each next step waits
// for what the manager says about the last one.
type story struct {
	options Options
	layout  layout
	client  *api.Client
	chat    *chat
	scene   *scene
	say     func(string, ...any)

	playing string // the incident that the story has started
}

func (s *story) run(ctx context.Context) {
	s.playing = noIncident
	err := s.playFault(ctx)
	if err == nil {
		err = s.playHarmfulChange(ctx)
	}
	switch {
	case ctx.Err() != nil:
		return
	case err != nil:
		s.tell("The story stops here: %v.", err)
		if s.scene.is(redis) && s.playing == redis {
			_ = s.play(noIncident) // The error that matters has been told.
		}
	default:
		s.tell("That was the story, and the demo stays calm now. To cause an incident yourself, run:\n    %s", incidentCommand(s.options, outage))
	}
}

func (s *story) tell(format string, args ...any) { s.say("\nstory       "+format, args...) }

func (s *story) playFault(ctx context.Context) error {
	s.tell("Part 1 of 2 begins in %.0f s: Redis will fail behind the orders backend. Watch the overview.", calmBeforeFault.Seconds())
	if err := sleep.For(ctx, calmBeforeFault); err != nil {
		return err
	}
	if err := s.play(redis); err != nil {
		return err
	}
	if err := s.awaitMessage(ctx, "the origin of the fault", "Redis"); err != nil {
		return err
	}
	if err := s.tellConsumers(ctx); err != nil {
		return err
	}
	if err := sleep.For(ctx, readingTime); err != nil {
		return err
	}
	if err := s.play(noIncident); err != nil {
		return err
	}
	s.tell("Redis is back, and the page will soon show it. The chat hears of it after about 90 s, in case the failures return.")
	return s.awaitMessage(ctx, "the recovery", "RESOLVED", "RECOVERED")
}

// tellConsumers names the customers whom the incident has hit. Chat messages leave out their names.
func (s *story) tellConsumers(ctx context.Context) error {
	cluster, err := s.client.Cluster(ctx)
	if err != nil || cluster.Health == nil {
		return err
	}
	for _, in := range cluster.Health.Incidents {
		var names []string
		for _, c := range in.Consumers {
			names = append(names, fmt.Sprintf("%s (%s)", c.Name, words.Count(c.Requests, "request")))
		}
		if len(names) > 0 {
			s.tell("The page of incident %s also names the customers that it has hit: %s.", in.ID, words.And(names))
		}
	}
	return nil
}

// play starts an incident, unless the visitor has chosen another one since the story's last.
func (s *story) play(incident string) error {
	if !s.scene.is(s.playing) {
		return errInterrupted
	}
	s.playing = incident
	return writeIncident(s.options.Dir, incident)
}

// awaitMessage waits until the chat gets a message that has one of some words.
func (s *story) awaitMessage(ctx context.Context, about string, wanted ...string) error {
	timeout := time.After(stepTimeout)
	for {
		select {
		case text := <-s.chat.posted:
			if slices.ContainsFunc(wanted, func(word string) bool { return strings.Contains(text, word) }) {
				return nil
			}
		case <-timeout:
			return fmt.Errorf("no message told of %s within %v", about, stepTimeout)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *story) playHarmfulChange(ctx context.Context) error {
	if !s.scene.is(noIncident) {
		return errInterrupted
	}
	isEdited, err := hasVisitorsRevision(ctx, s.client)
	if err != nil {
		return err
	}
	if isEdited {
		return errors.New("part 2 would replace a revision of yours")
	}
	canary := api.NewRollout{Strategy: "steps", Steps: []api.NewStep{{Nodes: 1, Bake: canaryBake.Seconds()}, {Percent: 100}}}
	rollout, err := rollOut(ctx, s.client, withTypo(s.layout), harmfulMessage, canary)
	if err != nil {
		return err
	}
	s.tell("Part 2 of 2: somebody rolls out a change with a typo in the backend path of GET /search. One gateway gets it first. Watch:\n    http://%s/rollouts/%s", s.layout.http(), rollout.ID)
	if err := s.awaitRollback(ctx, rollout.ID); err != nil {
		return err
	}
	if err := s.awaitMessage(ctx, "the failed rollout", "A rollout of"); err != nil {
		return err
	}
	if err := sleep.For(ctx, readingTime); err != nil {
		return err
	}
	// A failed rollout needs attention until another one follows.
	s.tell("The author of the change now rolls out the right configuration.")
	return rollOutConfig(ctx, s.client, s.layout)
}

func (s *story) awaitRollback(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("the rollout did not end within %v", stepTimeout))
	defer cancel()
	for sleep.For(ctx, time.Second) == nil {
		r, err := s.client.Rollout(ctx, id)
		switch {
		case err != nil:
			return err
		case r.State == api.RolloutFailed:
			s.tell("The manager has stopped the change and taken it back:\n    %s", r.Reason)
			return nil
		case r.State.Ended():
			return fmt.Errorf("the gate did not stop the rollout, which is %s", r.State)
		}
	}
	return context.Cause(ctx)
}

// withTypo returns the demo's configuration with a typo in the path that GET /search calls.
func withTypo(l layout) map[string]any {
	config := l.config()
	for _, e := range config["endpoints"].([]any) {
		if endpoint := e.(map[string]any); endpoint["endpoint"] == "/search" {
			endpoint["backend"].([]map[string]any)[0]["url_pattern"] = mistypedSearch
		}
	}
	return config
}
