package selfcheck

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/internal/testing/released"
)

// versionsIn returns the first submatch of each match of pattern in a file.
func versionsIn(t *testing.T, file string, pattern *regexp.Regexp) (versions []string) {
	t.Helper()
	for _, m := range pattern.FindAllStringSubmatch(readText(t, file), -1) {
		versions = append(versions, m[1])
	}
	return versions
}

// TestVersionsAgree keeps the programs from reporting the version of a release that they have left behind,
// and the manual from naming files that this checkout does not build.
func TestVersionsAgree(t *testing.T) {
	t.Run("the changelog", func(t *testing.T) {
		versions := versionsIn(t, "CHANGELOG.md", regexp.MustCompile(`(?m)^## ([^\s,]+)`))
		if len(versions) != len(released.Commits)+1 {
			t.Fatalf("got the sections %v; want one for each of the %d recorded releases, and one for this version", versions, len(released.Commits))
		}
		if versions[0] != binnacle.Version || slices.Contains(versions[1:], binnacle.Version) {
			t.Errorf("got the sections %v; want %s as the first, and only there", versions, binnacle.Version)
		}
		if versions[1] != buildinfo.OldestPeer {
			t.Errorf("got %s as buildinfo.OldestPeer; want the last release, %s", buildinfo.OldestPeer, versions[1])
		}
	})

	t.Run("the upgrade notes", func(t *testing.T) {
		versions := versionsIn(t, "docs/upgrading.md", regexp.MustCompile(`(?m)^## To (.+)`))
		if !slices.Equal(versions, []string{binnacle.Version}) {
			t.Errorf("got the notes of %v; want those of %s, and the others in docs/upgrading-older.md", versions, binnacle.Version)
		}
	})

	t.Run("images, packages and the chart", func(t *testing.T) {
		artifact := regexp.MustCompile(`(?m)(?:\bbinnacle[a-z-]*[:_-]|\bVERSION=|binnacle --version |^version: |^appVersion: )(\d+\.\d+\.\d+)`)
		for _, pattern := range []string{"README.md", "compose*.yaml", "docs/upgrading.md", "docs/*/*.md", "packaging/kubernetes/*.yaml", "packaging/kubernetes/chart/Chart.yaml"} {
			files, err := filepath.Glob(pattern)
			if err != nil || len(files) == 0 {
				t.Fatalf("%s matches no file: %v", pattern, err)
			}
			for _, file := range files {
				for _, version := range slices.Compact(versionsIn(t, file, artifact)) {
					if version != binnacle.Version {
						t.Errorf("%s names %s; want %s", file, version, binnacle.Version)
					}
				}
			}
		}
	})
}
