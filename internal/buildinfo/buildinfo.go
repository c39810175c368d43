// Package buildinfo finds the commit that the running program was built from, and
// publishes it as a metric. The version is the constant binnacle.Version.
package buildinfo

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"

	"github.com/VictoriaMetrics/metrics"

	"github.com/binnacle-project/binnacle"
)

const module = "github.com/binnacle-project/binnacle"

// linked is set with the linker's -X flag by scripts/build, the Dockerfile and release
// builds. It is a commit hash, optionally followed by "-dirty".
var linked string

// Commit returns the first 12 digits of the commit, followed by "-dirty" if the checkout
// had changes. Go records no commit for a module that was fetched by its tag, so Commit
// returns the tag then. It returns "unknown" if the build recorded nothing.
var Commit = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	return commitOf(linked, archived, info)
})

// Register adds the metric binnacle_build_info to set.
func Register(set *metrics.Set) {
	name := fmt.Sprintf(`binnacle_build_info{version=%q,commit=%q,goversion=%q}`, binnacle.Version, Commit(), runtime.Version())
	set.GetOrCreateGauge(name, func() float64 { return 1 })
}

// pseudoVersion matches the time and commit that end a version such as
// v0.0.0-20261225101500-a075f30c1d2e.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

func commitOf(linked, archived string, info *debug.BuildInfo) string {
	switch {
	case linked != "":
		return abbreviate(strings.CutSuffix(linked, "-dirty"))
	case !strings.HasPrefix(archived, "$"):
		// This comes before Go's record, which may describe a repository around the archive.
		return abbreviate(archived, false)
	case info == nil:
		return "unknown"
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	if hash := settings["vcs.revision"]; hash != "" && info.Main.Path == module {
		return abbreviate(hash, settings["vcs.modified"] == "true")
	}
	for _, m := range append([]*debug.Module{&info.Main}, info.Deps...) {
		if m.Path != module {
			continue
		}
		if m.Replace != nil {
			m = m.Replace
		}
		if match := pseudoVersion.FindStringSubmatch(m.Version); match != nil {
			return match[1]
		}
		if strings.HasPrefix(m.Version, "v") {
			return m.Version
		}
	}
	return "unknown"
}

func abbreviate(hash string, dirty bool) string {
	hash = hash[:min(len(hash), 12)]
	if dirty {
		return hash + "-dirty"
	}
	return hash
}
