package redact

import (
	"slices"
	"strings"
)

// describing has words in the names of headers that describe a request, a user or a resource. Their values look
// generated, and people search for them.
var describing = setOf("user customer consumer tenant account sub subject request correlation trace traceparent tracestate b " +
	"baggage ray etag match host origin forwarded content accept version commit")

// HeaderValue masks what looks generated in the value of a header that SecretHeader has passed. name can be that of
// its attribute or label.
func HeaderValue(name, value string) string {
	if len(value) < minToken {
		return value
	}
	for _, prefix := range headerPrefixes {
		name = strings.TrimPrefix(name, prefix)
	}
	switch {
	case (len(value) > maxPlainValue || looksGenerated(value)) && isSecretName(name) && !onlyReferences(value):
		return Redacted
	case !HasLongWord(value), strings.HasSuffix(strings.ToLower(name), "id"):
		return value
	case slices.ContainsFunc(wordsOf(name), func(word string) bool { return describing[word] }):
		return value
	}
	return maskGenerated(value)
}
