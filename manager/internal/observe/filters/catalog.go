package filters

import (
	"cmp"
	"context"
	"net/url"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/services"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile/endpoints"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/clients/credentiallists"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// A Catalog knows the values that filters can name: those of the stored traffic, and those that are
// configured. All fields but Metrics may be nil. It is safe for concurrent use.
type Catalog struct {
	Metrics tally.Metrics
	// Nodes returns the enrolled nodes and the other senders.
	Nodes        func() []api.Node
	Services     func() services.Directory
	Configs      Configs
	Consumers    *consumers.Store
	Keys         *credentiallists.Lists
	BackendNames *backendnames.Store

	mu     sync.Mutex // guards parsed
	parsed map[binnacle.Group]*config
}

// Configs has the groups and their revisions. See rollout.Service.
type Configs interface {
	Groups(context.Context) ([]api.Group, error)
	Revisions(context.Context, binnacle.Group) ([]api.Revision, error)
	Revision(context.Context, binnacle.Group, binnacle.Revision) (api.Revision, []byte, error)
}

// A config has the names in the revision that a group runs, or else in its current one. It never changes.
type config struct {
	group     binnacle.Group
	revision  binnacle.Revision
	endpoints []filter.Endpoint
	backends  []string
	keys      credentials.FileKeys
}

// configOf parses the revision of a group only once.
func (c *Catalog) configOf(ctx context.Context, g api.Group) (*config, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	parsed := &config{group: g.Name, revision: cmp.Or(g.Desired, g.Current)}
	if known := c.parsed[g.Name]; known != nil && known.revision == parsed.revision {
		return known, nil
	}
	if parsed.revision == 0 {
		return parsed, nil
	}
	_, text, err := c.Configs.Revision(ctx, g.Name, parsed.revision)
	if err != nil {
		return nil, err
	}
	parsed.keys = credentials.KeysIn(text)
	summaries, _ := endpoints.Summaries(text) // An opaque configuration has none.
	for _, e := range summaries {
		parsed.endpoints = append(parsed.endpoints, filter.Endpoint{Method: e.Method, Route: e.Path})
		for _, b := range e.Backends {
			for _, host := range b.Hosts {
				parsed.backends = append(parsed.backends, backendOf(host))
			}
		}
	}
	if c.parsed == nil {
		c.parsed = map[binnacle.Group]*config{}
	}
	c.parsed[g.Name] = parsed
	return parsed, nil
}

// backendOf returns the id under which the calls to a configured host are counted, or "".
func backendOf(host string) string {
	if !strings.Contains(host, "://") {
		host = "http://" + host
	}
	u, err := url.Parse(host)
	switch {
	case err != nil:
		return ""
	case u.Port() != "":
		return u.Host
	case u.Scheme == "https":
		return u.Host + ":443"
	}
	return u.Host + ":80"
}
