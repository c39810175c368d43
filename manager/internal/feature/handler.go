package feature

import (
	"net/http"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// Handler serves a route, and says what it takes and returns. The functions below derive all
// of it from a Go function, so that the description cannot differ from the code. Fill it in
// directly only for streams, files, redirects, and responses with headers or several statuses.
type Handler struct {
	Serve     httpkit.HandlerFunc
	Body      spec.Content
	Responses []spec.Response
}

// Body is the JSON body of a request. A handler reads it after it has checked the path.
type Body[T any] struct {
	w http.ResponseWriter
	r *http.Request
}

// Read decodes the body. It bounds its size, and refuses unknown fields.
func (b Body[T]) Read() (T, error) { return httpkit.ReadJSON[T](b.w, b.r) }

// ReadOptional is Read, but returns the zero value for an empty body.
func (b Body[T]) ReadOptional() (v T, err error) {
	if b.r.ContentLength == 0 {
		return v, nil
	}
	return b.Read()
}

// JSON responds with a status and the result of f. text describes that response.
func JSON[Out any](status int, text string, f func(*http.Request) (Out, error)) Handler {
	return Handler{
		Responses: []spec.Response{{Status: status, Text: text, Content: spec.JSON(*new(Out))}},
		Serve: func(w http.ResponseWriter, r *http.Request) error {
			out, err := f(r)
			if err != nil {
				return err
			}
			return httpkit.WriteJSONStatus(w, status, out)
		},
	}
}

// OK responds with 200 and the result of f.
func OK[Out any](f func(*http.Request) (Out, error)) Handler {
	return JSON(http.StatusOK, "Success.", f)
}

// Created responds with 201 and the result of f.
func Created[Out any](f func(*http.Request) (Out, error)) Handler {
	return JSON(http.StatusCreated, "Created.", f)
}

// List responds with 200 and an api.List, whose items are never null.
func List[T any](f func(*http.Request) ([]T, error)) Handler {
	return OK(func(r *http.Request) (api.List[T], error) {
		items, err := f(r)
		if items == nil {
			items = []T{}
		}
		return api.List[T]{Items: items, Notices: Selected(r).Notices}, err
	})
}

// Done responds with 204.
func Done(f func(*http.Request) error) Handler {
	return Handler{
		Responses: []spec.Response{{Status: http.StatusNoContent, Text: "Success."}},
		Serve: func(w http.ResponseWriter, r *http.Request) error {
			err := f(r)
			if err == nil {
				w.WriteHeader(http.StatusNoContent)
			}
			return err
		},
	}
}

// OKWith is OK for a request with a body.
func OKWith[In, Out any](f func(*http.Request, Body[In]) (Out, error)) Handler {
	return withBody(func(b Body[In]) Handler {
		return OK(func(r *http.Request) (Out, error) { return f(r, b) })
	})
}

// CreatedWith is Created for a request with a body.
func CreatedWith[In, Out any](f func(*http.Request, Body[In]) (Out, error)) Handler {
	return withBody(func(b Body[In]) Handler {
		return Created(func(r *http.Request) (Out, error) { return f(r, b) })
	})
}

// DoneWith is Done for a request with a body.
func DoneWith[In any](f func(*http.Request, Body[In]) error) Handler {
	return withBody(func(b Body[In]) Handler {
		return Done(func(r *http.Request) error { return f(r, b) })
	})
}

// withBody serves each request by the handler that bind returns for its body.
func withBody[In any](bind func(Body[In]) Handler) Handler {
	return Handler{
		Body:      spec.JSON(*new(In)),
		Responses: bind(Body[In]{}).Responses,
		Serve:     func(w http.ResponseWriter, r *http.Request) error { return bind(Body[In]{w, r}).Serve(w, r) },
	}
}

// Plain makes a httpkit.HandlerFunc of a handler that answers its errors itself.
func Plain(h http.Handler) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		h.ServeHTTP(w, r)
		return nil
	}
}
