package httpkit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/state"
	"github.com/binnacle-project/binnacle/internal/wait/membudget"
)

// HandlerFunc is a handler that returns its error to the one adapter that
// answers, logs and counts.
type HandlerFunc func(w http.ResponseWriter, r *http.Request) error

// maxBody bounds the JSON body of a call; configurations have a bound of
// their own.
const maxBody = 1 << 20

// Fail builds a problem with a public detail.
func Fail(status int, format string, args ...any) *api.Problem {
	return &api.Problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}

// ProblemOf turns any error into what the client may see. It is the one place
// where errors become statuses.
func ProblemOf(err error) *api.Problem {
	var p *api.Problem
	var tooBig *http.MaxBytesError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &tooBig):
		return Fail(http.StatusRequestEntityTooLarge, "the request body is larger than %d bytes", tooBig.Limit)
	case membudget.IsBusy(err):
		return Fail(http.StatusServiceUnavailable, "%v", err)
	case errors.Is(err, state.ErrReadOnly):
		return Fail(http.StatusInsufficientStorage, "the manager's disk is nearly full: nothing was written; free some space and try again")
	case errors.Is(err, state.ErrConflict):
		return Fail(http.StatusConflict, "someone else changed this at the same time: reload it and try again")
	case interruption(err) != "":
		return Fail(http.StatusServiceUnavailable, "%s: try again, or run `binnacle managers` for details", interruption(err))
	}
	return Fail(http.StatusInternalServerError, "internal error; see the manager's log")
}

// interruption says why the control state has left a call without an answer, or returns "" for any other error.
func interruption(err error) string {
	switch {
	case errors.Is(err, state.ErrNotLeader):
		return "the leader changed during this request"
	case errors.Is(err, state.ErrNoQuorum):
		return "the control state has no quorum"
	case errors.Is(err, state.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return "the control state timed out"
	}
	return ""
}

// OfChange returns the error of a call that changes something. A write that the control state has not answered
// can still be committed, so its problem must not advise a repeat.
func OfChange(err error) error {
	_, isProblem := errors.AsType[*api.Problem](err)
	if isProblem || interruption(err) == "" {
		return err
	}
	return MayBeStored(interruption(err))
}

// MayBeStored returns the problem for a change whose fate is unknown.
func MayBeStored(why string) *api.Problem {
	p := Fail(http.StatusServiceUnavailable, "%s, and the change may have been stored: look before you repeat it", why)
	p.Type = api.ProblemMayBeStored
	return p
}

// Serve adapts h. A client that has left is no error.
func Serve(log *slog.Logger, h HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := h(w, r)
		if err == nil || r.Context().Err() != nil {
			return
		}
		p := ProblemOf(err)
		if p.Status == http.StatusInternalServerError || p.Status == http.StatusInsufficientStorage {
			log.Error("request failed", "method", r.Method, "path", r.URL.Path, "err", err)
		} else {
			log.Debug("request refused", "method", r.Method, "path", r.URL.Path, "status", p.Status, "err", err)
		}
		WriteProblem(w, p)
	})
}

func WriteProblem(w http.ResponseWriter, p *api.Problem) {
	h := w.Header()
	h.Set("Content-Type", api.ProblemType)
	h.Set("Cache-Control", "no-store")
	isTemporary := p.Status == http.StatusServiceUnavailable || p.Status == http.StatusTooManyRequests
	if isTemporary && p.Type != api.ProblemMayBeStored {
		h.Set("Retry-After", strconv.Itoa(5+rand.IntN(10))) // not all in one moment
	}
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // the client may have left
}

// WriteJSON answers 200 with v.
func WriteJSON(w http.ResponseWriter, v any) error { return WriteJSONStatus(w, http.StatusOK, v) }

func WriteJSONStatus(w http.ResponseWriter, status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, err = w.Write(append(b, '\n'))
	return err
}

// ReadJSON decodes a bounded body, and refuses unknown fields as typing errors.
func ReadJSON[T any](w http.ResponseWriter, r *http.Request) (T, error) {
	return readJSON[T](w, r, true)
}

// ReadJSONLenient is ReadJSON for senders that may be of a later version: it ignores
// unknown fields.
func ReadJSONLenient[T any](w http.ResponseWriter, r *http.Request) (T, error) {
	return readJSON[T](w, r, false)
}

func readJSON[T any](w http.ResponseWriter, r *http.Request, strict bool) (T, error) {
	var v T
	d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody))
	if strict {
		d.DisallowUnknownFields()
	}
	if err := d.Decode(&v); err != nil {
		var tooBig *http.MaxBytesError
		if errors.As(err, &tooBig) {
			return v, err
		}
		return v, Fail(http.StatusBadRequest, "invalid JSON body for %s %s: %v", r.Method, r.URL.Path, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return v, Fail(http.StatusBadRequest, "the body has unexpected data after the JSON document")
	}
	return v, nil
}

// QueryInt reads a number from the query, within bounds.
func QueryInt(r *http.Request, name string, def, least, most int) (int, error) {
	s := r.URL.Query().Get(name)
	if s == "" {
		return def, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < least || n > most {
		return 0, Fail(http.StatusBadRequest, "%s=%q: want a number from %d to %d", name, s, least, most)
	}
	return n, nil
}
