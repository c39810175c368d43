package effective

import (
	"fmt"
	"slices"
)

// This file has what only KrakenD Enterprise runs, and what the table of binnacle-gateway's blocks therefore lacks.

// The protections of KrakenD Enterprise.
const (
	PoliciesBlock = "security/policies"
	IPFilter      = "ip-filter"
)

// pluginBlocks can load the IP filter.
var pluginBlocks = []string{"plugin/http-server", "plugin/req-resp-modifier"}

// Policies returns the expressions that a call has to pass, at its endpoint or at its backend.
func (e *Endpoint) Policies(c *Call) Names {
	all := Names{}
	for _, owner := range []Settings{e.Settings, c.Settings} {
		block, _ := owner.Blocks[PoliciesBlock].(map[string]any)
		for _, subject := range []string{"req", "resp", "jwt"} {
			settings, _ := block[subject].(map[string]any)
			policies, _ := settings["policies"].([]any)
			for _, policy := range policies {
				all[fmt.Sprint(subject, " ", policy)] = true
			}
		}
	}
	return all
}

// FiltersAddresses reports whether a call has to pass the IP filter, at the service, its endpoint or its backend.
func (e *Endpoint) FiltersAddresses(c *Call) bool {
	return e.file.LoadsIPFilter() || e.LoadsIPFilter() || c.LoadsIPFilter()
}

// LoadsIPFilter reports whether a block names that plugin, in its list name or in an item of its list plugins.
func (s Settings) LoadsIPFilter() bool {
	for _, name := range pluginBlocks {
		block, _ := s.Blocks[name].(map[string]any)
		names, _ := block["name"].([]any)
		plugins, _ := block["plugins"].([]any)
		isFilter := func(item any) bool {
			plugin, _ := item.(map[string]any)
			return plugin["name"] == IPFilter
		}
		if block["name"] == IPFilter || slices.Contains(names, any(IPFilter)) || slices.ContainsFunc(plugins, isFilter) {
			return true
		}
	}
	return false
}
