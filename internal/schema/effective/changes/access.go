package changes

import (
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file compares who gets in.

func (c *comparison) access() {
	exposed := c.exposures()
	// The service's block of an authenticator only holds its settings.
	c.lostChecks(nil, c.old.Settings, c.now.Settings, func(b blocks.Block) bool { return b.Credential == "" })
	for _, p := range c.pairs {
		isUnnamed := func(b blocks.Block) bool { return !slices.Contains(exposed[p.Is], b.Name) }
		lost := c.lostChecks(p.Is, p.Was.Settings, p.Is.Settings, isUnnamed)
		if !slices.Contains(slices.Concat(exposed[p.Is], lost), effective.ConditionsBlock) {
			c.lostConditions(p)
		}
		c.lostEnterpriseChecks(p)
		c.validators(p)
		c.stricterBlocks(p)
	}
}

// byConfig finds the endpoints of both files by what package doors knows of them.
func (c *comparison) byConfig() map[*config.EndpointConfig]*effective.Endpoint {
	all := map[*config.EndpointConfig]*effective.Endpoint{}
	for _, e := range slices.Concat(c.old.Endpoints, c.now.Endpoints) {
		all[e.Config] = e
	}
	return all
}

// exposures finds the calls that have lost their protection, and returns what each new endpoint lacks.
func (c *comparison) exposures() map[*effective.Endpoint][]string {
	endpoints := c.byConfig()
	lacking := map[*effective.Endpoint][]string{}
	for _, x := range c.now.Plan().Exposures(c.old.Plan()) {
		was, is := endpoints[x.Old], endpoints[x.New]
		lacking[is] = append(lacking[is], x.Lacks...)
		p := phrase("exposes at @ what its %s protected", words.And(x.Lacks))
		if was.Identity != is.Identity {
			p = phrase("lets @ make the call of %s without its %s", was.Name, words.And(x.Lacks))
		}
		c.add(is, api.ImpactProtectionLost, strings.Join(x.Lacks, ","), p)
	}
	return lacking
}

// demands are the settings of an authenticator without which it lets more clients in.
var demands = []string{"roles", "scopes", "audience", "issuer"}

// lostChecks finds the blocks and settings that decide who may call, and that are gone. It returns their names.
func (c *comparison) lostChecks(e *effective.Endpoint, was, is effective.Settings, counts func(blocks.Block) bool) (lost []string) {
	for _, b := range blocks.All() {
		if !b.Restricts || !counts(b) || was.Blocks[b.Name] == nil {
			continue
		}
		if is.Blocks[b.Name] == nil {
			lost = append(lost, b.Name)
			continue
		}
		before, _ := was.Blocks[b.Name].(map[string]any)
		after, _ := is.Blocks[b.Name].(map[string]any)
		for _, key := range demands {
			isGone := !krakendfile.MeansOff(before[key]) && krakendfile.MeansOff(after[key])
			if isGone && b.Name != effective.ValidatorBlock { // See validators.
				lost = append(lost, "the "+key+" of "+b.Name)
			}
		}
	}
	if len(lost) > 0 {
		c.add(e, api.ImpactCheckLost, strings.Join(lost, ","), phrase("removes %s from @, so requests that were refused get in", words.And(lost)))
	}
	return lost
}

// lostConditions finds the calls that pass fewer conditions. A new expression may replace a lost one, which cannot be judged.
func (c *comparison) lostConditions(p Pair) {
	for _, call := range p.calls() {
		was, is := p.Was.Conditions(call.was), p.Is.Conditions(call.is)
		if len(was.Without(is)) > 0 && len(is.Without(was)) == 0 {
			text := phrase("removes a condition of %s from @, so requests that were refused get in", effective.ConditionsBlock)
			c.add(p.Is, api.ImpactCheckLost, effective.ConditionsBlock, text)
		}
	}
}

// lostEnterpriseChecks finds the calls that pass fewer policies, or no IP filter any more. As with conditions, a new
// policy may replace a lost one.
func (c *comparison) lostEnterpriseChecks(p Pair) {
	if c.now.Gateway != effective.Enterprise {
		return
	}
	for _, call := range p.calls() {
		was, is := p.Was.Policies(call.was), p.Is.Policies(call.is)
		if len(was.Without(is)) > 0 && len(is.Without(was)) == 0 {
			text := phrase("removes a policy of %s from @, so requests that were refused get in", effective.PoliciesBlock)
			c.add(p.Is, api.ImpactCheckLost, effective.PoliciesBlock, text)
		}
		if p.Was.FiltersAddresses(call.was) && !p.Is.FiltersAddresses(call.is) {
			text := phrase("removes the plugin %s from @, so addresses that were refused get in", effective.IPFilter)
			c.add(p.Is, api.ImpactCheckLost, effective.IPFilter, text)
		}
	}
}

// stricterBlocks finds the blocks beside the validator that can refuse more clients.
func (c *comparison) stricterBlocks(p Pair) {
	for _, b := range blocks.All() {
		own := p.Is.Blocks[b.Name]
		if !b.Restricts || own == nil || b.Name == effective.ValidatorBlock {
			continue
		}
		if Tightens(b, p.Was.Blocks[b.Name], own) || Tightens(b, c.old.Blocks[b.Name], c.now.Blocks[b.Name]) {
			c.add(p.Is, api.ImpactEndpointRestricted, "", phrase("adds or changes %s at @, which can refuse clients that got in", b.Name))
		}
	}
}
