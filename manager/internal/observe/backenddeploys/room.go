package backenddeploys

import (
	"errors"
	"slices"
	"time"

	"github.com/binnacle-project/binnacle/api"
)

// Each deploy has an owner: the traces if they have shown it, and otherwise whoever has recorded it. A new deploy takes
// the place of one of the same owner, and of the backend that has most. So no token and no backend pushes out others.

const (
	// maxKept bounds the deploys of one owner, and maxKeptOfOne those of one backend in one group among them.
	maxKept, maxKeptOfOne = 2000, 200
	// maxKeptOfAll bounds those of all owners. The one that has recorded most then makes room.
	maxKeptOfAll = 3 * maxKept
	// maxPerHour bounds the new deploys of one owner and one backend in one group.
	maxPerHour = 30
)

var errTooMany = errors.New("too many deploys")

// ownerOf returns "" for the traces.
func ownerOf(d api.BackendDeploy) string {
	if d.Traces == api.TracesSeen {
		return ""
	}
	return d.RecordedBy
}

// ownedLike returns those of some deploys that have the owner of d.
func ownedLike(d api.BackendDeploy, all []api.BackendDeploy) []api.BackendDeploy {
	return slices.DeleteFunc(slices.Clone(all), func(other api.BackendDeploy) bool { return ownerOf(other) != ownerOf(d) })
}

// isTooMany reports whether a new deploy exceeds maxPerHour beside the others of its backend.
func isTooMany(d api.BackendDeploy, others []api.BackendDeploy) bool {
	isOlder := func(other api.BackendDeploy) bool { return d.Detected.Sub(other.Detected) >= time.Hour }
	return len(slices.DeleteFunc(ownedLike(d, others), isOlder)) >= maxPerHour
}

// displacedBy returns the deploy that makes room for a new one, if any must. others are those of its backend among
// all. Both lists have the oldest first.
func displacedBy(d api.BackendDeploy, others, all []api.BackendDeploy) (_ api.BackendDeploy, found bool) {
	if own := ownedLike(d, others); len(own) >= maxKeptOfOne {
		return own[0], true
	}
	own := ownedLike(d, all)
	switch {
	case len(own) >= maxKept:
	case len(all) >= maxKeptOfAll:
		own = largestPart(slices.DeleteFunc(slices.Clone(all), func(one api.BackendDeploy) bool { return ownerOf(one) == "" }), ownerOf)
	default:
		return d, false
	}
	own = largestPart(own, func(one api.BackendDeploy) key { return key{one.Group, one.Backend} })
	if len(own) == 0 {
		return d, false
	}
	return own[0], true
}

// largestPart divides some deploys, and returns the largest part in its order. Of equal ones it takes the oldest.
func largestPart[K comparable](all []api.BackendDeploy, partOf func(api.BackendDeploy) K) (largest []api.BackendDeploy) {
	parts := map[K][]api.BackendDeploy{}
	for _, d := range all {
		parts[partOf(d)] = append(parts[partOf(d)], d)
	}
	for _, d := range all {
		if part := parts[partOf(d)]; len(part) > len(largest) {
			largest = part
		}
	}
	return largest
}
