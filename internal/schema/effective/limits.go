package effective

import (
	"cmp"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// The kinds of limits, as sentences name them.
const (
	TotalLimit  = "rate limit"
	ClientLimit = "rate limit for each client"
	Quota       = "quota"
)

// A Limit refuses requests beyond a rate.
type Limit struct {
	// PerSecond is infinite if the rate is not known, as for tiers, quotas and references.
	PerSecond float64
	// Strategy and Key tell the clients apart.
	Strategy, Key string
}

// ReadsForwardedFor reports whether the limit takes a client's name from the start of a header that
// proxies only append to.
func (l Limit) ReadsForwardedFor() bool {
	return l.Strategy != "param" && http.CanonicalHeaderKey(l.Key) == ForwardedFor
}

var unknownRate = math.Inf(1)

// Limits returns those that work at the service, an endpoint or a backend, by their kinds.
func (s Settings) Limits() map[string]Limit {
	found := map[string]Limit{}
	for _, name := range slices.Sorted(maps.Keys(s.Blocks)) {
		block := blocks.Find(name)
		settings, _ := s.Blocks[name].(map[string]any)
		switch {
		case krakendfile.MeansOff(s.Blocks[name]):
		case block.ChargesQuota:
			found[Quota] = Limit{PerSecond: unknownRate}
		case block.LimitsTiers:
			found[TotalLimit] = Limit{PerSecond: unknownRate}
			found[ClientLimit] = Limit{PerSecond: unknownRate}
		case strings.HasPrefix(name, "qos/ratelimit/"):
			if rate := rateOf(settings, "max_rate"); rate > 0 {
				found[TotalLimit] = Limit{PerSecond: rate}
			}
			client := clientLimitOf(settings)
			if client.PerSecond > 0 && client.hasStrategy() && name != BackendLimitBlock {
				found[ClientLimit] = client
			}
		}
	}
	return found
}

// LacksStrategy reports whether an endpoint has a rate for each client that the gateway skips.
func (s Settings) LacksStrategy() bool {
	settings, _ := s.Blocks[EndpointLimitBlock].(map[string]any)
	client := clientLimitOf(settings)
	return client.PerSecond > 0 && !client.hasStrategy()
}

func clientLimitOf(settings map[string]any) Limit {
	strategy, _ := settings["strategy"].(string)
	key, _ := settings["key"].(string)
	return Limit{PerSecond: rateOf(settings, "client_max_rate"), Strategy: strings.ToLower(strategy), Key: key}
}

func (l Limit) hasStrategy() bool {
	return slices.Contains([]string{"ip", "header", "param"}, l.Strategy) || HasReference(l.Strategy)
}

// rateOf returns requests per second. As in krakend-ratelimit, a rate that is no number is none.
func rateOf(settings map[string]any, key string) float64 {
	if HasReference(settings[key]) {
		return unknownRate
	}
	rate, _ := settings[key].(float64)
	text, _ := settings["every"].(string)
	every, _ := time.ParseDuration(text) // The library takes one second for what it cannot parse.
	return rate / cmp.Or(every.Abs(), time.Second).Seconds()
}
