// Package identity says which service has sent some telemetry. A name is unique only within its namespace and its
// environment, and an instance ID only within its service.
//
// People know a service by its name alone. The manager's package holders decides who keeps a name that several have.
//
// Source: OpenTelemetry semantic conventions, "Service" and "Deployment".
package identity

import (
	"cmp"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
)

// The attributes of a resource. Those of its environment are dialect.EnvironmentAttributes.
const (
	AttrNamespace = "service.namespace"
	AttrName      = "service.name"
	AttrInstance  = "service.instance.id"
)

// NoNamespace stands for the empty namespace in a qualified name.
const NoNamespace = "-"

// defaultName begins the name that an SDK gives to any service without one.
const defaultName = "unknown_service"

// A Service is one service in one environment.
type Service struct {
	Namespace   string `json:"namespace,omitempty"`
	Name        string `json:"name"`
	Environment string `json:"environment,omitempty"`
}

// An Instance is one copy of a service.
type Instance struct {
	Service
	ID string `json:"id"`
}

// Of returns the service of stored spans. Package meaning reads that of an export.
func Of(resource pcommon.Map) Service {
	return Service{
		Namespace:   conventions.Attribute{AttrNamespace}.Text(resource),
		Name:        conventions.Attribute{AttrName}.Text(resource),
		Environment: conventions.Attribute(dialect.EnvironmentAttributes).Text(resource),
	}
}

// IsNamed reports whether its sender has chosen a name. All programs of one language share the default.
func (s Service) IsNamed() bool { return s.Name != "" && !strings.HasPrefix(s.Name, defaultName) }

// Qualified returns a name such as "payroll/api", as the label job has it, or "-/api".
func (s Service) Qualified() string { return cmp.Or(s.Namespace, NoNamespace) + "/" + s.Name }

// ParseQualified is the inverse of Qualified. It reports false for a text without a namespace.
func ParseQualified(text string) (s Service, ok bool) {
	s.Namespace, s.Name, ok = strings.Cut(text, "/")
	if s.Namespace == NoNamespace {
		s.Namespace = ""
	}
	return s, ok
}

// Beside returns the name of s with what tells it from a namesake, as in "payroll/api" or "api@staging".
func (s Service) Beside(namesake Service) string {
	name := s.Name
	if s.Namespace != namesake.Namespace {
		name = s.Qualified()
	}
	if s.Environment != namesake.Environment {
		name += "@" + s.Environment
	}
	return name
}

// PlainName is the inverse of Beside, for a name that has neither a slash nor an at sign itself.
func PlainName(text string) string {
	name, _, _ := strings.Cut(text[strings.IndexByte(text, '/')+1:], "@")
	return name
}

// GainsNamespace reports whether s is an earlier service with a namespace added.
func (s Service) GainsNamespace(earlier Service) bool {
	return s.Namespace != "" && earlier == Service{Name: s.Name, Environment: s.Environment}
}
