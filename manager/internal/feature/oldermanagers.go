package feature

import (
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
)

// OlderManagers returns the names of the managers that run the last release, and so lack what is new in this one.
func OlderManagers(all []api.Manager) (names []string) {
	for _, m := range all {
		if m.Version == buildinfo.OldestPeer {
			names = append(names, m.Name)
		}
	}
	return names
}
