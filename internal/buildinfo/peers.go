package buildinfo

import "github.com/Masterminds/semver/v3"

// OldestPeer is the version of the last release. This version works with its commands, nodes and managers,
// and with no older ones. It moves on with each release, so it cannot say since when a feature exists.
const OldestPeer = "0.10.0"

// IsTooOld reports whether the version that another program of Binnacle states is before OldestPeer.
func IsTooOld(version string) bool { return IsBefore(version, OldestPeer) }

// IsBefore reports whether the version that a program states is before a known one. An unknown version is not.
func IsBefore(stated, known string) bool {
	v, err := semver.StrictNewVersion(stated)
	return err == nil && v.LessThan(semver.MustParse(known))
}
