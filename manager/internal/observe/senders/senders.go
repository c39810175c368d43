// Package senders lists who sends telemetry and who is refused, and keeps the declarations that
// make a service a gateway. Package dialect decides the roles. The lists are bounded and in
// memory. It also follows which gateways are expected to report, and leaves their silence to package incident.
package senders

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/telemetry/activity"
	"github.com/binnacle-project/binnacle/manager/internal/observe/holders"
)

const (
	// maxSenders bounds the nodes on the list, and again the other senders.
	maxSenders  = 1000
	maxRefusals = 100
	// listedFor and refusedFor are how long a sender and a refusal stay on the list.
	listedFor, refusedFor = 24 * time.Hour, time.Hour
	// maxName and maxMessage bound the texts that senders choose, in bytes.
	maxName, maxMessage = 256, 500
)

// Options configure a Service. All are required.
type Options struct {
	State *state.Store
	// Nodes returns the enrolled nodes.
	Nodes    func() []api.Node
	Receiver func() api.OTLPReceiver
	// Interval is that of the store of traffic. It is called with the Service locked.
	Interval func(binnacle.NodeID) time.Duration
	// Addresses has the address of each export before the Service gets that export.
	Addresses *addresses.Book
	Grouping  Grouping
	Log       *slog.Logger
}

// A Service keeps the lists and the declarations. It is safe for concurrent use.
type Service struct {
	o              Options
	opened         time.Time
	declaring      sync.Mutex                 // orders changes of declarations
	declarations   *mirror.Map[declaration]   // by service
	retiring       sync.Mutex                 // orders changes of expected
	expected       *mirror.Map[source]        // by source.key
	storedServices *mirror.Map[storedService] // by gatewayService.key
	holders        *holders.Book

	mu            sync.Mutex // guards the rest
	nodes, others map[senderID]*sender
	refusals      map[refusalID]*refusal
	sources       map[string]*source                // by their keys
	services      map[gatewayService]*storedService // that have exported since the start
	environments  map[string]*environments          // by declared service
	groups        derivedGroups
	renames       []Rename  // the oldest first
	overflowed    time.Time // when an entry last found no room
}

type senderID struct {
	instance binnacle.NodeID
	service  string // empty for a node
}

// addressKey returns the key of a stored sender.
func (id senderID) addressKey(managed bool) addresses.Key {
	if managed {
		return addresses.OfNode(id.instance)
	}
	return addresses.OfService(id.instance, id.service)
}

type sender struct {
	origin     binnacle.Origin // without its Peer
	addressKey addresses.Key
	dialect    *dialect.Dialect
	signals    map[string]time.Time
	// first is zero for a sender from before the start. It begins anew when the name of a replaced gateway returns.
	first, last time.Time
	// release is the version of its metrics.
	release string
	// environment is that of its metrics, and version that of its spans.
	environment, version string
	// nodeEnvironment takes the place of environment for a node. It does not decide the group.
	nodeEnvironment string
	// traced has the environments that its spans have named. Processes at one address can share a sender's spans.
	traced map[string]tracedTimes
	// hasOverflow and lacksBackends describe its last histograms of requests and of calls; see stock.go.
	hasOverflow, lacksBackends bool
	// layers has the metrics of KrakenD that it has sent.
	layers layers
	// durations is true once it has sent a histogram of requests.
	durations bool
	// isScraped is true once it has sent a product's metrics without that product's scope.
	isScraped bool
	// hasUnknownOutcomes is true once it has reported requests without their outcome.
	hasUnknownOutcomes bool
	// isResumed says that it has not exported metrics since the start. formerGroup is then its group.
	isResumed   bool
	formerGroup binnacle.Group
	// sourceKey is the key of the source for which a gateway last reported.
	sourceKey string
}

// isNative reports whether a sender is an unmanaged gateway without a declaration.
func (one *sender) isNative(id senderID) bool {
	role, _ := dialect.Declared(nil).RoleOf(one.origin, id.service, one.dialect)
	return role == dialect.Gateway
}

// Open reads the declarations and the expected gateways. Run follows them.
func Open(ctx context.Context, o Options) (s *Service, err error) {
	s = &Service{o: o, nodes: map[senderID]*sender{}, others: map[senderID]*sender{}, refusals: map[refusalID]*refusal{}}
	s.opened = time.Now().UTC()
	s.sources = map[string]*source{}
	s.services = map[gatewayService]*storedService{}
	s.environments = map[string]*environments{}
	if s.declarations, err = mirror.Open[declaration](ctx, o.State, "declared-gateways/", o.Log); err != nil {
		return nil, fmt.Errorf("read the declared gateways: %w", err)
	}
	if s.expected, err = mirror.Open[source](ctx, o.State, expectedPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the expected gateways: %w", err)
	}
	if s.storedServices, err = mirror.Open[storedService](ctx, o.State, servicesPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the service names of gateways: %w", err)
	}
	if s.groups.stored, err = mirror.Open[storedDeployment](ctx, o.State, groupsPrefix, o.Log); err != nil {
		return nil, fmt.Errorf("read the groups of undeclared gateways: %w", err)
	}
	if s.holders, err = holders.Open(ctx, o.State, holdersPrefix, o.Log); err != nil {
		return nil, err
	}
	s.restoreSources()
	s.restoreGroups()
	return s, nil
}

// Run follows the control state until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	wg.Go(func() { s.declarations.Run(ctx) })
	wg.Go(func() { s.expected.Run(ctx) })
	wg.Go(func() { s.storedServices.Run(ctx) })
	wg.Go(func() { s.groups.stored.Run(ctx) })
	wg.Go(func() { s.holders.Run(ctx) })
	s.storeSources(ctx)
	wg.Wait()
	return nil
}

// List returns the senders, those with advice first and nodes last.
func (s *Service) List() api.SenderList {
	list := api.SenderList{Items: s.withoutReplaced(s.Others()), Refused: s.Refusals(), Declarations: s.Declarations(), Receiver: s.o.Receiver()}
	nodes := s.o.Nodes()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range nodes {
		id := senderID{instance: n.ID}
		if one := s.nodes[id]; one != nil && len(one.signals) > 0 {
			item := s.describeLocked(id, one)
			item.Name = cmp.Or(n.Name, item.Name)
			list.Items = append(list.Items, item)
		}
	}
	list.Truncated = time.Since(s.overflowed) < refusedFor
	return list
}

// Others returns the senders that are not nodes.
func (s *Service) Others() []api.Sender {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, senders := range []map[senderID]*sender{s.nodes, s.others} {
		maps.DeleteFunc(senders, func(_ senderID, one *sender) bool { return time.Since(one.last) > listedFor })
	}
	list := make([]api.Sender, 0, len(s.others))
	for id, one := range s.others {
		list = append(list, s.describeLocked(id, one))
	}
	slices.SortFunc(list, func(a, b api.Sender) int {
		return cmp.Or(cmp.Compare(b.Advice, a.Advice), cmp.Compare(a.Role, b.Role), cmp.Compare(a.Service, b.Service), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// Counts sums up the list.
func (s *Service) Counts() *api.SenderCounts {
	refused := map[string]bool{}
	for _, r := range s.Refusals() {
		refused[r.Address] = true
	}
	counts := &api.SenderCounts{Refused: len(refused)}
	for _, one := range s.withoutReplaced(s.Others()) {
		if one.Counted {
			counts.Counted++
		} else {
			counts.Uncounted++
		}
		if one.Role == string(dialect.Service) && one.Advice == "" {
			counts.Services++
		}
	}
	return counts
}

func (s *Service) roleLocked(id senderID, one *sender) (dialect.Role, binnacle.Group) {
	role, group := dialect.Declared(s.groupLocked).RoleOf(one.origin, id.service, one.dialect)
	switch {
	case role != dialect.Gateway:
	case group != "" && one.isResumed:
		group = s.resumedGroupLocked(id.service, one.formerGroup)
	case group != "":
		group = s.declaredGroupLocked(deployment{id.service, one.environment})
	case one.isResumed:
		group = one.formerGroup
	default:
		group = s.derivedGroupLocked(deployment{id.service, one.environment})
	}
	return role, group
}

func (s *Service) describeLocked(id senderID, one *sender) api.Sender {
	role, group := s.roleLocked(id, one)
	item := api.Sender{
		Environment: one.environment,
		ID:          id.instance, Name: string(id.instance), Service: id.service, Product: one.dialect.Product, Role: string(role), Group: group,
		Signals: maps.Clone(one.signals), LastSeen: one.last, Address: s.o.Addresses.Last(one.addressKey), Counted: one.isCounted(role), Advice: one.advice(role),
	}
	item.InTotal = item.Counted && !dialect.IsProxy(group)
	if role == dialect.Gateway {
		item.QualifiedService = s.qualifiedName(deployment{id.service, one.environment})
	}
	s.describeServiceLocked(&item, one)
	return item
}

// Complete brings the senders that live activity knows up to date, and orders them by id. Activity
// learns of a gateway only with its first request, and of a declaration only with the next export.
// s may be nil.
func (s *Service) Complete(known []activity.Sender) []activity.Sender {
	if s == nil {
		return known
	}
	all := map[binnacle.NodeID]activity.Sender{}
	for _, one := range known {
		all[one.ID] = one
	}
	for _, item := range s.Others() {
		if one, ok := all[item.ID]; ok && one.Service == item.Service || !ok && item.Counted {
			all[item.ID] = activity.Sender{
				ID: item.ID, Service: item.Service, Version: one.Version, Peer: item.Address, Gateway: item.Counted, Group: item.Group, LastSeen: item.Signals[metrics],
			}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b activity.Sender) int { return cmp.Compare(a.ID, b.ID) })
}

// Forget takes a sender off the list until its next export. s may be nil.
func (s *Service) Forget(instance binnacle.NodeID) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.others, func(id senderID, _ *sender) bool { return id.instance == instance })
}

// clip returns a copy of the beginning of a sender's text.
func clip(text string, most int) string {
	return strings.ToValidUTF8(strings.Clone(text[:min(len(text), most)]), "\uFFFD")
}

// dropOldest deletes the entry with the earliest time.
func dropOldest[K comparable, V any](m map[K]V, timeOf func(V) time.Time) {
	var oldest K
	var earliest time.Time
	for k, v := range m {
		if t := timeOf(v); earliest.IsZero() || t.Before(earliest) {
			oldest, earliest = k, t
		}
	}
	delete(m, oldest)
}
