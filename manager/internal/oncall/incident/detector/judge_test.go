package detector

import (
	"testing"

	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

// Ingest interns a symptom for each endpoint of an export that has slow or failed requests.
func TestKnownSymptomIsNotAllocated(t *testing.T) {
	j, s := newJudge(nil), harm.Symptom{Class: harm.Slow}
	if first, second := j.intern(s), j.intern(s); first != second || *first != s {
		t.Errorf("got %p and %p with %+v; want one pointer to %+v", first, second, *first, s)
	}
	if n := testing.AllocsPerRun(100, func() { j.intern(s) }); n > 0 {
		t.Errorf("got %v allocations; want none", n)
	}
}
