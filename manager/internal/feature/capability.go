package feature

import (
	"context"
	"net/http"

	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// A Capability is something stored that all managers of a group must understand, because any of them can lead.
type Capability string

// The capabilities, as a refusal names them.
const (
	Marks        Capability = "marks"
	BackendNames Capability = "names of backends"
	Thresholds   Capability = "thresholds"
)

// ReceiverFormat returns the capability to send to a stored receiver of some format.
func ReceiverFormat(format string) Capability { return Capability("receivers of the format " + format) }

// firstVersions has the version from which on a manager has a capability. One that is not listed needs none.
// Write each version out: buildinfo.OldestPeer and binnacle.Version move on with each release.
var firstVersions = map[Capability]string{
	Marks:                        "0.10.0",
	BackendNames:                 "0.10.0",
	ReceiverFormat("googlechat"): "0.10.0",
	Thresholds:                   "0.11.0",
}

// Require refuses the call in ctx unless each manager of the group has a capability. A manager that has not
// said its version counts as one of the last release.
func Require(ctx context.Context, c Capability) error {
	first, isListed := firstVersions[c]
	managers := CallOf(ctx).Managers
	if !isListed || managers == nil {
		return nil
	}
	const refusal = "%s need version %s at all managers of the group, and %s "
	for _, m := range managers() {
		switch {
		case m.Version == "" && buildinfo.IsBefore(buildinfo.OldestPeer, first):
			return httpkit.Fail(http.StatusConflict, refusal+"has not said its version: start it, or remove it from the group", c, first, m.Name)
		case buildinfo.IsBefore(m.Version, first):
			return httpkit.Fail(http.StatusConflict, refusal+"runs %s: upgrade it first", c, first, m.Name, m.Version)
		}
	}
	return nil
}
