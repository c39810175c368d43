package configdiff

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/paths/doors"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// This file finds the limits and checks that an endpoint or the service has lost, whatever calls it makes.

// service is the subject of a loss that concerns all endpoints.
const service = "service"

// limitsIn names the kinds of limits in some blocks. A limit that moves to another of them is kept.
func limitsIn(extra config.ExtraConfig) map[string]bool {
	found := map[string]bool{}
	for key, value := range extra {
		block := blocks.Find(key)
		settings, _ := value.(map[string]any)
		switch {
		case krakendfile.MeansOff(value):
		case block.ChargesQuota:
			found["quota"] = true
		case block.LimitsTiers:
			found["rate limit"] = true
			found["rate limit for each client"] = true
		case strings.HasPrefix(block.Name, "qos/ratelimit/"):
			found["rate limit"] = found["rate limit"] || !krakendfile.MeansOff(settings["max_rate"])
			found["rate limit for each client"] = found["rate limit for each client"] || !krakendfile.MeansOff(settings["client_max_rate"])
		}
	}
	return found
}

func limitsOf(e *config.EndpointConfig) map[string]bool {
	found := limitsIn(e.ExtraConfig)
	for _, b := range e.Backend {
		for kind, has := range limitsIn(b.ExtraConfig) {
			found["backend's "+kind] = found["backend's "+kind] || has
		}
	}
	return found
}

// lostLimits returns the rate limits and quotas that are gone. One that has moved to the service is not.
func lostLimits(old, now *krakendfile.File) (found []api.Impact) {
	add := func(subject, whose string, was map[string]bool, remains func(kind string) bool) {
		lost := slices.DeleteFunc(slices.Sorted(maps.Keys(was)), func(kind string) bool { return !was[kind] || remains(kind) })
		if len(lost) > 0 {
			text := fmt.Sprintf("removes the %s from %s", strings.Join(lost, " and the "), whose)
			found = append(found, api.Impact{Kind: api.ImpactLimitLost, Subject: subject, Text: text})
		}
	}
	wasShared, isShared := limitsIn(old.Config.ExtraConfig), limitsIn(now.Config.ExtraConfig)
	add(service, "the service", wasShared, func(kind string) bool {
		lacksOwn := func(e *config.EndpointConfig) bool { return !limitsOf(e)[kind] }
		return isShared[kind] || !slices.ContainsFunc(now.Config.Endpoints, lacksOwn)
	})
	for _, p := range pairsOf(old, now) {
		name, own := doors.Name(p.is), limitsOf(p.is)
		add(name, name, limitsOf(p.was), func(kind string) bool { return own[kind] || (isShared[kind] && !wasShared[kind]) })
	}
	return found
}

// demands are the settings of an authenticator without which it lets more clients in.
var demands = []string{"roles", "scopes", "audience", "issuer"}

// lostChecks names the blocks and settings that decide who may call, and that are gone.
func lostChecks(was, is config.ExtraConfig, counts func(blocks.Block) bool) (lost []string) {
	for _, b := range blocks.All() {
		if !b.Restricts || !counts(b) || b.In(was) == nil {
			continue
		}
		if b.In(is) == nil {
			lost = append(lost, b.Name)
			continue
		}
		before, _ := b.In(was).(map[string]any)
		after, _ := b.In(is).(map[string]any)
		for _, key := range demands {
			if !krakendfile.MeansOff(before[key]) && krakendfile.MeansOff(after[key]) {
				lost = append(lost, "the "+key+" of "+b.Name)
			}
		}
	}
	return lost
}

// weakenedChecks returns the lost checks of the service, and of the endpoints that known does not name as exposed.
func weakenedChecks(old, now *krakendfile.File, known []api.Impact) (found []api.Impact) {
	add := func(subject, whose string, lost []string) {
		if len(lost) > 0 {
			found = append(found, api.Impact{Kind: api.ImpactCheckLost, Subject: subject, Text: "removes " + words.And(lost) + " from " + whose})
		}
	}
	// The service's block of an authenticator only holds its settings.
	add(service, "the service", lostChecks(old.Config.ExtraConfig, now.Config.ExtraConfig, func(b blocks.Block) bool { return b.Credential == "" }))
	for _, p := range pairsOf(old, now) {
		name := doors.Name(p.is)
		isUnnamed := func(b blocks.Block) bool {
			return !slices.ContainsFunc(known, func(i api.Impact) bool {
				return i.Kind == api.ImpactProtectionLost && i.Subject == name && strings.Contains(i.Text, b.Name)
			})
		}
		add(name, name, lostChecks(p.was.ExtraConfig, p.is.ExtraConfig, isUnnamed))
	}
	return found
}
