package otlp

import (
	"context"
	"crypto/tls"
	"net/netip"

	"github.com/binnacle-project/binnacle"
)

// Sender is the connection and headers of one request, over HTTP or gRPC.
type Sender struct {
	// Peer is the remote address; the zero AddrPort where there is none.
	Peer netip.AddrPort
	// TLS is the state of the connection, nil on a plain one.
	TLS *tls.ConnectionState
	// Header returns the first value of a header by its name in any case, or "".
	Header func(name string) string
}

// Identify authenticates a request. The manager has one for each listener: client
// certificates on the node API, loopback or a bearer token elsewhere. If it leaves
// Origin.Peer zero, the receiver sets it from Sender.Peer.
//
// It runs before the body is read, for gRPC in the connection's reader, so it must
// not block. An error counts as ErrUnauthenticated unless it is ErrForbidden or
// retryable. The sender sees its text.
type Identify func(ctx context.Context, s Sender) (binnacle.Origin, error)

// runIdentify identifies one request and fills in the peer.
func runIdentify(identify Identify, ctx context.Context, s Sender) (binnacle.Origin, error) {
	o, err := identify(ctx, s)
	if err != nil {
		return binnacle.Origin{}, classifyIdentity(err)
	}
	if !o.Peer.IsValid() {
		o.Peer = s.Peer.Addr()
	}
	return o, nil
}
