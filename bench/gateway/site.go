package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle/bench/internal/child"
)

// site runs programs in one folder.
type site struct {
	dir, bin string
	backend  string // its addresses without and with TLS
	nodeAddr string // of the manager, once it runs
	running  []*child.Cmd
}

func (s *site) stop() {
	for _, cmd := range slices.Backward(s.running) {
		cmd.Stop(0)
	}
}

// run starts a program, whose output goes to a file, and waits until it is ready.
func (s *site) run(ready func() error, program string, args ...string) (*exec.Cmd, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.Command(program, args...)
	cmd.Env = append([]string{"GOGC=400"}, os.Environ()...)
	running, err := child.Start(ctx, cmd, filepath.Join(s.dir, fmt.Sprint("log", len(s.running))), ready)
	if err != nil {
		return nil, err
	}
	s.running = append(s.running, running)
	return cmd, nil
}

// serve runs a server, whose last argument is a file with this configuration.
func (s *site) serve(role string, secure bool, port int, configuration, program string, args ...string) (_ *process, err error) {
	file := filepath.Join(s.dir, fmt.Sprint(port), "configuration.json")
	if err := errors.Join(os.Mkdir(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(configuration), 0o644)); err != nil {
		return nil, err
	}
	// With a copy of its own, a server shares the program's pages with no other.
	image, err := os.ReadFile(program)
	program = filepath.Join(filepath.Dir(file), filepath.Base(program))
	if err == nil {
		err = os.WriteFile(program, image, 0o755)
	}
	if err != nil {
		return nil, err
	}
	p := &process{role: role, file: file, addrs: fmt.Sprint("127.0.0.1:", port)}
	if secure {
		p.tls = &tls.Config{InsecureSkipVerify: true}
	}
	p.cmd, err = s.run(func() error { return saturate(p, 1, 1, get("/noop/7", io.Discard)) }, program, append(args, file)...)
	return p, err
}

// gateway runs a program with everydayFile.
func (s *site) gateway(role string, secure bool, extraConfig, program string, args ...string) (*process, error) {
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	var keys string
	if secure {
		pair, err := s.keyPair()
		if err != nil {
			return nil, err
		}
		keys = fmt.Sprintf(`"tls": {"keys": [{"public_key": %q, "private_key": %[1]q}]},`, pair)
	}
	plainAddr, tlsAddr, _ := strings.Cut(s.backend, ",")
	return s.serve(role, secure, port, fmt.Sprintf(everydayFile, port, keys, extraConfig, plainAddr, tlsAddr), program, args...)
}

// nginxFile takes the folder, the backend's addresses, the port, its options, and the key pair.
const nginxFile = `daemon off; worker_processes auto; error_log stderr; pid %[1]s/nginx%[4]d.pid; events {}
http {
	access_log %[1]s/nginx%[4]d.log; keepalive_requests 1000000;
	client_body_temp_path %[1]s/t; proxy_temp_path %[1]s/t; fastcgi_temp_path %[1]s/t; uwsgi_temp_path %[1]s/t; scgi_temp_path %[1]s/t;
	upstream plain { server %[2]s; keepalive 64; keepalive_requests 1000000; }
	upstream secure { server %[3]s; keepalive 64; keepalive_requests 1000000; }
	server {
		listen 127.0.0.1:%[4]d %[5]s; ssl_certificate %[6]s; ssl_certificate_key %[6]s; ssl_protocols TLSv1.3;
		proxy_http_version 1.1; proxy_set_header Connection ""; proxy_ssl_protocols TLSv1.3;
		location /noop/ { proxy_pass http://plain/record/; }
		location /tls/ { proxy_pass https://secure/record/; }
	}
}`

func (s *site) nginx(secure bool) (*process, error) {
	program, err := exec.LookPath("nginx")
	if err != nil {
		return nil, fmt.Errorf("the everyday part needs nginx: %w", err)
	}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	pair, err := s.keyPair()
	if err != nil {
		return nil, err
	}
	var options string
	if secure {
		options = "ssl http2"
	}
	plainAddr, tlsAddr, _ := strings.Cut(s.backend, ",")
	return s.serve(roleNginx, secure, port, fmt.Sprintf(nginxFile, s.dir, plainAddr, tlsAddr, port, options, pair), program, "-e", "stderr", "-c")
}

// clusterBlock returns the block by which a gateway joins a manager with default settings.
func (s *site) clusterBlock() (string, error) {
	data := filepath.Join(s.dir, "manager")
	token := filepath.Join(data, "tokens", "join.token")
	if s.nodeAddr == "" {
		port, err := freePort()
		if err != nil {
			return "", err
		}
		s.nodeAddr = fmt.Sprint("127.0.0.1:", port)
		ready := func() error { _, err := os.Stat(token); return err }
		if _, err := s.run(ready, filepath.Join(s.bin, "binnacle-manager"), "run", "--data-dir", data, "--node-addr", s.nodeAddr,
			"--http-addr", "127.0.0.1:0", "--gossip-addr", "off", "--otlp-grpc-addr", "", "--otlp-http-addr", ""); err != nil {
			return "", err
		}
	}
	return fmt.Sprintf(`"@cluster": {"manager": %q, "token_file": %q, "state_dir": "state", "gossip": "off"}`, s.nodeAddr, token), nil
}

// keyPair returns the name of a new file with a certificate and its key.
func (s *site) keyPair() (string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", err
	}
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0), DNSNames: []string{"gateway"}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return "", err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp(s.dir, "pair")
	if err != nil {
		return "", err
	}
	return f.Name(), errors.Join(
		pem.Encode(f, &pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.Encode(f, &pem.Block{Type: "PRIVATE KEY", Bytes: private}), f.Close())
}

func freePort() (int, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer ln.Close()
	return ln.Addr().(*net.TCPAddr).Port, nil
}
