package access

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// passOnTo makes this test binary a proxy that passes bytes on to an address.
const passOnTo = "BINNACLE_TEST_PASS_ON_TO"

func TestMain(m *testing.M) {
	if to := os.Getenv(passOnTo); to != "" {
		passOn(to)
		return
	}
	os.Exit(m.Run())
}

// passOn prints where it listens.
func passOn(to string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(ln.Addr())
	for {
		from, err := ln.Accept()
		if err != nil {
			return
		}
		onward, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		go func() { _, _ = io.Copy(onward, from) }()
		go func() { _, _ = io.Copy(from, onward); from.Close() }()
	}
}

// Nobody is a viewer through a proxy on this machine, however little it says and
// whatever Host a client makes up; other programs here go on being viewers.
func TestProxiesAreNotLocal(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux tells which program made a connection")
	}
	a := open(t, Options{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, err := a.Who(r)
		fmt.Fprintln(w, p.Role, err, a.IsLocal(r.RemoteAddr))
	}))
	defer server.Close()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{"haproxy": "nobody <nil> false\n", "curl": "viewer <nil> true\n"} {
		file := filepath.Join(t.TempDir(), program)
		if err := os.Symlink(self, file); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(file)
		cmd.Env = append(os.Environ(), passOnTo+"="+server.Listener.Addr().String())
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
		addr, err := bufio.NewReader(out).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+strings.TrimSpace(addr), nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Host = server.Listener.Addr().String() // made up, or set by the proxy
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		got, err := io.ReadAll(resp.Body)
		if err != nil || string(got) != want {
			t.Errorf("through %s: %q, %v; want %q", program, got, err, want)
		}
	}
}

func TestSourcePortSharedWithAProxy(t *testing.T) {
	source, manager, other := netip.MustParseAddrPort("127.0.0.1:40000"), netip.MustParseAddrPort("127.0.0.1:4318"), netip.MustParseAddrPort("127.0.0.1:8080")
	f := func(what string, want bool, sockets ...socket) {
		t.Helper()
		if got := proxySources(append([]socket{{local: manager, remote: source}}, sockets...))[source]; got != want {
			t.Errorf("%s: counts as a proxy: %v; want %v", what, got, want)
		}
	}
	proxyTo := func(to netip.AddrPort) socket { return socket{local: source, remote: to, proxy: true, foreign: true} }
	f("to the manager", true, proxyTo(manager))
	f("to the manager, beside a closed connection", true, proxyTo(manager), socket{local: manager, remote: source, foreign: true})
	f("to an unknown end, as under NAT", true, proxyTo(other))
	client := socket{local: source, remote: manager, foreign: true}
	f("to an unknown end, beside a client with its port", false, proxyTo(other), client)
	f("to the manager's other port, beside a client with its port", true, proxyTo(other), socket{local: other, remote: source}, client)
	f("to another program", false, proxyTo(other), socket{local: other, remote: source, foreign: true})
}

func TestIstioSidecarIsNotLocal(t *testing.T) {
	a := open(t, Options{})
	for remote, want := range map[string]bool{"127.0.0.6:1": false, "[::ffff:127.0.0.6]:1": false, "127.0.0.5:1": true} {
		if got := a.IsLocal(remote); got != want {
			t.Errorf("IsLocal(%s): got %v; want %v", remote, got, want)
		}
	}
}
