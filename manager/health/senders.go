package health

import (
	"slices"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// sendingFor is how long after its last export a sender is named: three of the SDKs' usual intervals.
const sendingFor = 3 * time.Minute

// uncounted names the gateways whose telemetry is not counted. A manager without a gateway also
// names other services, and a refusal. These are no troubles, because a stranger can cause them.
func uncounted(s *Seen) (phrases []api.Phrase) {
	var services []string
	for _, one := range s.Senders {
		if !one.Counted && (one.Advice != "" || len(s.Nodes) == 0) && s.Now.Sub(one.LastSeen) < sendingFor && one.Service != "" && !slices.Contains(services, one.Service) {
			services = append(services, one.Service)
		}
	}
	if len(services) > 0 {
		who := binnacle.Line(services[0])
		if len(services) > 1 {
			who += " and " + words.Plural(len(services)-1, "other service")
		}
		phrases = append(phrases, api.Phrase{Text: " The requests of "}, api.Phrase{Text: who, Severity: api.Warning, Link: "/senders"}, api.Phrase{Text: " are not counted."})
	}
	if len(s.Nodes) == 0 && len(s.Refused) > 0 && s.Now.Sub(s.Refused[0].LastSeen) < sendingFor {
		phrases = append(phrases, api.Phrase{Text: " Telemetry from "}, api.Phrase{Text: s.Refused[0].Address, Severity: api.Warning, Link: "/senders"}, api.Phrase{Text: " was refused."})
	}
	return phrases
}
