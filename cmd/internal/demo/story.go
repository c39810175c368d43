package demo

import (
	"context"
	"errors"
	"fmt"
	"regexp"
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
	// remindEvery is how often the terminal says that the story still waits.
	remindEvery = 15 * time.Second
	// canaryBake is how long the gate would watch the canary if it found no harm.
	canaryBake = 2 * time.Minute
)

// storyNotice is what the page says during the story.
const storyNotice = "This demo plays a story. Its chat is a stand-in that prints each alert in the terminal. " +
	"1. A service behind a backend is deployed, and loses Redis: watch the overview name the cause, the deploy and the customers. " +
	"2. A harmful change is caught at one gateway, and rolled back. After three minutes all is calm."

// mistypedSearch is a path that the search backend does not have.
const mistypedSearch = "/serach" //nolint:misspell // It is the story's typo.

// These match the messages that the story waits for. The alert of the rollout has an all-clear too.
var (
	namesOrigin  = regexp.MustCompile(`Redis`)
	namesRollout = regexp.MustCompile(`A rollout of`)
	allClear     = regexp.MustCompile(`(RESOLVED|RECOVERED).* again, after .*\n.*GET /(account|orders)`)
)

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

	playing  string   // the incident that the story has started
	messages []string // those that the chat has got
}

func (s *story) run(ctx context.Context) {
	s.playing = noIncident
	err := s.playFault(ctx)
	if err == nil {
		err = s.playHarmfulChange(ctx)
	}
	if err == nil {
		err = s.awaitMessage(ctx, "the all-clear of part 1", allClear)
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
	s.tell("Part 1 of 2 begins in %.0f s: payments, a service behind the orders backend, gets a version that cannot reach Redis. Watch the overview.", calmBeforeFault.Seconds())
	if err := sleep.For(ctx, calmBeforeFault); err != nil {
		return err
	}
	if err := s.play(redis); err != nil {
		return err
	}
	s.scene.release.Store(harmfulRelease) // The fault follows at the scene's next look.
	if err := s.awaitMessage(ctx, "the root cause of the fault", namesOrigin); err != nil {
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
	s.scene.release.Store(mendedRelease)
	s.tell("The next version of payments reaches Redis again. The chat hears of it after about 90 s, in case the failures return. The story goes on meanwhile.")
	return s.await(ctx, "the overview to show that the incident has ended", s.hasNoIncident)
}

func (s *story) hasNoIncident(ctx context.Context) (bool, error) {
	cluster, err := s.client.Cluster(ctx)
	if err != nil || cluster.Health == nil {
		return false, err
	}
	return len(cluster.Health.Incidents) == 0, nil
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

// await waits until something has happened, and says in the terminal what that is.
func (s *story) await(ctx context.Context, what string, hasHappened func(context.Context) (bool, error)) error {
	began := time.Now()
	var told time.Time
	for {
		if ok, err := hasHappened(ctx); ok || err != nil {
			return err
		}
		waited := time.Since(began).Round(time.Second)
		switch {
		case waited >= stepTimeout:
			return fmt.Errorf("waited %v in vain for %s", stepTimeout, what)
		case told.IsZero():
			s.say("waiting     for %s", what)
			told = time.Now()
		case time.Since(told) >= remindEvery:
			s.say("waiting     for %s (%v so far)", what, waited)
			told = time.Now()
		}
		if err := sleep.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// awaitMessage waits until the chat has got a message that matches. It may have come during an earlier step.
func (s *story) awaitMessage(ctx context.Context, about string, wanted *regexp.Regexp) error {
	return s.await(ctx, "the chat to get "+about, func(context.Context) (bool, error) {
		for len(s.chat.posted) > 0 {
			s.messages = append(s.messages, <-s.chat.posted)
		}
		return slices.ContainsFunc(s.messages, wanted.MatchString), nil
	})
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
	if err := s.awaitMessage(ctx, "the news for the change's author", namesRollout); err != nil {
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
	return s.await(ctx, "the gate to compare that gateway with the others", func(ctx context.Context) (bool, error) {
		r, err := s.client.Rollout(ctx, id)
		switch {
		case err != nil:
			return false, err
		case r.State == api.RolloutFailed:
			s.tell("Caught: the manager has stopped the change at one gateway, and rolled it back. Nobody had to act. It found:\n    %s",
				strings.TrimPrefix(r.Reason, api.GateFailed))
			return true, nil
		case r.State.Ended():
			return false, fmt.Errorf("the gate did not stop the rollout, which is %s", r.State)
		}
		return false, nil
	})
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
