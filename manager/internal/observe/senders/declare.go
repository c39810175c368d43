package senders

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/internal/etag"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

const maxDeclarations = 100

// The positions of api.DeclarationRequest.
const (
	auto   = "auto"
	front  = "front"
	beside = "beside"
)

// declaration is the stored form. Its group has no prefix.
type declaration struct {
	Group    binnacle.Group `json:"group"`
	Position string         `json:"position"`
	Since    time.Time      `json:"since"`
	// Holder and Environments are empty until the service has exported metrics; see environments.go.
	Holder       *holder              `json:"holder,omitempty"`
	Environments map[string]time.Time `json:"environments,omitempty"`
}

// Group returns the declared group of a service, or "".
func (s *Service) Group(service string) binnacle.Group {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.groupLocked(service)
}

func (s *Service) groupLocked(service string) binnacle.Group {
	d, isDeclared := s.declarations.All()[service]
	switch {
	case !isDeclared && len(s.declarations.All()) > 0:
		return s.namesakeGroupLocked(deployment{Service: service})
	case s.isProxyLocked(d):
		return dialect.ProxyPrefix + d.Group
	}
	return d.Group
}

func (s *Service) isProxyLocked(d declaration) bool {
	return d.Position == front || d.Position == auto && s.hasOtherGatewaysLocked(d)
}

// hasOtherGatewaysLocked reports whether a gateway outside d's group adds to the total. Telemetry does
// not show whether the same requests pass both. Of two with the position auto, the earlier one adds.
func (s *Service) hasOtherGatewaysLocked(d declaration) bool {
	if len(s.nodes) > 0 {
		return true
	}
	for id, one := range s.others {
		if other, declared := s.declarations.All()[id.service]; declared {
			if other.Group != d.Group && one.durations && (other.Position == beside || other.Position == auto && other.Since.Before(d.Since)) {
				return true
			}
		} else if one.isNative(id) {
			return true
		}
	}
	return false
}

// Declarations returns all declarations, ordered by service. s may be nil.
func (s *Service) Declarations() []api.Declaration {
	if s == nil {
		return nil
	}
	list := []api.Declaration{}
	for _, service := range slices.Sorted(maps.Keys(s.declarations.All())) {
		list = append(list, s.declaration(service))
	}
	return list
}

func (s *Service) declaration(service string) api.Declaration {
	d, isDeclared := s.declarations.All()[service]
	shown := api.Declaration{Service: service, Group: s.Group(service), Position: d.Position, Since: d.Since}
	if isDeclared {
		shown.Version = etag.Of(d.Group, d.Position)
	}
	return shown
}

// groupsOf returns the groups of all environments of a declaration.
func (s *Service) groupsOf(d api.Declaration) []binnacle.Group {
	s.mu.Lock()
	defer s.mu.Unlock()
	groups := []binnacle.Group{d.Group}
	for _, other := range s.environmentGroupsLocked(d.Service) {
		groups = append(groups, other.Group)
	}
	return groups
}

var notInGroup = regexp.MustCompile(`[^a-z0-9._-]+`)

// Declare makes a service a gateway, or replaces its declaration. Errors about the request are of type *api.Problem.
func (s *Service) Declare(ctx context.Context, service string, r api.DeclarationRequest) (api.Declaration, error) {
	s.declaring.Lock()
	defer s.declaring.Unlock()
	derived := binnacle.Group(strings.Trim(clip(notInGroup.ReplaceAllString(strings.ToLower(service), "-"), 63), "._-"))
	d := declaration{Group: cmp.Or(r.Group, derived), Position: cmp.Or(r.Position, auto), Since: time.Now().UTC()}
	if old, ok := s.declarations.All()[service]; ok {
		d.Since = old.Since
		d.Holder = old.Holder
		d.Environments = old.Environments
	} else if len(s.declarations.All()) >= maxDeclarations {
		return api.Declaration{}, httpkit.Fail(http.StatusConflict, "%d services are declared, which is the limit: undeclare some first", maxDeclarations)
	}
	if err := s.check(service, d); err != nil {
		return api.Declaration{}, err
	}
	if d.Holder == nil { // All managers then count the next exports alike.
		s.mu.Lock()
		e := cmp.Or(s.environmentsLocked(service), s.findEnvironmentsLocked(service))
		d.Holder = e.holder
		d.Environments = maps.Clone(e.seen)
		s.mu.Unlock()
	}
	if err := s.declarations.Write(ctx, map[string]*declaration{service: &d}); err != nil {
		return api.Declaration{}, err
	}
	return s.declaration(service), nil
}

func (s *Service) check(service string, d declaration) error {
	switch {
	case service == "" || service != binnacle.Line(clip(service, maxName)):
		return httpkit.Fail(http.StatusBadRequest, "service %.40q: want a service.name of 1 to %d bytes, on one line", service, maxName)
	case service == binnacle.ServiceManager || service == binnacle.ServiceAgent:
		return httpkit.Fail(http.StatusBadRequest, "%s is a part of Binnacle, and serves no clients", service)
	case d.Position != auto && d.Position != front && d.Position != beside:
		return httpkit.Fail(http.StatusBadRequest, "position %.40q: want auto, front or beside", d.Position)
	case slices.ContainsFunc(s.o.Nodes(), func(n api.Node) bool { return n.Group == d.Group }):
		return httpkit.Fail(http.StatusConflict, "the group %s has nodes: choose another group for %s", d.Group, service)
	}
	if err := binnacle.CheckName("group", string(d.Group)); err != nil {
		return httpkit.Fail(http.StatusBadRequest, "%v", err)
	}
	for _, one := range s.Others() {
		if string(one.ID) == service && one.Service != service {
			return httpkit.Fail(http.StatusBadRequest, "%s is one sender: declare its service, %q", service, one.Service)
		}
	}
	return nil
}

// Undeclare removes a declaration. What was counted stays.
func (s *Service) Undeclare(ctx context.Context, service string) error {
	s.declaring.Lock()
	defer s.declaring.Unlock()
	if _, ok := s.declarations.All()[service]; !ok {
		return httpkit.Fail(http.StatusNotFound, "the service %.40q is not declared: run `binnacle senders` to list those that are", service)
	}
	return s.declarations.Write(ctx, map[string]*declaration{service: nil})
}
