package otlp

import (
	"context"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
)

// memListener accepts connections in memory, which lets virtual time pass in a
// synctest bubble. Each connection comes from a port of its own.
type memListener struct {
	*bufconn.Listener
	accepted int
}

// serveInMemory runs a server until the test ends.
func serveInMemory(t *testing.T, serve func(net.Listener) error, stop func()) *memListener {
	ln := &memListener{Listener: bufconn.Listen(1 << 20)}
	go serve(ln)
	t.Cleanup(func() {
		stop()
		time.Sleep(time.Second) // net/http lingers before it closes a connection
	})
	return ln
}

func (r *rig) httpInMemory(t *testing.T) *memListener {
	srv := &http.Server{Handler: r.HTTPHandler(anyone)}
	return serveInMemory(t, srv.Serve, func() { srv.Close() })
}

func (l *memListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.accepted++
	return memConn{c, l.accepted}, nil
}

// dialGRPC returns a client whose connection delivers only its first limit bytes.
func (l *memListener) dialGRPC(t *testing.T, limit int) *grpc.ClientConn {
	t.Helper()
	cc, err := grpc.NewClient("passthrough:///memory", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := l.DialContext(ctx)
			return &slowConn{c, limit}, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cc.Close() })
	return cc
}

type memConn struct {
	net.Conn
	port int
}

func (c memConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: c.port} }

// Read reports a timeout with the error of a real socket.
func (c memConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if os.IsTimeout(err) {
		err = os.ErrDeadlineExceeded
	}
	return n, err
}
