package rawtcp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// connect returns both ends of a connection.
func connect(t testing.TB) (ours, peer *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if peer, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { peer.Close() })
	if ours, err = ln.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ours.Close() })
	return ours, peer
}

// The texts of errors reach logs and clients, and net/http acts on their Op.
func TestResultsAreThoseOfPackageNet(t *testing.T) {
	buf := make([]byte, 8)
	reset := func(peer *net.TCPConn) {
		peer.SetLinger(0)
		peer.Close()
	}
	for name, play := range map[string]func(c net.Conn, peer *net.TCPConn) (int, error){
		"empty read":  func(c net.Conn, _ *net.TCPConn) (int, error) { return c.Read(nil) },
		"empty write": func(c net.Conn, _ *net.TCPConn) (int, error) { return c.Write(nil) },
		"end": func(c net.Conn, peer *net.TCPConn) (int, error) {
			peer.Close()
			return c.Read(buf)
		},
		"reset": func(c net.Conn, peer *net.TCPConn) (int, error) {
			reset(peer)
			return c.Read(buf)
		},
		"broken pipe": func(c net.Conn, peer *net.TCPConn) (int, error) {
			reset(peer)
			c.Read(buf)
			return c.Write(buf)
		},
		"read timeout": func(c net.Conn, _ *net.TCPConn) (int, error) {
			c.SetReadDeadline(time.Now().Add(time.Millisecond))
			return c.Read(buf)
		},
		"write timeout": func(c net.Conn, _ *net.TCPConn) (_ int, err error) {
			c.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
			for part := make([]byte, maxBytes); err == nil; {
				_, err = c.Write(part)
			}
			return 0, err
		},
		"closed during a read": func(c net.Conn, _ *net.TCPConn) (int, error) {
			time.AfterFunc(time.Millisecond, func() { c.Close() })
			return c.Read(buf)
		},
	} {
		describe := func(wrap func(net.Conn) net.Conn) string {
			ours, peer := connect(t)
			addrs := fmt.Sprint(ours.LocalAddr(), "->", ours.RemoteAddr())
			n, err := play(wrap(ours), peer)
			text := fmt.Sprintf("%d, %T %v, timeout=%v, closed=%v", n, err, err, errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, net.ErrClosed))
			return strings.Replace(text, addrs, "A->B", 1)
		}
		if got, want := describe(Wrap), describe(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s: got %s; want %s", name, got, want)
		}
	}
}

// Small socket buffers make most writes partial.
func TestConcurrentWritesArriveWhole(t *testing.T) {
	const writers, writes, size = 4, 10, maxBytes - 1
	a, b := connect(t)
	if err := a.SetWriteBuffer(32 << 10); err != nil {
		t.Fatal(err)
	}
	sender, receiver := New(a), New(b)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer sender.Close()
	var messages [writers][]byte
	for i := range messages {
		messages[i] = make([]byte, size)
		rand.NewChaCha8([32]byte{byte(i)}).Read(messages[i])
		messages[i][0] = byte(i)
		wg.Go(func() {
			for range writes {
				if n, err := sender.Write(messages[i]); n != size || err != nil {
					t.Errorf("Write: got %d, %v; want %d", n, err, size)
				}
			}
		})
	}
	got := make([]byte, size)
	for i := range writers * writes {
		if _, err := io.ReadFull(receiver, got); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, messages[got[0]%writers]) {
			t.Fatalf("message %d is damaged", i)
		}
	}
	wg.Wait()
}

func TestCallsDoNotAllocate(t *testing.T) {
	a, b := connect(t)
	sender, receiver, buf := New(a), New(b), make([]byte, 1)
	if n := testing.AllocsPerRun(100, func() {
		sender.Write(buf)
		receiver.Read(buf)
	}); n != 0 {
		t.Errorf("got %v allocations; want none", n)
	}
}
