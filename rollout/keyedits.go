package rollout

import (
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
)

// This file finds the keys of a draft that may have caused what a preview has found at an endpoint.

// A keyEdit is the change of one key.
type keyEdit struct {
	// endpoint is a route.Identity, or "" for the service.
	endpoint string
	// path is a JSON pointer. It is empty if the whole endpoint comes or goes.
	path string
}

// keyEdits are those of one change.
type keyEdits []keyEdit

// inertKey matches the keys that change no response in a preview, or whose harm a diff shows: timeouts, comments and telemetry.
var inertKey = regexp.MustCompile(`^/(\w+_)?timeout$|/@(comment|description)[^/]*$|^/extra_config/telemetry~1`)

func editsBetween(before, after []byte) (edits keyEdits) {
	endpoints, service, _ := configdiff.Of(before, after).JSON() // Only JSON can be previewed.
	for _, f := range service {
		if !onlyNames.MatchString(f.Path) {
			edits = append(edits, keyEdit{path: f.Path})
		}
	}
	for _, e := range endpoints {
		identity := route.Identity(e.Endpoint)
		if len(e.Fields) == 0 {
			edits = append(edits, keyEdit{endpoint: identity})
		}
		for _, f := range e.Fields {
			edits = append(edits, keyEdit{identity, f.Path})
		}
	}
	return edits
}

func (edits keyEdits) where(keep func(keyEdit) bool) keyEdits {
	return slices.DeleteFunc(slices.Clone(edits), func(e keyEdit) bool { return !keep(e) })
}

// at returns the edits of an endpoint and of the service.
func (edits keyEdits) at(endpoint string) keyEdits {
	identity := route.Identity(endpoint)
	return edits.where(func(e keyEdit) bool { return e.endpoint == "" || e.endpoint == identity })
}

// potent returns the edits that can change a response.
func (edits keyEdits) potent() keyEdits {
	return edits.where(func(e keyEdit) bool { return !inertKey.MatchString(e.path) })
}

// touch reports whether one of the edits changes the same key as other, or one that contains it.
func (edits keyEdits) touch(other keyEdit) bool {
	return slices.ContainsFunc(edits, func(e keyEdit) bool {
		return e.endpoint == other.endpoint && strings.HasPrefix(other.path+"/", e.path+"/")
	})
}

// suspectsBeside returns the edits that may have broken an endpoint, although later ones follow. A key that
// is set again belongs to the later edit.
func (edits keyEdits) suspectsBeside(later keyEdits, endpoint string) keyEdits {
	later = later.at(endpoint)
	kept := edits.at(endpoint).where(func(e keyEdit) bool { return !later.touch(e) })
	isOfEndpoint := func(e keyEdit) bool { return e.endpoint != "" }
	switch {
	case len(later) == 0 && len(kept.potent()) == 0: // Nothing else has changed.
		return kept
	case slices.ContainsFunc(later.potent(), isOfEndpoint): // That is the likelier cause than a change of the service.
		return kept.potent().where(isOfEndpoint)
	}
	return kept.potent()
}
