package rollout

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/rollout/blob"
)

// problem makes the error that a caller of the API sees.
func problem(status int, title, detail string, args ...any) *api.Problem {
	return &api.Problem{Title: title, Status: status, Detail: fmt.Sprintf(detail, args...)}
}

func notFound(detail string, args ...any) *api.Problem {
	return problem(http.StatusNotFound, "Not found", detail, args...)
}

func conflict(detail string, args ...any) *api.Problem {
	return problem(http.StatusConflict, "Conflict", detail, args...)
}

func isConflict(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Status == http.StatusConflict
}

func invalid(detail string, args ...any) *api.Problem {
	return problem(http.StatusUnprocessableEntity, "Not valid", detail, args...)
}

func tooLarge(bytes int) error {
	return problem(http.StatusRequestEntityTooLarge, "Configuration too large",
		"the configuration is %d bytes, and the limit is %d: move large parts, such as static responses, into backends", bytes, blob.MaxBytes)
}

func tooLargeConverted() error {
	return problem(http.StatusRequestEntityTooLarge, "Configuration too large",
		"the file stands for more than %d MiB of JSON: use fewer aliases or less nesting", blob.MaxBytes>>20)
}

// faultsProblem is the problem of a configuration with faults.
func faultsProblem(faults []api.Fault) *api.Problem {
	first := faults[0].Message
	if faults[0].Line > 0 {
		first = fmt.Sprintf("line %d, column %d: %s", faults[0].Line, faults[0].Column, first)
	}
	detail := "the configuration has an error: " + first
	if len(faults) > 1 {
		detail = fmt.Sprintf("the configuration has %s; the first is: %s", words.Count(len(faults), "error"), first)
	}
	return &api.Problem{Title: "Configuration refused", Status: http.StatusUnprocessableEntity, Detail: detail, Faults: faults}
}

// ErrForgotten is returned instead of a plan if the node was forgotten during the
// watch. It can be given to the node as it is.
var ErrForgotten error = problem(http.StatusUnauthorized, "Unknown node", "the node was removed while it was polling: enroll it again with a valid token")
