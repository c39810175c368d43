package episodes

import (
	"testing"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/evidence"
	"github.com/binnacle-project/binnacle/manager/internal/oncall/incident/harm"
)

func TestIncompleteResponsesAreSelectedByTheirCall(t *testing.T) {
	harmOf := func(call tally.Key) evidence.Harm {
		var f harm.Finding
		f.Symptom = harm.SymptomOf(tally.Key{Reason: reason.Incomplete, Status: 200}, call)
		f.Endpoints = []harm.Hit{{}}
		h, _ := harmAt(&f, 0)
		return h
	}
	if h := harmOf(tally.Key{Reason: reason.ConnectionRefused}); !h.NoCallStatus {
		t.Errorf("got %+v; want calls without a status", h)
	}
	if h := harmOf(tally.Key{Reason: reason.BackendStatus, Status: 503}); h.CallStatus != 503 || h.NoCallStatus {
		t.Errorf("got %+v; want calls with status 503", h)
	}
}
