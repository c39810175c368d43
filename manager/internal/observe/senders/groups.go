package senders

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
)

// Each service and environment of undeclared gateways is a group, so that one cannot hide the outage of another.
// The name of a group follows from those two, and so is the same on all managers. Only the first of a cluster
// keeps the empty group, which the control state records.

const (
	groupsPrefix = "derived-groups/"
	// unnamedKey has the deployment with the empty group. All other keys have a slash.
	unnamedKey = "unnamed"
	// maxDerivedGroups bounds the deployments. Further ones share overflowGroup.
	maxDerivedGroups = 100
	overflowGroup    = "other-gateways"
	// makesRoomAfter is how long a deployment must be silent for a new one to get its place.
	makesRoomAfter = 24 * time.Hour
	// proposalLasts is how long a manager acts on its own choice of the empty group, if the leader stores another.
	proposalLasts = time.Minute
)

// Grouping is how an operator wants undeclared gateways to be grouped.
type Grouping struct {
	// Single puts all into the empty group.
	Single bool
	// Split parts those that share the empty group because of an upgrade.
	Split bool
	// Ephemeral has patterns of the environments that may vanish, as for path.Match.
	Ephemeral []string
}

func (g Grouping) isEphemeral(environment string) bool {
	return environment != "" && slices.ContainsFunc(g.Ephemeral, func(pattern string) bool {
		matches, _ := path.Match(pattern, environment) // The manager has checked the patterns.
		return matches
	})
}

// A deployment is one service in one environment. Service is qualified unless it holds its name; see namesakes.go.
type deployment struct {
	Service     string `json:"service,omitempty"`
	Environment string `json:"environment,omitempty"`
}

// nobody has the empty group once the deployments that shared it have parted. What was usual for all of
// them would raise alerts for one. No sender can have this service.
var nobody = deployment{Service: binnacle.ServiceManager}

func (d deployment) key() string {
	return url.PathEscape(d.Service) + "/" + url.PathEscape(d.Environment)
}

// groupName returns a valid name such as shop-production. A checksum stands for what that cannot hold.
func (d deployment) groupName() string {
	const maxBytes = 43 // This leaves room for the checksum and for one suffix.

	text := strings.ToLower(d.Service + " " + d.Environment)
	name := strings.Trim(notInGroup.ReplaceAllString(text, "-"), "._-")
	isASCII := !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII })
	if isASCII && name != "" && len(name) <= maxBytes {
		return name
	}
	return fmt.Sprintf("%s-%08x", cmp.Or(clip(name, maxBytes), "service"), crc32.ChecksumIEEE([]byte(d.key())))
}

type storedDeployment struct {
	deployment
	Seen time.Time `json:"seen,omitzero"`
	// Succession says what has become of its gateways; see succession.go.
	Succession succession `json:"succession,omitzero"`
	// Only the record of the empty group has the following fields; see sharedgroup.go.

	// Upgraded is when a manager first found the gateways of an older version in that group.
	Upgraded time.Time `json:"upgraded,omitzero"`
	// Single says that all undeclared gateways go on sharing it.
	Single bool `json:"single,omitempty"`
}

type seenDeployment struct {
	name       string
	last       time.Time
	succession succession
}

// makesRoom reports whether a new deployment may take the place of d.
func (d *seenDeployment) makesRoom() bool {
	if d.succession.RenamedTo != nil {
		return time.Since(d.last) > keepSuccessions
	}
	return time.Since(d.last) > makesRoomAfter
}

// derivedGroups is guarded by Service.mu.
type derivedGroups struct {
	stored *mirror.Map[storedDeployment]
	seen   map[deployment]*seenDeployment
	// proposal is this manager's choice for the empty group. It outweighs the stored one until proposedUntil.
	proposal      *storedDeployment
	proposedUntil time.Time
	// ungrouped has the services of the gateways that shared the empty group, and have not exported since the start.
	ungrouped map[binnacle.NodeID]string
	// upgraded is as in storedDeployment. It is zero if no older version had them there.
	upgraded time.Time
	// ofNodes has the groups that nodes have had since the start.
	ofNodes map[binnacle.Group]bool
}

// unnamed returns the record of the empty group, or nil if nobody has had that group.
func (g *derivedGroups) unnamed() *storedDeployment {
	stored, isStored := g.stored.All()[unnamedKey]
	if isStored && time.Now().After(g.proposedUntil) {
		return new(stored) // With &stored, each export would allocate.
	}
	return g.proposal
}

func (g *derivedGroups) propose(d storedDeployment) {
	g.proposal = &d
	g.proposedUntil = time.Now().Add(proposalLasts)
}

// restoreGroups reads the stored groups.
func (s *Service) restoreGroups() {
	g := &s.groups
	g.seen = map[deployment]*seenDeployment{}
	g.ofNodes = map[binnacle.Group]bool{binnacle.DefaultGroup: true}
	for key, d := range g.stored.All() {
		if key != unnamedKey {
			g.seen[d.deployment] = &seenDeployment{d.groupName(), d.Seen, d.Succession}
		}
	}
}

// noteDeploymentLocked notes an export of an undeclared gateway.
func (s *Service) noteDeploymentLocked(d deployment, id binnacle.NodeID) {
	g := &s.groups
	switch unnamed := g.unnamed(); {
	case s.o.Grouping.Single:
	case unnamed == nil:
		g.proposal = &storedDeployment{deployment: d, Upgraded: g.upgraded}
	case unnamed.deployment != d && unnamed.deployment != nobody && g.wasUngrouped(d, id):
		g.proposeForSeveral()
	}
	delete(g.ungrouped, id)

	if g.seen[d] == nil && len(g.seen) >= maxDerivedGroups {
		maps.DeleteFunc(g.seen, func(_ deployment, v *seenDeployment) bool { return v.makesRoom() })
	}
	if g.seen[d] == nil && len(g.seen) < maxDerivedGroups {
		g.seen[d] = &seenDeployment{name: d.groupName()}
	}
	if known := g.seen[d]; known != nil {
		known.last = time.Now().UTC()
		if known.succession.RenamedTo != nil { // It is back.
			known.succession = succession{Changed: known.last}
		}
	}
}

// derivedGroupLocked returns the group of undeclared gateways. It is never one of nodes, or a declared one.
func (s *Service) derivedGroupLocked(d deployment) binnacle.Group {
	g := &s.groups
	if unnamed := g.unnamed(); unnamed == nil || s.isSingle(unnamed) || unnamed.deployment == d {
		return ""
	}
	var group binnacle.Group
	switch known := g.seen[d]; {
	case known != nil:
		group = binnacle.Group(known.name)
	case len(g.seen) >= maxDerivedGroups:
		group = overflowGroup
	default:
		group = binnacle.Group(d.groupName())
	}
	for g.ofNodes[group] || s.isDeclaredGroup(group) {
		group += "-unmanaged"
	}
	return group
}

func (s *Service) isDeclaredGroup(group binnacle.Group) bool {
	for _, d := range s.declarations.All() {
		if d.Group == group {
			return true
		}
	}
	return false
}

// changedGroups returns the changes that the control state lacks.
func (s *Service) changedGroups() map[string]*storedDeployment {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := &s.groups
	stored := g.stored.All()
	changes := map[string]*storedDeployment{}
	if unnamed := g.unnamed(); unnamed != nil {
		want := *unnamed
		want.Single = want.Single && !s.o.Grouping.Split
		if old, isStored := stored[unnamedKey]; !isStored || old.deployment != want.deployment || old.Single != want.Single {
			changes[unnamedKey] = &want
		}
	}
	for d, known := range g.seen {
		old := stored[d.key()]
		if known.last.Sub(old.Seen) > seenPrecision || known.succession.Changed.After(old.Succession.Changed) {
			changes[d.key()] = &storedDeployment{deployment: d, Seen: known.last, Succession: g.successionOf(d)}
		}
	}
	for key, d := range stored {
		if key != unnamedKey && g.seen[d.deployment] == nil && time.Since(d.Seen) > makesRoomAfter {
			changes[key] = nil
		}
	}
	return changes
}

// Groups returns the declarations, and then the derived groups in the same form. Their services are as spans state
// them. s may be nil.
func (s *Service) Groups() []api.Declaration {
	if s == nil {
		return nil
	}
	list := s.Declarations()
	s.mu.Lock()
	defer s.mu.Unlock()
	for service := range s.declarations.All() {
		list = append(list, s.environmentGroupsLocked(service)...)
	}
	for d := range s.groups.seen {
		if group := s.derivedGroupLocked(d); group != "" && s.groupLocked(d.Service) == "" {
			list = append(list, api.Declaration{Service: d.Service, Environment: d.Environment, Group: group, Position: api.PositionDerived})
		}
	}
	return s.withNamesakesLocked(append(list, s.tracedGroupsLocked()...))
}
