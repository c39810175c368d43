package httpkit

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

func TestAChangeOfUnknownFateAdvisesNoRepeat(t *testing.T) {
	for _, cause := range []error{state.ErrNotLeader, state.ErrNoQuorum, state.ErrUnavailable, context.DeadlineExceeded} {
		err := fmt.Errorf("write the silence: %w", cause)
		for isChange, p := range map[bool]*api.Problem{false: ProblemOf(err), true: ProblemOf(OfChange(err))} {
			w := httptest.NewRecorder()
			WriteProblem(w, p)
			advisesRepeat := w.Header().Get("Retry-After") != "" || strings.Contains(p.Detail, "try again")
			if w.Code != http.StatusServiceUnavailable || advisesRepeat == isChange || (p.Type == api.ProblemMayBeStored) != isChange {
				t.Errorf("%v, of a change: %v: got %+v with %v", cause, isChange, p, w.Header())
			}
		}
	}
	if p := ProblemOf(OfChange(state.ErrConflict)); p.Status != http.StatusConflict {
		t.Errorf("a conflict: got %+v; want 409", p)
	}
}
