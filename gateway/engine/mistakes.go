package engine

import (
	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/schema/mistakes"
)

// mistakesIn returns those of a file that has not been built yet, because a build changes it.
func mistakesIn(f *krakendfile.File) []mistakes.Mistake {
	return mistakes.Find(mistakes.Subject{File: effective.Read(f, effective.Binnacle), Compile: condition.Check})
}

// warnOf adds mistakes to the report of a build. It refuses none, and does not repeat what the build has refused.
func warnOf(f *krakendfile.File, found []mistakes.Mistake) {
	isSaid := map[string]bool{}
	for _, m := range found {
		add := f.Warn
		if m.Grade == mistakes.Advice {
			add = f.Advise
		}
		// Advice on a whole endpoint would be repeated for many.
		isRepeated := m.Grade == mistakes.Advice && m.Endpoint != nil && m.Pointer == m.Endpoint.Pointer && isSaid[m.Sentence]
		isSaid[m.Sentence] = true
		switch {
		case isRepeated:
		case m.Grade == mistakes.Broken && len(f.Faults) > 0:
		case m.Placeholder != "":
			add(m.Pointer, "%s: found {%s}", krakendfile.Known(m.Sentence), m.Placeholder)
		default:
			add(m.Pointer, "%s", krakendfile.Known(m.Sentence))
		}
	}
}
