package senders

import "github.com/binnacle-project/binnacle"

// NameBackends sets the service that answers at each backend's address.
func (s *Service) NameBackends(names func(binnacle.BackendID) string) { s.backends.Store(&names) }

// ServiceAt returns the service that answers at a backend's address, or "". s may be nil.
func (s *Service) ServiceAt(id binnacle.BackendID) string {
	if s == nil || s.backends.Load() == nil {
		return ""
	}
	return (*s.backends.Load())(id)
}
