package dnswatch

import (
	"context"
	"errors"
	"net"
	"sync"
)

// maxFallbacks bounds the remembered addresses. Redirects can name any number of hosts.
const maxFallbacks = 4096

// DialFunc is the type of http.Transport.DialContext.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// Fallback remembers where each host name last led. A swap starts with no connections, and
// would otherwise fail all requests while DNS does. The zero value is ready for concurrent use.
type Fallback struct {
	mu   sync.Mutex
	last map[string]string // ip:port by name:port
}

// Wrap returns a dial function that uses the last address of a name if its lookup fails.
// The answer that a name does not exist is not such a failure.
func (f *Fallback) Wrap(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err == nil {
			f.set(addr, conn.RemoteAddr().String())
			return conn, nil
		}
		lookup, ok := errors.AsType[*net.DNSError](err)
		if !ok {
			return nil, err
		}
		if lookup.IsNotFound {
			f.set(addr, "")
		} else if last := f.get(addr); last != "" {
			if conn, err := dial(ctx, network, last); err == nil {
				return conn, nil
			}
		}
		return nil, err
	}
}

func (f *Fallback) get(addr string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last[addr]
}

func (f *Fallback) set(addr, resolved string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.last == nil || len(f.last) >= maxFallbacks {
		f.last = map[string]string{}
	}
	f.last[addr] = resolved
}
