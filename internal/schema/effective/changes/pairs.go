package changes

import (
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/route"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// A Pair is an endpoint of the old file, and the one that gets its requests in the new file.
type Pair struct{ Was, Is *effective.Endpoint }

// IsReplaced reports whether the new endpoint has a wider path, as /reports/{kind} is for /reports/daily.
func (p Pair) IsReplaced() bool { return p.Was.Identity != p.Is.Identity }

// Pairs returns one for each old endpoint that is still served.
func Pairs(old, now *effective.File) (pairs []Pair) {
	kept := byName(now)
	existed := byName(old)
	router := newRouteTree(now.Endpoints)
	namesakes := map[string][]*effective.Endpoint{}
	for _, e := range now.Endpoints {
		namesakes[e.Name] = append(namesakes[e.Name], e)
	}
	for _, was := range old.Endpoints {
		is := kept[was.Name]
		if left := namesakes[was.Name]; len(left) > 0 { // Those with the same name are paired in their order.
			is = left[0]
			namesakes[was.Name] = left[1:]
		}
		if is == nil {
			is = kept[was.Identity]
		}
		// An endpoint that existed before has another purpose, even if its path matches.
		if is == nil {
			successor := router.receiver(strings.Split(was.Identity, "/"))
			if successor != nil && existed[successor.Identity] == nil {
				is = successor
			}
		}
		if is != nil {
			pairs = append(pairs, Pair{was, is})
		}
	}
	return pairs
}

// byName returns the endpoints by their names and by their identities.
func byName(f *effective.File) map[string]*effective.Endpoint {
	all := map[string]*effective.Endpoint{}
	for _, e := range f.Endpoints {
		all[e.Identity] = e
	}
	for _, e := range f.Endpoints {
		all[e.Name] = e
	}
	return all
}

// A callPair is a backend that an endpoint has in both files.
type callPair struct{ was, is *effective.Call }

// calls pairs the backends by what they are asked, and the rest in their order if as many remain on both sides.
func (p Pair) calls() (pairs []callPair) {
	purpose := func(c *effective.Call) string {
		return route.Identity(c.Config.Method+" "+routing.BackendTemplate(c.Config)) + " " + c.Config.Group
	}
	var unpaired []*effective.Call
	free := slices.Clone(p.Is.Calls)
	for _, was := range p.Was.Calls {
		isAlike := func(is *effective.Call) bool { return purpose(is) == purpose(was) }
		i := slices.IndexFunc(free, func(is *effective.Call) bool { return isAlike(is) && slices.Equal(is.Hosts, was.Hosts) })
		if i < 0 {
			i = slices.IndexFunc(free, isAlike)
		}
		if i < 0 {
			unpaired = append(unpaired, was)
			continue
		}
		pairs = append(pairs, callPair{was, free[i]})
		free = slices.Delete(free, i, i+1)
	}
	if len(unpaired) == len(free) || len(pairs) == 0 {
		for i := range min(len(unpaired), len(free)) {
			pairs = append(pairs, callPair{unpaired[i], free[i]})
		}
	}
	return pairs
}

// isServed reports whether requests get past the validator in both files. Otherwise nothing behind it can change.
func (p Pair) isServed() bool { return !p.Was.RefusesAll() && !p.Is.RefusesAll() }

// routes finds the new endpoints, and the requests that go elsewhere or are refused because of them.
func (c *comparison) routes() {
	isPaired := map[*effective.Endpoint]bool{}
	for _, p := range c.pairs {
		isPaired[p.Is] = true
		if p.IsReplaced() {
			c.add(p.Is, EndpointReplaced, "", phrase("serves the requests of %s with the new @", p.Was.Name))
		}
	}
	for _, e := range c.now.Endpoints {
		authenticates := func(b blocks.Block) bool { return b.Credential != "" && e.Blocks[b.Name] != nil }
		switch {
		case isPaired[e]:
		case !e.IsRegistered() && !effective.HasReference(e.Keys["method"]):
			c.add(e, EndpointAdded, "", phrase("adds @, but KrakenD serves only endpoints with GET, POST, PUT, PATCH or DELETE"))
		case slices.ContainsFunc(blocks.All(), authenticates):
			c.add(e, EndpointAdded, "", phrase("adds @, with authentication"))
		default:
			c.add(e, EndpointAdded, "", phrase("adds @, without a block that authenticates"))
		}
	}

	was, is := c.old.Plan(), c.now.Plan()
	endpoints := c.byConfig()
	for _, closure := range is.NewClosures(was) {
		c.add(endpoints[closure.Endpoint], api.ImpactPathClosed, "", phrase("makes @ respond with 400 to %s", closure))
	}
	var losers []*effective.Endpoint
	takers := map[*effective.Endpoint][]string{}
	for _, t := range is.Takeovers(was) {
		loser := endpoints[t.Old]
		if takers[loser] == nil {
			losers = append(losers, loser)
		}
		takers[loser] = append(takers[loser], endpoints[t.New].Name)
	}
	for _, loser := range losers {
		p := TakenBy(takers[loser])
		c.add(loser, api.ImpactPathTaken, "", p)
		c.found[c.index[changeKey{api.ImpactPathTaken, loser.Name, p}]].Takers = takers[loser]
	}
}

// TakenBy returns the phrase for the endpoints that lose requests to some new ones.
func TakenBy(takers []string) Phrase {
	return phrase("lets the new %s take over requests from @", Phrase{}.For(takers))
}

// longerTimeouts finds the endpoints that get more time.
func (c *comparison) longerTimeouts() {
	for _, p := range c.pairs {
		was, is := p.Was.Timeout().Limit, p.Is.Timeout().Limit
		if is > was {
			c.add(p.Is, Widened, "", phrase("gives @ %v in place of %v", is, was))
		}
	}
}

// ShorterTimeouts returns the pairs whose new endpoint gets less time.
func ShorterTimeouts(old, now *effective.File) []Pair {
	return slices.DeleteFunc(Pairs(old, now), func(p Pair) bool { return p.Is.Timeout().Limit >= p.Was.Timeout().Limit })
}
