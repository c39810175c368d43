package silences

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/alerting"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/feature"
	"github.com/binnacle-project/binnacle/manager/internal/observe/filters"
)

// This file finds the matchers that can match nothing. That is no error, because a script may name what comes later.

// checkEvery is how often the stored silences are compared with the known names.
const checkEvery = time.Minute

// maxQuoted bounds the value of a matcher in a warning.
const maxQuoted = 200

// offeredLabels are those that a warning suggests.
var offeredLabels = []string{
	labelService, labelEnvironment, labelEndpoint, labelBackend, labelKind, labelNode, binnacle.LabelGroup, LabelIncidentID, "alertname", "severity",
}

// otherLabels are those of the built-in alerts whose values are not checked.
var otherLabels = []string{
	LabelIncidentID, labelIncident, binnacle.LabelJob, binnacle.LabelInstance,
	"trouble", "server_address", "server_port", "receiver", "reason", "signal", "result", "file",
}

// interpretPaths finds the endpoints of the concrete paths among the matchers, and says so.
func (s *silence) interpretPaths(known filters.Known) (notes []string) {
	for _, m := range s.matchers {
		if m.aspect != labelEndpoint || !m.isLiteral() || slices.ContainsFunc(known.Endpoints(), m.namesEndpoint) {
			continue
		}
		if m.routes = known.Interpret(m.Value); m.routes == nil {
			continue
		}
		if s.Routes == nil {
			s.Routes = map[string][]string{}
		}
		s.Routes[m.Value] = m.routes
		notes = append(notes, fmt.Sprintf("%.200q was read as %s.", m.Value, words.And(m.routes)))
	}
	return notes
}

// knownNames are prepared for the checks of many silences.
type knownNames struct {
	filters.Known
	// byShape returns the endpoints by the shapes of their routes.
	byShape func() map[string][]api.IncidentEndpoint
}

func namesOf(known filters.Known) knownNames {
	return knownNames{known, sync.OnceValue(func() map[string][]api.IncidentEndpoint {
		byShape := map[string][]api.IncidentEndpoint{}
		for _, e := range known.Endpoints() {
			byShape[shapeOf(e.Route)] = append(byShape[shapeOf(e.Route)], e)
		}
		return byShape
	})}
}

// A check compares the matchers of one silence with the known names.
type check struct {
	*Store
	known     knownNames
	directory services.Directory
	// groups has those that the matchers so far have left. It is nil for all.
	groups []binnacle.Group
}

// warnings says why a silence holds back nothing, or spares nothing.
func (s *Store) warnings(one *silence, known knownNames) (sentences []string) {
	c := check{Store: s, known: known, directory: s.o.Services()}
	matchers := slices.Clone(one.matchers)
	// The endpoints must be those of the services.
	slices.SortStableFunc(matchers, func(a, b *matcher) int { return rankOf(a) - rankOf(b) })
	for _, m := range matchers {
		var problem string
		switch {
		case s.isOfOwnRule(m):
		case m.aspect != "" && !one.KnowsNames && !m.Matches(""):
			problem = "It was stored by a version that did not know that name: end the silence, and add it again."
		default:
			problem = c.problemOf(m)
		}
		if problem == "" {
			continue
		}
		effect := " matches nothing. "
		if m.isNegative() && problem != c.directory.NoneFits() {
			effect = " spares nothing. "
		}
		sentences = append(sentences, "The matcher "+m.Name+m.Type.String()+strconv.Quote(words.Clip(m.Value, maxQuoted))+effect+problem)
	}
	if sentences == nil && one.KnowsNames {
		return c.sharedGroups(matchers)
	}
	return sentences
}

// sharedGroups returns a sentence if the matchers choose a service or an environment that shares its group with another.
func (c *check) sharedGroups(matchers []*matcher) []string {
	members := slices.DeleteFunc(slices.Clone(c.directory), func(m services.Member) bool { return !slices.Contains(c.groups, m.Group) })
	for _, m := range matchers {
		if !m.isOfService() {
			continue
		}
		if selected := members.Select(m.choiceOf(c.directory)); selected.Others != nil {
			return []string{selected.Shared() + ", so the silence holds back none of their alerts. " + selected.Remedy()}
		}
	}
	return nil
}

func rankOf(m *matcher) int {
	if m.aspect == labelEndpoint {
		return 1
	}
	return 0
}

// problemOf returns "" if a matcher names something that is known.
func (c *check) problemOf(m *matcher) string {
	switch {
	case m.isOfService():
		return c.problemOfService(m)
	case m.aspect == labelEndpoint:
		return c.problemOfEndpoint(m)
	case m.aspect == labelKind:
		kinds := []api.IncidentKind{api.IncidentFailing, api.IncidentSlow, api.IncidentNoTraffic, api.IncidentBurn, api.IncidentAlert, api.IncidentOther}
		return unlessNamed(kinds, m.namesKind, "kind", texts(kinds))
	}
	switch m.Name {
	case binnacle.LabelGroup:
		return c.problemOfGroup(m)
	case labelBackend:
		return c.problemOfBackend(m)
	case labelNode:
		return unlessNamed(c.known.Nodes(), m.names, "node", c.known.Nodes())
	case "cluster":
		return unlessNamed([]string{c.o.Cluster}, m.names, "cluster", []string{c.o.Cluster})
	case "severity":
		severities := texts([]api.Severity{api.Critical, api.Warning, api.Info})
		if slices.ContainsFunc(severities, m.names) {
			return ""
		}
		return "Want critical or warning."
	case "alertname":
		return unlessNamed(c.ruleNames(), m.names, "rule", nearestFirst(m.Value, c.ruleNames()))
	}
	if slices.Contains(otherLabels, m.Name) {
		return ""
	}
	return "No known alert has that label." + services.Offer("name", offeredLabels)
}

// unlessNamed offers the known names, unless a matcher names one of the values.
func unlessNamed[T any](values []T, names func(T) bool, noun string, offered []string) string {
	if slices.ContainsFunc(values, names) {
		return ""
	}
	return strings.TrimSpace(services.Offer(noun, offered))
}

// nearestFirst moves the name that is most like a text to the front, because a long list is cut.
func nearestFirst(text string, names []string) []string {
	i := slices.Index(names, words.Nearest(text, slices.Values(names)))
	if i < 0 {
		return names
	}
	return slices.Concat(names[i:i+1], names[:i], names[i+1:])
}

func (c *check) problemOfService(m *matcher) string {
	choice := m.choiceOf(c.directory)
	if unknown := c.directory.Unknown(choice); unknown != nil {
		return strings.Join(unknown, " ")
	}
	return c.narrow(c.directory.Select(choice).Groups)
}

// narrow keeps some of the groups. It returns a sentence if none is left.
func (c *check) narrow(groups []binnacle.Group) string {
	if c.groups != nil {
		groups = slices.DeleteFunc(slices.Clone(groups), func(g binnacle.Group) bool { return !slices.Contains(c.groups, g) })
	}
	if len(groups) == 0 {
		return c.directory.NoneFits()
	}
	c.groups = groups
	return ""
}

func (c *check) problemOfGroup(m *matcher) string {
	groups := c.known.Groups()
	for _, member := range c.directory {
		groups = append(groups, string(member.Group))
	}
	slices.Sort(groups)
	groups = slices.Compact(groups)
	// Every manager has the default group, also if no node is in it.
	if !slices.ContainsFunc(c.directory, func(m services.Member) bool { return m.Group == binnacle.DefaultGroup }) {
		groups = slices.DeleteFunc(groups, func(g string) bool { return g == string(binnacle.DefaultGroup) })
	}
	switch {
	case m.isNegative() && slices.ContainsFunc(groups, m.names):
		return ""
	case slices.ContainsFunc(groups, m.names):
		var matching []binnacle.Group
		for _, g := range slices.DeleteFunc(groups, func(g string) bool { return !m.Matches(g) }) {
			matching = append(matching, binnacle.Group(g))
		}
		return c.narrow(matching)
	case c.directory.HasService(m.Value):
		return "That is the name of a service: use service" + m.Type.String() + words.Argument(m.Value) + "."
	case c.directory.HasEnvironment(m.Value):
		return "That is the name of an environment: use environment" + m.Type.String() + words.Argument(m.Value) + "."
	}
	return "No gateway is in such a group: name a service or an environment." + services.Offer("service", c.directory.Strings())
}

func (c *check) problemOfEndpoint(m *matcher) string {
	isElsewhere := func(e api.IncidentEndpoint) bool { return c.groups != nil && !slices.Contains(c.groups, e.Group) }
	isNamed := func(e api.IncidentEndpoint) bool { return !isElsewhere(e) && m.namesEndpoint(e) }
	byShape := c.known.byShape()
	// Most matchers name one route, so they need no search.
	if slices.ContainsFunc(byShape[shapeOf(filter.ParseEndpoint(m.Value, false).Route)], isNamed) {
		return ""
	}
	for _, same := range byShape {
		if slices.ContainsFunc(same, isNamed) {
			return ""
		}
	}
	endpoints := slices.DeleteFunc(c.known.Endpoints(), isElsewhere)
	var names, routes []string
	for _, e := range endpoints {
		names = append(names, e.Method+" "+e.Route)
		routes = append(routes, e.Route)
	}
	nearest := words.Nearest(filter.ParseEndpoint(m.Value, false).Route, slices.Values(routes))
	if i := slices.Index(routes, nearest); i >= 0 {
		nearest = names[i]
	}
	slices.Sort(names)
	return strings.TrimSpace(services.Offer("endpoint", nearestFirst(nearest, slices.Compact(names))))
}

func (s *Store) ruleNames() []string {
	names := map[string]bool{}
	for _, r := range alerting.Rules() {
		names[r.Name] = true
	}
	for r := range s.ownRules {
		names[r.Name()] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// ownRules yields the rules that the team has added.
func (s *Store) ownRules(yield func(rules.Rule) bool) {
	for _, g := range s.o.Rules() {
		for _, r := range g.Rules() {
			if !alerting.IsBuiltIn(r.Name()) && !yield(r) {
				return
			}
		}
	}
}

// isOfOwnRule reports whether a rule of the team gives its alerts a label that a matcher names, or may do so.
func (s *Store) isOfOwnRule(m *matcher) bool {
	for _, a := range s.o.Firing() {
		if value, hasLabel := a.Labels[m.Name]; hasLabel && m.names(value) {
			return true
		}
	}
	// The values of these are known, whatever query has them.
	hasKnownValues := m.Name == binnacle.LabelGroup || m.Name == "severity"
	mention := regexp.MustCompile(`\b` + m.Name + `\b`) // The name of a label has no special characters.
	for r := range s.ownRules {
		value := r.Labels().Get(m.Name)
		isTemplate := strings.Contains(value, "{{")
		isQueried := value == "" && !hasKnownValues && mention.MatchString(r.Query().String())
		if isTemplate || isQueried || (value != "" && m.names(value)) {
			return true
		}
	}
	return false
}

// namesOfViewers returns the names that the warnings in the list of silences may have.
func (s *Store) namesOfViewers(ctx context.Context) knownNames {
	return namesOf(s.o.Known(feature.WithCall(ctx, &feature.Call{Caller: access.Principal{Role: access.Viewer}})))
}

// checkSaved brings the warnings of one silence up to date.
func (s *Store) checkSaved(ctx context.Context, id string) {
	s.checking.Lock()
	defer s.checking.Unlock()
	one, isStored := s.stored(id)
	if !isStored {
		return
	}
	found := maps.Clone(*s.checked.Load())
	found[id] = s.warnings(&one, s.namesOfViewers(ctx))
	s.checked.Store(&found)
}

// checkStored does so for all that are left.
func (s *Store) checkStored(ctx context.Context) {
	s.checking.Lock()
	defer s.checking.Unlock()
	known := s.namesOfViewers(ctx)
	found := map[string][]string{}
	for one := range s.Set().all {
		if _, isLeft := one.window(time.Now()); isLeft {
			found[one.ID] = s.warnings(&one, known)
		}
	}
	s.checked.Store(&found)
}

// attention returns a line for each silence with a warning. Such lines fire no alert.
func (s *Store) attention([]api.Node) (lines []api.Trouble) {
	for _, one := range s.List() {
		if len(one.Warnings) > 0 {
			lines = append(lines, api.Trouble{
				Key: "silence/" + one.ID, Severity: api.Info, Link: "/alerts", Subject: "Silence " + one.ID,
				Text: "does not work as written. " + strings.TrimSuffix(one.Warnings[0], "."),
			})
		}
		if one.Repeat != nil && alerting.ExpiresSoon(one.StartsAt, one.EndsAt, time.Now()) {
			lines = append(lines, api.Trouble{
				Key: alerting.ExpiryPrefix + "silence-" + one.ID, Severity: api.Warning, Link: "/alerts", Subject: "Silence " + one.ID,
				Text: fmt.Sprintf("of %s stops repeating on %s. Edit it to go on, or end it", one.Selector(), one.EndsAt.UTC().Format("Jan 2")),
			})
		}
	}
	return lines
}
