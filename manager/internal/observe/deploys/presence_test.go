package deploys

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/otlp"
)

func TestPresence(t *testing.T) {
	stop := func(w *world) { w.stopOldest(1) }
	refuse := func(w *world) {
		w.pipeline.Senders.Refused(otlp.Refused{Peer: netip.MustParseAddr("192.0.2.200"), Reason: "unauthenticated"})
	}
	nothing := func(*world) {}
	for _, tt := range []struct {
		name, want string
		// before ends a minute before the job, and job a minute before the question.
		before, job func(*world)
	}{
		{"nothing replaced", api.PresenceReporting, nothing, nothing},
		{"never starts", api.PresenceGone, nothing, stop},
		{"down before the job", api.PresenceAbsent, stop, nothing},
		{"starts without requests", api.PresenceReporting, nothing, func(w *world) {
			w.clients = w.shop(0)
			w.recreate(v1)
		}},
		{"manager away", api.PresenceUnknown, nothing, func(w *world) {
			w.stopManager()
			stop(w)
			w.play(5)
			w.startManager()
		}},
		{"manager back before the stop", api.PresenceGone, nothing, func(w *world) {
			w.stopManager()
			w.startManager()
			w.play(20)
			stop(w)
		}},
		{"new address refused", api.PresenceUnknown, nothing, func(w *world) {
			stop(w)
			w.play(1)
			refuse(w)
		}},
		{"stranger refused all along", api.PresenceGone, refuse, func(w *world) {
			stop(w)
			w.play(1)
			refuse(w)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				w.clients = w.shop(1)
				w.startManager()
				defer func() { w.stopManager() }()
				w.add(1, v1)
				w.play(40)
				tt.before(w)
				w.play(60)
				began := time.Now()
				tt.job(w)
				w.play(60)
				if got := w.watchers[0].Presence("", "shop", began); got.State != tt.want {
					t.Errorf("got %+v; want %s", got, tt.want)
				}
			})
		})
	}
}
