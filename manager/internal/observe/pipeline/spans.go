package pipeline

import (
	"bytes"
	"context"
	"regexp"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/counts/dialect"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// receiveSpans edits spans before anything keeps them: a store, the log for other managers, or a remote engine.
func (p *Pipeline) receiveSpans(ctx context.Context, o binnacle.Origin, td *wire.Traces) (otlp.Result, error) {
	for i := range td.Resources {
		res := &td.Resources[i]
		if !p.o.KeepsCredentials {
			maskCredentials(res, p.stockSpans.UserAttribute)
		}
		p.stockSpans.Translate(res)
		maskUser(res, p.stockSpans.UserAttribute)
	}
	return p.o.Replication.WriteTraces(ctx, o, td)
}

// maskCredentials masks the spans of all but Binnacle's gateways, which do that themselves. It leaves the attribute
// with the user to maskUser.
func maskCredentials(res *wire.ResourceSpans, userAttribute string) {
	mask := func(a wire.Attr) (string, bool) {
		if a.Key == userAttribute {
			return "", false
		}
		return masked(a)
	}
	for _, scope := range res.Scopes {
		if dialect.OfScope(scope.Name) == dialect.Binnacle {
			continue
		}
		for i := range scope.Spans {
			s := &scope.Spans[i]
			if mayHaveCredentials(s.Attrs) && s.ReplaceAttrs(mask) {
				res.Edited = true
			}
		}
	}
}

// maskUser masks the attribute of the header that names the user, which may be "". The name then stands only on the
// span of the request, where the rights to consumers and erasures apply even after the header has changed.
func maskUser(res *wire.ResourceSpans, attribute string) {
	if attribute == "" {
		return
	}
	key := []byte(attribute)
	mask := func(a wire.Attr) (string, bool) { return redact.Redacted, a.Key == attribute }
	for _, scope := range res.Scopes {
		for i := range scope.Spans {
			s := &scope.Spans[i]
			if bytes.Contains(s.Attrs, key) && s.ReplaceAttrs(mask) {
				res.Edited = true
			}
		}
	}
}

// mayHaveCredentials spares most spans the reading of their attributes.
func mayHaveCredentials(attrs wire.PointAttrs) bool {
	return bytes.Contains(attrs, []byte(".header.")) || bytes.Contains(attrs, []byte(".metadata.")) || bytes.IndexByte(attrs, '=') >= 0
}

// headerPrefixes begin the attributes that hold headers.
//
// Source: OpenTelemetry semantic conventions for HTTP and gRPC spans.
var headerPrefixes = []string{"http.request.header.", "http.response.header.", "rpc.grpc.request.metadata.", "rpc.grpc.response.metadata."}

// masked returns the value of an attribute without its credentials, and whether it had any.
func masked(a wire.Attr) (string, bool) {
	for _, prefix := range headerPrefixes {
		if name, isHeader := strings.CutPrefix(a.Key, prefix); isHeader {
			return redact.Redacted, redact.SecretHeader(strings.ToLower(name))
		}
	}
	switch a.Key {
	// The errors of KrakenD's stages quote the URL of a call.
	case "url.query", "url.full", "http.url", "http.target", "error":
		return maskedQuery(a.Value.View())
	}
	return "", false
}

// parameter matches one of a query, which ends at a quote if an error quotes it.
var parameter = regexp.MustCompile(`[^&?="\s]+=[^&"\s]+`)

// maskedQuery masks the parameters whose names suggest a credential.
func maskedQuery(query string) (string, bool) {
	if !redact.SecretHeader(strings.ToLower(query)) {
		return query, false
	}
	result := parameter.ReplaceAllStringFunc(query, func(pair string) string {
		name, _, _ := strings.Cut(pair, "=")
		if redact.SecretHeader(strings.ToLower(name)) {
			return name + "=" + redact.Redacted
		}
		return pair
	})
	return result, result != query
}
