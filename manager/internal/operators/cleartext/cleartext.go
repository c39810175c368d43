// Package cleartext keeps the tokens of senders from crossing the internet unnoticed. It refuses OTLP that comes
// with a token, without TLS, from a public address.
//
// Versions before 0.10 took such exports, and an upgrade must not blind the manager. So the first start lists the
// services that may already report in that way. They are accepted, with a warning, until an admin ends that.
package cleartext

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/binnacle-project/binnacle/internal/auth/private"
	"github.com/binnacle-project/binnacle/internal/storage/mirror"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/sleep"
	"github.com/binnacle-project/binnacle/otlp"
)

const (
	// The control state has one exemption under prefix. It is a single value, so that it is stored whole or not at all.
	prefix, key = "clear-text/", "exemption"

	// An export is stored within storeEvery, and again after seenPrecision. Its warning lasts for warnFor.
	storeEvery, seenPrecision, warnFor = 5 * time.Second, 5 * time.Minute, 15 * time.Minute
	// readInterfacesEvery is how soon a new network of this machine counts.
	readInterfacesEvery = time.Minute
	// maxServices bounds the exemption, and maxNameBytes each of its names.
	maxServices, maxNameBytes = 1000, 256
)

// Remedy says how a sender at a public address can report.
const Remedy = "start the manager with --tls=auto, --otlp-grpc-tls and --otlp-http-tls, and give the sender its tls/ca.pem in OTEL_EXPORTER_OTLP_CERTIFICATE; " +
	"or send over a private network; if this network is yours, add it with --otlp-clear-text-from"

// An exemption has the services that may go on reporting in clear text.
type exemption struct {
	Services map[string]export `json:"services,omitempty"`
}

// An export is the last one in clear text, or zero.
type export struct {
	From netip.Addr `json:"from,omitzero"`
	At   time.Time  `json:"at,omitzero"`
}

// Options configure a Guard. All but Networks and Interfaces are required.
type Options struct {
	State *state.Store
	// Networks are those of --otlp-clear-text-from.
	Networks []netip.Prefix
	// Known returns the services that have reported, with their addresses as far as those are known.
	Known func() map[string][]netip.Addr
	// Interfaces stands in for net.InterfaceAddrs.
	Interfaces func() ([]net.Addr, error)
	Log        *slog.Logger
}

// A Guard decides who may send a token in clear text. It is safe for concurrent use.
type Guard struct {
	o      Options
	stored *mirror.Map[exemption]

	// first stands in for the exemption until that is stored.
	first exemption

	mu          sync.Mutex        // guards what follows
	seen        map[string]export // by service
	own         []netip.Prefix
	ownReadTime time.Time
}

// Open reads the exemption, or makes it from the services that are known.
func Open(ctx context.Context, o Options) (*Guard, error) {
	if o.Interfaces == nil {
		o.Interfaces = net.InterfaceAddrs
	}
	stored, err := mirror.Open[exemption](ctx, o.State, prefix, o.Log)
	if err != nil {
		return nil, fmt.Errorf("read who may report in clear text: %w", err)
	}
	g := &Guard{o: o, stored: stored, seen: map[string]export{}, first: exemption{Services: map[string]export{}}}
	if _, isStored := stored.All()[key]; isStored {
		return g, nil
	}
	for service, addresses := range o.Known() {
		mayBePublic := len(addresses) == 0 || slices.ContainsFunc(addresses, g.IsPublic)
		if mayBePublic && len(service) <= maxNameBytes && len(g.first.Services) < maxServices {
			g.first.Services[service] = export{}
		}
	}
	return g, nil
}

// IsPublic reports whether the way from an address may cross the internet.
func (g *Guard) IsPublic(a netip.Addr) bool {
	if !a.IsValid() || private.Contains(a) || private.In(g.o.Networks, a) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.ownReadTime) >= readInterfacesEvery {
		g.ownReadTime = time.Now()
		g.own = g.ownNetworks()
	}
	return !private.In(g.own, a)
}

func (g *Guard) ownNetworks() (own []netip.Prefix) {
	addresses, err := g.o.Interfaces()
	if err != nil {
		g.o.Log.Warn("could not read the networks of this machine; senders there need TLS or --otlp-clear-text-from", "err", err)
	}
	for _, a := range addresses {
		if network, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, network)
		}
	}
	return own
}

// exemption returns the present one. It is shared, and must not be changed.
func (g *Guard) exemption() exemption {
	if stored, isStored := g.stored.All()[key]; isStored {
		return stored
	}
	return g.first
}

// Admit implements otlp.Options.AdmitExposed. One exempt service is enough, because a Collector sends many at once.
func (g *Guard) Admit(peer netip.Addr, services []string) error {
	exempt := g.exemption().Services
	g.mu.Lock()
	defer g.mu.Unlock()
	isAdmitted := false
	for _, service := range services {
		if _, isExempt := exempt[service]; isExempt {
			g.seen[strings.Clone(service)] = export{peer.Unmap(), time.Now().UTC()}
			isAdmitted = true
		}
	}
	if isAdmitted {
		return nil
	}
	return fmt.Errorf("%w: its token has come in clear text from the public address %s, so replace the token, and %s", otlp.ErrForbidden, peer.Unmap(), Remedy)
}

// Run stores the exemption and its last exports until ctx ends. Each manager of a group stores those that it has got.
func (g *Guard) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { g.stored.Run(ctx) })
	for {
		if err := g.store(ctx); err != nil && ctx.Err() == nil {
			g.o.Log.Debug("could not store who reports in clear text; will retry", "err", err)
		}
		if sleep.ToTick(ctx, storeEvery) != nil {
			return nil
		}
	}
}

// store adds what this manager has seen to the stored exemption. It never brings back one that an admin has ended.
func (g *Guard) store(ctx context.Context) error {
	if stored, isStored := g.stored.All()[key]; isStored && !g.addSeen(stored, func(string, export) {}) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeEvery)
	defer cancel()
	store := g.o.State.Unfenced()
	stored, version, err := state.GetJSON[exemption](ctx, store, prefix+key)
	if errors.Is(err, state.ErrNotFound) {
		return state.CreateJSON(ctx, store, prefix+key, g.first)
	}
	if err != nil || !g.addSeen(stored, func(service string, e export) { stored.Services[service] = e }) {
		return err
	}
	_, err = state.UpdateJSON(ctx, store, prefix+key, stored, version)
	return err
}

// addSeen calls add with the exports that an exemption lacks, and reports whether there are any.
func (g *Guard) addSeen(e exemption, add func(service string, last export)) (lacksSome bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for service, last := range g.seen {
		if stored, isExempt := e.Services[service]; isExempt && last.At.Sub(stored.At) >= seenPrecision {
			add(service, last)
			lacksSome = true
		}
	}
	return lacksSome
}

// End ends the exemption for all services.
func (g *Guard) End(ctx context.Context) error {
	return g.stored.Write(ctx, map[string]*exemption{key: {}})
}
