package systemd

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestMain doubles as the next process of a service: it answers one connection.
func TestMain(m *testing.M) {
	addr := os.Getenv("TEST_NEXT_PROCESS")
	if addr == "" {
		os.Exit(m.Run())
	}
	ln, err := Listen(addr)
	if err != nil {
		panic(err)
	}
	c, err := ln.Accept()
	if err != nil {
		panic(err)
	}
	fmt.Fprint(c, "served")
}

func TestConnectionWaitsForNextProcess(t *testing.T) {
	name := fmt.Sprintf("@binnacle-test-%d", os.Getpid())
	t.Setenv("NOTIFY_SOCKET", name)
	store, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	ln, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	Keep(ln)
	ln.Close()
	stored := receive(t, store)
	defer stored.Close()

	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatalf("connect between two processes: %v", err)
	}
	defer client.Close()
	next := exec.CommandContext(t.Context(), "sh", "-c", `LISTEN_PID=$$ exec "$0"`, os.Args[0])
	next.Env = append(os.Environ(), "LISTEN_FDS=1", "LISTEN_FDNAMES=traffic", "TEST_NEXT_PROCESS="+ln.Addr().String())
	next.ExtraFiles = []*os.File{stored}
	if out, err := next.CombinedOutput(); err != nil {
		t.Fatalf("next process: %v\n%s", err, out)
	}
	if got, err := io.ReadAll(client); string(got) != "served" {
		t.Errorf("answer: got %q, %v; want served", got, err)
	}
}

// receive returns the descriptor of the next FDSTORE message.
func receive(t *testing.T, store *net.UnixConn) *os.File {
	store.SetReadDeadline(time.Now().Add(time.Minute))
	text, rights := make([]byte, 128), make([]byte, 128)
	for {
		n, m, _, _, err := store.ReadMsgUnix(text, rights)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text[:n]), "FDSTORE=1\n") {
			continue
		}
		messages, err := syscall.ParseSocketControlMessage(rights[:m])
		if err != nil || len(messages) != 1 {
			t.Fatalf("control messages: got %v, %v; want one", messages, err)
		}
		fds, err := syscall.ParseUnixRights(&messages[0])
		if err != nil {
			t.Fatal(err)
		}
		return os.NewFile(uintptr(fds[0]), "stored")
	}
}

func TestSocketOfAnotherAddressIsClosed(t *testing.T) {
	t.Setenv("NOTIFY_SOCKET", "")
	old, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	inherited.ln = old
	ln, err := Listen("127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	if old.Close() == nil {
		t.Error("the inherited socket is still open")
	}
}
