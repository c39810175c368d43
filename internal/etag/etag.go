// Package etag makes the versions of stored objects, and compares them with conditional headers.
package etag

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Of returns the version of an object with some content, without quotes. It needs no counter, so it is the same at
// all managers, and also follows what an older one has stored.
func Of(content ...any) string {
	text, err := json.Marshal(content)
	if err != nil {
		panic("BUG: a stored object is no JSON: " + err.Error())
	}
	return fmt.Sprintf("%.6x", sha256.Sum256(text))
}

// encodings matches what Caddy and Apache append to the tag of a response that they compress. No version ends so.
var encodings = regexp.MustCompile(`(-(gzip|zstd|br|deflate))+$`)

// Parse returns the versions in a header such as If-Match. It undoes what proxies that compress do to a tag: they make
// it weak, or append the encoding.
func Parse(header string) (versions []string) {
	for tag := range strings.SplitSeq(header, ",") {
		version := strings.Trim(strings.TrimPrefix(strings.TrimSpace(tag), "W/"), `"`)
		versions = append(versions, encodings.ReplaceAllString(version, ""))
	}
	return versions
}

// Matches reports whether such a header is "*", or names one of some versions. Those may be in quotes.
func Matches(header string, versions ...string) bool {
	named := Parse(header)
	isNamed := func(version string) bool { return slices.Contains(named, strings.Trim(version, `"`)) }
	return isNamed("*") || slices.ContainsFunc(versions, isNamed)
}
