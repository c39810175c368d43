package engine

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// A stallingListener holds its only connection between the kernel and the server, as a busy scheduler can.
type stallingListener struct {
	net.Listener
	accepted, resume chan struct{}
}

func (l stallingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		close(l.accepted)
		<-l.resume
	}
	return c, err
}

func TestDrainServesAConnectionThatWasJustAccepted(t *testing.T) {
	t.Parallel()
	b := newBackend(t, map[string]string{"/x": `{"ok": true}`})
	e := newEngine(t, conf(`{"endpoint": "/x", "backend": [{"host": ["`+b.URL+`"], "url_pattern": "/x"}]}`))
	srv, err := e.NewServer(ServerSettings{})
	if err != nil {
		t.Fatal(err)
	}
	defer srv.Close()
	ln := stallingListener{accepted: make(chan struct{}), resume: make(chan struct{})}
	ln.Listener, err = net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 2)
	go func() { ended <- srv.Serve(ln) }()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := io.WriteString(client, "GET /x HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, ln.accepted)

	// A drain that overlooks the connection shuts down at once. A correct one passes with any stall.
	const stall = 100 * time.Millisecond
	go func() { ended <- srv.Drain(t.Context()) }()
	time.AfterFunc(stall, func() { close(ln.resume) })
	resp, err := http.ReadResponse(bufio.NewReader(client), nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("got %v, %v; want status 200", resp, err)
	}
	for range cap(ended) {
		if err := testkit.Receive(t, ended); err != nil {
			t.Error(err)
		}
	}
}
