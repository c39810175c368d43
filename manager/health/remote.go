package health

import (
	"fmt"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

const remoteKey = "remote/"

// lossFor is how long lost telemetry needs attention.
const lossFor = 15 * time.Minute

// remoteTroubles lists what is wrong with the remote engines.
func remoteTroubles(s *Seen) (out []api.Trouble) {
	for _, r := range s.Remotes {
		add := func(key string, severity api.Severity, since time.Time, text string) {
			out = append(out, api.Trouble{
				Key: remoteKey + r.Signal + "/" + key, Severity: severity, Since: since,
				Subject: "The " + r.Signal + " engine", Text: text, Link: "/",
			})
		}
		if r.Read != nil && !r.Read.AwaySince.IsZero() {
			add("read", api.Warning, r.Read.AwaySince, "is not responding to queries: "+r.Read.Problem)
		}
		w := r.Write
		if w == nil {
			continue
		}
		if w.Refusing {
			add("refusing", api.Critical, w.BehindSince, "is rejecting writes: "+w.Problem)
		}
		if w.Unwritable != "" {
			severity := api.Warning
			if r.Signal == "metrics" && r.Read != nil { // The gateways' counts will be refused.
				severity = api.Critical
			}
			add("unwritable", severity, time.Time{}, "gets no new "+r.Signal+", because "+w.Unwritable+": repair the disk of the folder forward/ before you restart the manager")
		}
		if !w.BehindSince.IsZero() {
			add("behind", api.Warning, time.Time{}, backlog(w, s.Now))
		}
		if s.Now.Sub(w.LostAt) < lossFor {
			add("lost", api.Warning, time.Time{}, "has missed some "+r.Signal+": "+w.LostBecause)
		}
	}
	return out
}

func backlog(w *api.RemoteWrite, now time.Time) string {
	lag := "under a minute"
	if d := now.Sub(w.BehindSince); d >= time.Minute {
		lag = span(d)
	}
	state := "catching up"
	if w.Problem != "" {
		state = w.Problem
	}
	return fmt.Sprintf("is %s behind: the queue holds %s and is %d %% full (%s)", lag, words.Plural(int(w.Items), "item"), 100*w.Bytes/max(w.MaxBytes, 1), state)
}
