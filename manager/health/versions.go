package health

import (
	"fmt"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// tooOld returns what is said of a running node that this manager is not made to work with, or "".
func tooOld(n *api.Node) string {
	if !n.Managed || n.State != api.Alive || !buildinfo.IsTooOld(n.Version) {
		return ""
	}
	return fmt.Sprintf("reports version %s, which is too old for this manager, so its counts and orders may be incomplete: upgrade it to %s or later",
		n.Version, buildinfo.OldestPeer)
}
