package truth

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A script adds a silence as soon as the list of services has its service.
func TestASilenceKnowsAServiceThatHasJustReported(t *testing.T) {
	// A divisor of a second would keep step with the exports.
	const poll = 70 * time.Millisecond

	synctest.Test(t, func(t *testing.T) {
		m := newManager(t, false)
		m.start()
		defer m.stop()
		for i, environment := range []string{"production", "staging"} {
			w := &team{t: t, rng: rand.New(rand.NewPCG(1, 2)), manager: m, environment: environment, subnet: byte(i)}
			w.teamSetup = teamSetup{replicas: 1, period: 10 * sec}
			w.startGateways()
			defer w.running[0].stop()
			w.send(products, "")
			testkit.Step(time.Duration(1-i) * time.Minute)
		}

		matchers := []api.Matcher{{Name: "environment", Op: "=", Value: "staging"}}
		for isListed := false; !isListed; testkit.Step(poll) {
			isListed = m.pipeline.Senders.Directory().HasEnvironment("staging")
			preview, err := m.silences.Preview(t.Context(), matchers, nil)
			check(t, err)
			if isListed && preview.Warnings != nil {
				t.Errorf("got the warnings %q; want none", preview.Warnings)
			}
		}
	})
}
