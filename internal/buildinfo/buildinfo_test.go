package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestCommitOf(t *testing.T) {
	const hash, short, checkout = "0123456789abcdef0123456789abcdef01234567", "0123456789ab", "$Format"
	f := func(name, linked, archived string, info *debug.BuildInfo, want string) {
		t.Helper()
		if got := commitOf(linked, archived, info); got != want {
			t.Errorf("%s: got %q; want %q", name, got, want)
		}
	}
	installed := func(version string) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: module, Version: version}}
	}
	built := func(path, hash, modified string, deps ...*debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: path}, Deps: deps,
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.modified", Value: modified}}}
	}
	f("make build", hash+"-dirty", checkout, nil, short+"-dirty")
	f("go build", "", checkout, built(module, hash, "false"), short)
	f("go build with changes", "", checkout, built(module, hash, "true"), short+"-dirty")
	f("an archive in another repository", "", hash, built(module, "ffff", "true"), short)
	f("go install before any tag", "", checkout, installed("v0.0.0-20261225101500-"+short), short)
	f("go install after a tag", "", checkout, installed("v0.2.1-0.20261225101500-"+short), short)
	f("go install of a tag", "", checkout, installed("v0.2.0-rc.1"), "v0.2.0-rc.1")
	f("a library", "", checkout, built("example.com/app", hash, "false", &debug.Module{Path: module, Version: "v0.2.0"}), "v0.2.0")
	f("a replaced library", "", checkout, built("example.com/app", hash, "false", &debug.Module{Path: module, Version: "v0.2.0", Replace: &debug.Module{}}), "unknown")
	f("-buildvcs=false", "", checkout, installed("(devel)"), "unknown")
	f("no build information", "", checkout, nil, "unknown")
}
