package agent

import (
	"bytes"
	"errors"
	"fmt"
	"iter"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/licensing"
)

// This file has the one rule for what a node may run without an order: at its start, after a crash, and while it
// is unavailable. It falls back from its revision to nothing that lets in other callers.

// A choice is what a node can choose from.
type choice struct {
	// held is the revision whose protections must be kept. It is zero if there is none.
	held api.RevisionRef
	// candidates are in the order of preference. A zero ref is the node's own file.
	candidates []api.RevisionRef
}

// currentChoice returns the choice of a node that has just started or lost its worker.
func (s *supervisor) currentChoice() choice {
	return s.choiceOf(&s.ledger, s.ledger.held())
}

// choiceOf returns the choice from a ledger. A node whose lease has ended has left its cluster, and takes no
// order that could repair it, so it runs whatever it can.
func (s *supervisor) choiceOf(l *ledger, held api.RevisionRef) choice {
	if s.a.lease.standing().State == licensing.LeaseFallen {
		return choice{candidates: l.bootOrder()}
	}
	return choice{held, l.fallbackOrder(held)}
}

// permitted yields the candidates that the node may run. It compares one only when it is reached, so the usual
// start compares nothing.
func (s *supervisor) permitted(from choice) iter.Seq[config] {
	return func(yield func(config) bool) {
		for _, ref := range from.candidates {
			c, err := s.load(ref)
			if err != nil {
				s.noteFailure(ref, err)
				continue
			}
			if err := s.checkFallback(from.held, c); err != nil {
				s.withhold(c, err)
				continue
			}
			if !yield(c) {
				return
			}
		}
	}
}

// checkFallback returns why c must not serve in place of the revision held, or nil.
func (s *supervisor) checkFallback(held api.RevisionRef, c config) error {
	if held.Number == 0 || c.ref == held {
		return nil
	}
	if c.ref.Number == 0 && !hasRoutes(c.raw) {
		return errors.New("it has no routes")
	}
	from, err := s.load(held)
	if err == nil && bytes.Equal(from.raw, c.raw) {
		return nil
	}
	old, now := s.inEffect(from.raw), s.inEffect(c.raw)
	if err != nil || old == nil || now == nil {
		return fmt.Errorf("it cannot be compared with revision %d", held.Number)
	}
	if difference := changes.OtherCallers(old, now); difference != "" {
		return errors.New("it " + difference)
	}
	return nil
}

// inEffect returns a configuration as the node's gateway runs it, or nil if it is not in KrakenD's format.
func (s *supervisor) inEffect(raw []byte) *effective.File {
	name, gateway := "", effective.Binnacle
	if s.a.opts.Program != nil { // Its edition is unknown, so every block counts.
		name, gateway = s.a.opts.ConfigFile, effective.Enterprise
	}
	source, err := krakendfile.NewSource(name, raw)
	if err != nil {
		return nil
	}
	file := krakendfile.Read(source, krakendfile.ToCheck)
	if len(file.Faults) > 0 {
		return nil
	}
	return effective.Read(file, gateway)
}

// withhold records why c is no fallback.
func (s *supervisor) withhold(c config, why error) {
	s.withheld = fmt.Sprintf("%s is no fallback, because %v", nameOf(c.ref), why)
	if !s.awaitsRevision() { // Otherwise this is a retry.
		s.log.Warn("not falling back to a configuration that may let in other callers", "revision", c.ref.Number, "why", why)
	}
}

func nameOf(ref api.RevisionRef) string {
	if ref.Number == 0 {
		return "its own file"
	}
	return "revision " + ref.Number.String()
}
