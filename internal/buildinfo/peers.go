package buildinfo

import "github.com/Masterminds/semver/v3"

// OldestPeer is the version of the last release. This version works with its commands, nodes and managers,
// and with no older ones.
const OldestPeer = "0.9.0"

var oldestPeer = semver.MustParse(OldestPeer)

// IsTooOld reports whether the version that another program of Binnacle states is before OldestPeer.
// An unknown version is not.
func IsTooOld(version string) bool {
	v, err := semver.StrictNewVersion(version)
	return err == nil && v.LessThan(oldestPeer)
}
