package preview

import (
	"context"
	"net/http"
)

// Interceptor takes the backend calls of one request to an isolated configuration, as a replay does.
type Interceptor interface {
	// RoundTrip answers a call to b, or sends it through next.
	RoundTrip(b Backend, next http.RoundTripper, req *http.Request) (*http.Response, error)
	// Skip says why the request does not go as it would in a worker.
	Skip(cause string)
}

// Intercept returns the context of a request whose calls go to i.
func Intercept(ctx context.Context, i Interceptor) context.Context {
	return context.WithValue(ctx, observerKey{}, intercepted{i})
}

// InterceptorOf returns what was given to Intercept, or nil.
func InterceptorOf(ctx context.Context) Interceptor {
	i, _ := ctx.Value(observerKey{}).(intercepted)
	return i.Interceptor
}

type intercepted struct{ Interceptor }

func (i intercepted) roundTrip(b Backend, next http.RoundTripper, req *http.Request) (*http.Response, error) {
	return i.RoundTrip(b, next, req)
}

func (i intercepted) skip(cause string) { i.Skip(cause) }

func (intercepted) conclude(Outcome) {}

// Content returns a body without its content encoding, and its data if it is JSON, XML or YAML.
func Content(h http.Header, body []byte) (content []byte, data any) {
	content, _ = decompress(h, body)
	if data, ok := decode(h, content); ok {
		return content, data
	}
	return content, nil
}
