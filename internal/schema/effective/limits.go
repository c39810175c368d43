package effective

import (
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
	// Burst is how many requests get through at once, or 0 if that is not known.
	Burst float64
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
				found[TotalLimit] = Limit{PerSecond: rate, Burst: burstOf(settings["capacity"], rate)}
			}
			client := ClientLimitOf(settings)
			usual := client.PerSecond
			if s.gateway != Binnacle && rateOf(settings, "max_rate") < 1 { // krakend-ratelimit tests the wrong rate.
				usual = 1
			}
			client.Burst = burstOf(settings["client_capacity"], usual)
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
	client := ClientLimitOf(settings)
	return client.PerSecond > 0 && !client.hasStrategy()
}

// burstOf returns a capacity, or else the requests of one second.
func burstOf(capacity any, perSecond float64) float64 {
	switch n, _ := capacity.(float64); {
	case n >= 1:
		return math.Floor(n)
	case HasReference(capacity), perSecond == unknownRate:
		return 0
	}
	return max(math.Floor(perSecond), 1)
}

// ClientLimitOf returns the limit for each client that a block asks for, without its burst.
func ClientLimitOf(settings map[string]any) Limit {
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
	return rate / max(every, time.Second).Seconds()
}
