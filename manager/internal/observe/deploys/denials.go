package deploys

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// An endpoint that has lost its authentication serves everybody well. All that shows is the end of its 401s and
// 403s. A stranger can also just have left, so this fails no deploy.

// stoppedDenials returns the endpoints whose steady 401s and 403s have stopped.
func (t *trial) stoppedDenials() (found []api.DeployFinding) {
	usual, fresh := sum(t.before), sum(t.new)
	var stopped, goOn []string
	for _, endpoint := range slices.Sorted(maps.Keys(usual)) {
		switch {
		case !isEndpoint(endpoint), usual[endpoint].denied == 0, fresh[endpoint].requests == 0:
		case fresh[endpoint].denied == 0:
			stopped = append(stopped, endpoint)
		default:
			goOn = append(goOn, endpoint)
		}
	}
	// Each endpoint can have too few to tell. A login goes on refusing wrong passwords, so one may be left.
	haveAllStopped := len(goOn) <= 1 && t.wouldHaveDenied(stopped, usual, fresh)
	for _, endpoint := range stopped {
		if haveAllStopped || t.wouldHaveDenied([]string{endpoint}, usual, fresh) {
			found = append(found, api.DeployFinding{
				Endpoint: words.Clip(t.names[endpoint], maxText), What: whatAdmitting,
				New: api.Sample{Requests: fresh[endpoint].requests},
				Old: api.Sample{Requests: usual[endpoint].requests, Bad: usual[endpoint].denied},
			})
		}
	}
	slices.SortStableFunc(found, func(a, b api.DeployFinding) int { return cmp.Compare(b.Old.Bad, a.Old.Bad) })
	return found[:min(len(found), maxFindings)]
}

// wouldHaveDenied reports whether some endpoints denied so steadily that they can hardly have had no cause since.
func (t *trial) wouldHaveDenied(endpoints []string, usual, fresh traffic) bool {
	// unlikely is the probability of none by chance from which they are named.
	const unlikely = 0.01

	deniedIn := func(look traffic) (n float64) {
		for _, endpoint := range endpoints {
			n += look[endpoint].denied
		}
		return n
	}
	var expected float64
	for _, endpoint := range endpoints {
		expected += usual[endpoint].denied / usual[endpoint].requests * fresh[endpoint].requests
	}
	// A stranger who left before the deploy explains it too.
	lastThird := last(t.before, (len(t.before)+2)/3)
	chance := max(math.Exp(-expected), math.Pow(t.idleShare(deniedIn), float64(len(t.new))))
	return chance < unlikely && deniedIn(sum(lastThird)) > 0
}

// repairedWithin is how long after their end the denials of an endpoint may return without being harm.
const repairedWithin = 7 * day

// formerDenials are those of an endpoint before a deploy stopped them.
type formerDenials struct {
	api.Sample
	stopped time.Time
}

// unguardedAt returns the denials that a deploy or those before it have stopped, and that may return at a time.
func (d recorded) unguardedAt(at time.Time) map[string]formerDenials {
	all := map[string]formerDenials{}
	maps.Copy(all, d.unguarded)
	for _, f := range d.Notices {
		all[route.Identity(f.Endpoint)] = formerDenials{f.Old, d.Started}
	}
	maps.DeleteFunc(all, func(_ string, f formerDenials) bool { return at.Sub(f.stopped) > repairedWithin })
	return all
}

// deniesAsFormerly reports whether the rejections of an endpoint are the denials that an earlier deploy had
// stopped. A pipeline would otherwise roll back the repair of lost authentication.
func (e *evidence) deniesAsFormerly(endpoint string, fresh counts) bool {
	// The former share is an estimate from few requests.
	const tolerance = 1.25

	former, ok := e.unguarded[endpoint]
	usual := e.usual[endpoint]
	if !ok || usual.denied > 0 || fresh.denied == 0 {
		return false
	}
	expected := (tolerance*former.Bad/former.Requests + usual.share(rejected)) * fresh.requests
	admitsSome := fresh.bad[rejected] < fresh.requests || former.Bad == former.Requests
	return admitsSome && fresh.bad[rejected] <= expected+3*math.Sqrt(expected)+minBad
}
