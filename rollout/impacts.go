package rollout

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/configdiff"
	"github.com/binnacle-project/binnacle/rollout/measure"
)

const (
	// usageDays is how far back the consumers of a change are sought. It takes in weekly jobs.
	usageDays = 7
	// maxImpacts bounds the impacts of a change, and maxNames the names of one.
	maxImpacts, maxNames = 50, 5
)

// impactsOnDesired returns whom config would touch in place of what group g should run.
func (df *differ) impactsOnDesired(ctx context.Context, g binnacle.Group, config []byte) api.ImpactList {
	df.db.mu.Lock()
	var from binnacle.Revision
	if grp := df.db.groups[g]; grp != nil {
		from = grp.desired.Number
	}
	df.db.mu.Unlock()
	if from == 0 {
		return df.reviewOwnFiles(g, config).impacts()
	}
	_, old, err := df.revisions.read(ctx, g, from)
	if err != nil {
		df.log.Warn("could not read the desired revision, so a change names no consumers", "group", g, "err", err)
	}
	return df.impacts(ctx, g, configdiff.Of(old, config))
}

// effects returns what follows from a change on the gateways of group g, whatever their traffic.
func (df *differ) effects(g binnacle.Group, c configdiff.Change) []api.Impact {
	if df.fleet.supervises(g) {
		return c.EffectsOnKrakenD()
	}
	return c.Effects()
}

// allImpacts returns whom a change touches, those with the most requests first.
func (df *differ) allImpacts(ctx context.Context, g binnacle.Group, c configdiff.Change) []api.Impact {
	all := append(df.effects(g, c), df.withUse(ctx, g, c.Impacts())...)
	all = append(all, df.exceededTimeouts(ctx, g, c)...)
	if named := groupIn(c.After); named != "" && named != g && named != groupIn(c.Before) {
		text := fmt.Sprintf("gives group %s a file whose %s block names the group %s", g, binnacle.ConfigBlock, named)
		all = slices.Insert(all, 0, api.Impact{Kind: api.ImpactOtherGroup, Subject: string(named), Text: text})
	}
	slices.SortStableFunc(all, func(a, b api.Impact) int { return cmp.Compare(b.Requests, a.Requests) })
	return all
}

// impacts is allImpacts with a bounded list.
func (df *differ) impacts(ctx context.Context, g binnacle.Group, c configdiff.Change) api.ImpactList {
	all := df.allImpacts(ctx, g, c)
	for i := range all {
		all[i].NeedsConsent = needsConsent(all[i])
	}
	if len(all) > maxImpacts { // A long list must not hide the questions.
		others := slices.DeleteFunc(slices.Clone(all), needsConsent)
		all = slices.DeleteFunc(all, func(i api.Impact) bool { return !i.NeedsConsent })
		shown := min(len(others), max(maxImpacts-len(all), 0))
		all = slices.Concat(others[:shown], all, others[shown:])
	}
	return api.ImpactList{Impacts: all[:min(len(all), maxImpacts)], MoreImpacts: max(len(all)-maxImpacts, 0)}
}

// withUse adds their consumers and texts to impacts, and leaves out the endpoints that had none.
func (df *differ) withUse(ctx context.Context, g binnacle.Group, all []api.Impact) []api.Impact {
	if len(all) == 0 {
		return nil
	}
	byEndpoint, byConsumer, err := df.recentUse(ctx, g)
	if err != nil {
		df.log.Warn("could not read the usage, so a change names no consumers", "group", g, "err", err)
	}
	var kept []api.Impact
	for _, i := range all {
		use := map[string]uint64{i.Subject: byConsumer[i.Subject]}
		if i.Kind == api.ImpactEndpointRemoved || i.Kind == api.ImpactEndpointRestricted {
			if use = byEndpoint[route.Identity(i.Subject)]; len(use) == 0 {
				continue
			}
		}
		for name, n := range use {
			i.Requests += n
			if n > 0 && name != "" {
				i.Names = append(i.Names, name)
			}
		}
		slices.SortFunc(i.Names, func(a, b string) int { return cmp.Or(cmp.Compare(use[b], use[a]), strings.Compare(a, b)) })
		i.Consumers, i.Names = len(i.Names), slices.Clone(i.Names[:min(len(i.Names), maxNames)])
		i.Text = describeImpact(i, g, use[""] > 0)
		kept = append(kept, i)
	}
	return kept
}

// recentUse counts the requests of each consumer, for each endpoint and for all.
func (df *differ) recentUse(ctx context.Context, g binnacle.Group) (byEndpoint map[string]map[string]uint64, all map[string]uint64, _ error) {
	if df.consumers == nil {
		return nil, nil, nil
	}
	u, err := df.consumers.Usage(ctx, tally.UsageQuery{Scope: tally.OfGroup(g), By: tally.ByConsumer | tally.ByEndpoint, Since: now().Add(-usageDays * 24 * time.Hour)})
	byEndpoint, all = map[string]map[string]uint64{}, map[string]uint64{}
	for _, row := range u.Rows {
		endpoint := route.Identity(row.Method + " " + row.Route)
		if byEndpoint[endpoint] == nil {
			byEndpoint[endpoint] = map[string]uint64{}
		}
		byEndpoint[endpoint][row.Consumer] += row.Requests()
		all[row.Consumer] += row.Requests()
	}
	return byEndpoint, all, err
}

// describeImpact returns the text of i. others says that it includes consumers without a name.
func describeImpact(i api.Impact, g binnacle.Group, others bool) string {
	times := fmt.Sprintf("%s in the last %d days", words.Plural(int(i.Requests), "time"), usageDays) //nolint:gosec // a count
	who := slices.Clone(i.Names)
	more := i.Consumers - len(who)
	if others {
		who = append(who, "others")
	} else if more > 0 {
		who = append(who, words.Plural(more, "other"))
	}
	key, revoke := "the API key "+i.Subject, "binnacle apikey revoke --group "+string(g)+" "
	if i.Kind == api.ImpactKeyReplaced {
		key = "one of the API keys named " + i.Subject
	}
	if i.Requests > 0 {
		key += ", whose consumer called " + times
	}
	const unrevoked = ". Removing a key does not revoke it, and a rollback brings it back; to end it for good, run "
	switch i.Kind {
	case api.ImpactEndpointRemoved:
		return fmt.Sprintf("removes %s, which %s called %s", i.Subject, words.And(who), times)
	case api.ImpactEndpointRestricted:
		return fmt.Sprintf("restricts %s, which %s called %s", i.Subject, words.And(who), times)
	case api.ImpactKeyRestricted:
		return "takes a role from " + key
	case api.ImpactKeyReplaced: // its name would also revoke the key that remains
		return "removes " + key + unrevoked + "`" + revoke + "--from-file FILE`"
	}
	if strings.Contains(i.Subject, "${") { // Only the nodes know the value of such a key.
		return "removes " + key + unrevoked + "`" + revoke + "--from-file FILE`"
	}
	return "removes " + key + unrevoked + "`" + revoke + words.Argument(i.Subject) + "`"
}

// nameLockouts adds the names of the consumers that the gates of ro found locked out.
func (df *differ) nameLockouts(ctx context.Context, ro *api.Rollout) {
	for i, step := range ro.Steps {
		if step.Verdict == nil || step.Verdict.Lockout == nil || df.consumers == nil {
			continue
		}
		verdict, lockout := *step.Verdict, *step.Verdict.Lockout
		u, err := df.consumers.Usage(ctx, tally.UsageQuery{Scope: tally.OfGroup(ro.Group), By: tally.ByConsumer, Since: ro.Started.Add(-measure.BaselineFor), Until: verdict.At})
		if err != nil {
			df.log.Warn("could not read the usage, so a rollout names no consumers", "rollout", ro.ID, "err", err)
		}
		names := map[string]bool{}
		for _, row := range u.Rows {
			if slices.Contains(lockout.Digests, measure.Digest(verdict.From, row.Consumer)) {
				names[row.Consumer] = true
			}
		}
		lockout.Names = slices.Sorted(maps.Keys(names))
		verdict.Lockout, ro.Steps[i].Verdict = &lockout, &verdict
	}
}
