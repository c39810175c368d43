// Package hopbyhop removes the header fields that describe one connection, and that a
// gateway must neither forward nor store (RFC 9110, section 7.6.1).
package hopbyhop

import (
	"net/http"
	"net/textproto"
	"slices"
	"strings"
)

// Remove deletes all hop-by-hop fields.
func Remove(h http.Header) {
	RemoveNamed(h)
	RemoveStandard(h, nil)
}

// RemoveNamed deletes the fields that Connection names. It leaves the standard ones to
// RemoveStandard, which runs after a WebSocket's handshake has been read.
func RemoveNamed(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			if name = textproto.TrimString(name); !isStandardOption(name) {
				h.Del(name)
			}
		}
	}
}

// RemoveStandard deletes the fields that are hop-by-hop even if Connection does not name them,
// except for those in keep, which are canonical. A Connection that is kept loses its other
// names, with which a client could have the next proxy drop a field that the gateway has added.
func RemoveStandard(h http.Header, keep []string) {
	for name, lists := range h {
		switch {
		case !IsStandard(name):
		case !slices.Contains(keep, name):
			delete(h, name)
		case name == "Connection":
			options := slices.DeleteFunc(strings.Split(strings.Join(lists, ","), ","), func(option string) bool {
				return !isStandardOption(textproto.TrimString(option))
			})
			h[name] = []string{strings.Join(options, ",")}
			if len(options) == 0 {
				delete(h, name)
			}
		}
	}
}

// IsStandard reports whether a canonical name is that of a field that is always hop-by-hop.
func IsStandard(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authentication-Info",
		"Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Http2-Settings":
		return true
	}
	return false
}

func isStandardOption(name string) bool {
	return strings.EqualFold(name, "keep-alive") || strings.EqualFold(name, "close") || IsStandard(http.CanonicalHeaderKey(name))
}
