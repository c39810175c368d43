package objects

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// This file serves the objects that the manager has from its flags.

// settingName matches the beginning of a setting. Its value reaches to the next, so it can have spaces.
var settingName = regexp.MustCompile(`\s+([a-z_]+)=`)

// CutSettings divides a text such as "vital POST /orders service=shop" into its first part and its settings.
func CutSettings(text string) (string, url.Values) {
	parts := settingName.Split(text, -1)
	settings := url.Values{}
	for i, match := range settingName.FindAllStringSubmatch(text, -1) {
		settings.Add(match[1], strings.Trim(parts[i+1], `"'`))
	}
	return parts[0], settings
}

// GroupsOf returns the present groups of the services that a flag chooses.
func GroupsOf(d services.Directory, choice services.Choice) []binnacle.Group {
	heirs := d.Heirs()
	var groups []binnacle.Group
	for _, m := range d.Select(choice).Members {
		groups = append(groups, heirs.Of(m.Group))
	}
	slices.Sort(groups)
	return slices.Compact(groups)
}
