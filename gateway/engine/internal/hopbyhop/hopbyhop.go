// Package hopbyhop removes the header fields that describe one connection, and that a
// gateway must neither forward nor store (RFC 9110, section 7.6.1).
package hopbyhop

import (
	"net/http"
	"net/textproto"
	"strings"
)

// Remove deletes all hop-by-hop fields.
func Remove(h http.Header) {
	RemoveNamed(h)
	RemoveStandard(h)
}

// RemoveNamed deletes the fields that Connection names.
func RemoveNamed(h http.Header) {
	for _, list := range h["Connection"] {
		for name := range strings.SplitSeq(list, ",") {
			// RemoveStandard covers these two, after a WebSocket's handshake has been read.
			if name = textproto.TrimString(name); !strings.EqualFold(name, "keep-alive") && !strings.EqualFold(name, "upgrade") {
				h.Del(name)
			}
		}
	}
}

// RemoveStandard deletes the fields that are hop-by-hop even if Connection does not name them.
func RemoveStandard(h http.Header) {
	for name := range h {
		switch name {
		case "Connection", "Keep-Alive", "Proxy-Connection", "Proxy-Authenticate", "Proxy-Authentication-Info",
			"Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade", "Http2-Settings":
			delete(h, name)
		}
	}
}
