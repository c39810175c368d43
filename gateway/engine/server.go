package engine

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
)

// The defaults of read_header_timeout and idle_timeout. The second is above the idle
// timeout of most load balancers, which should close a connection first.
const (
	defaultHeaderTimeout = 30 * time.Second
	defaultIdleTimeout   = 3 * time.Minute
)

// Server is the traffic server of one worker process: an http.Server that
// knows its connections, so that it can drain without losing a request.
//
// http.Server.Shutdown alone loses some: it closes idle connections on which a
// request may just be arriving, and drops one that it has read but not begun.
// So Drain first talks all clients into closing, closes those itself that have
// nothing to say, and shuts down when all are gone.
type Server struct {
	engine *Engine
	http   *http.Server
	tls    bool
	certs  *certificateStore

	conns atomic.Int64
	// accepting counts the calls of Serve that are running. Each of them can hold a connection that
	// it has accepted, and that conns does not count yet.
	accepting atomic.Int64
	gone      chan struct{} // one token: a connection has closed, or a call of Serve has returned

	mu        sync.Mutex // guards what follows
	listeners []net.Listener
	open      map[*trafficConn]struct{}
	ended     bool
}

// NewServer returns a server with settings for the engine's handler. It loads
// the TLS files, if any, and fails when it cannot. It uses renewed certificates by itself.
func (e *Engine) NewServer(s ServerSettings) (*Server, error) {
	certs := &certificateStore{states: &e.shared.states, log: e.log}
	conf, _, err := s.tlsConfig(certs)
	if err != nil {
		certs.close()
		return nil, err
	}
	srv := &Server{engine: e, tls: conf != nil, certs: certs, gone: make(chan struct{}, 1), open: map[*trafficConn]struct{}{}}
	srv.http = &http.Server{
		Handler:           e.Handler(),
		ReadTimeout:       s.ReadTimeout,
		WriteTimeout:      s.WriteTimeout,
		IdleTimeout:       cmp.Or(s.IdleTimeout, s.ReadTimeout, defaultIdleTimeout),
		ReadHeaderTimeout: cmp.Or(s.ReadHeaderTimeout, s.ReadTimeout, defaultHeaderTimeout),
		MaxHeaderBytes:    s.MaxHeaderBytes,
		TLSConfig:         conf,
		ConnState:         srv.count,
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context {
			if c := trafficConnOf(nc); c != nil {
				return context.WithValue(ctx, request.ConnKey{}, c)
			}
			return ctx
		},
		// Broken handshakes and the like are the clients' affair.
		ErrorLog:  slog.NewLogLogger(e.log.Handler(), slog.LevelDebug),
		Protocols: protocols(conf, s.H2C),
	}
	if s.ReadTimeout == 0 {
		srv.http.Handler = endingSilentBodies(e.Handler())
	}
	return srv, nil
}

// endingSilentBodies bounds the wait for a request's body. The router extends it by its timeouts.
func endingSilentBodies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if request.WaitsForBody(r) {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(request.ClientSilence)) // fails on a closed connection only
		}
		next.ServeHTTP(w, r)
	})
}

// protocols allows HTTP/2 over TLS always, and without it when asked for.
func protocols(conf *tls.Config, h2c bool) *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(true)
	p.SetHTTP2(conf != nil)
	p.SetUnencryptedHTTP2(conf == nil && h2c)
	return p
}

func (s *Server) count(nc net.Conn, state http.ConnState) {
	c := trafficConnOf(nc)
	if c != nil {
		c.setState(nc, state)
	}
	switch state {
	case http.StateNew:
		s.conns.Add(1)
		if c != nil {
			s.mu.Lock()
			s.open[c] = struct{}{}
			if int64(len(s.open)) > s.engine.memory.Connections.Load() {
				s.evictLocked(c)
			}
			s.mu.Unlock()
		}
	case http.StateClosed, http.StateHijacked:
		s.conns.Add(-1)
		if c != nil {
			s.mu.Lock()
			delete(s.open, c)
			s.mu.Unlock()
		}
		s.wakeDrain()
	}
}

func (s *Server) wakeDrain() {
	select {
	case s.gone <- struct{}{}:
	default:
	}
}

// evictLocked closes the connection that has been without a request longest, among a
// random sample. If all of those are busy, it closes the newcomer.
func (s *Server) evictLocked(newcomer *trafficConn) {
	victim, oldest, sample := newcomer, time.Now(), 128
	for c := range s.open {
		if since, ok := c.idleSince(); ok && since.Before(oldest) {
			victim, oldest = c, since
		}
		if sample--; sample == 0 {
			break
		}
	}
	delete(s.open, victim)
	victim.Close()
}

// Serve accepts connections on ln until Drain or Close, with TLS when the
// settings say so; then it returns nil. It may run on several listeners.
func (s *Server) Serve(ln net.Listener) error {
	s.mu.Lock()
	if s.ended {
		s.mu.Unlock()
		return ln.Close()
	}
	s.listeners = append(s.listeners, ln)
	s.accepting.Add(1)
	s.mu.Unlock()
	defer func() {
		s.accepting.Add(-1)
		s.wakeDrain()
	}()

	traffic := trafficListener{ln, &s.engine.memory.Bodies}
	var err error
	if s.tls {
		err = s.http.ServeTLS(traffic, "", "")
	} else {
		err = s.http.Serve(traffic)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended || errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("serve on %s: %w", ln.Addr(), err)
}

// Connections returns how many client connections are open.
func (s *Server) Connections() int { return int(s.conns.Load()) + s.engine.sockets.Len() }

// Drain ends the server without losing a request: it closes the listeners,
// answers everything with Connection: close, waits until no connection is open
// or ctx ends, and only then shuts down. Closing a listener closes the file
// descriptor of this process only: a successor that inherited the socket goes
// on accepting.
//
// A connection on which the client says nothing for quietGrace, since clients are
// asked to go elsewhere, is closed, so that those who keep idle ones do not hold
// the end up: a drain takes about two seconds with those, and as long as the
// longest request without. Give ctx about ten seconds.
//
// WebSockets are closed at once, with the status "going away".
//
// Afterwards nothing is open. An error says how many connections were cut.
func (s *Server) Drain(ctx context.Context) error {
	s.engine.SetDraining(true)
	s.closeListeners()
	var sockets sync.WaitGroup
	defer sockets.Wait()
	sockets.Go(func() { s.engine.sockets.Close(ctx) })
	for s.accepting.Load() > 0 && ctx.Err() == nil {
		select {
		case <-s.gone:
		case <-ctx.Done():
		}
	}
	began := time.Unix(0, s.engine.drained.Load())
	tick := time.NewTicker(quietGrace / 30)
	defer tick.Stop()
	var pauses pauseDetector
	for s.conns.Load() > 0 && ctx.Err() == nil {
		if now := time.Now(); !pauses.tick(now) && s.endQuiet(began, now) {
			break
		}
		select {
		case <-s.gone:
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	// What is open now speaks HTTP/2, which Shutdown ends in order; with ctx
	// ended, Shutdown closes what is idle and Close the rest.
	err := s.http.Shutdown(ctx)
	if cut := s.conns.Load(); err != nil && cut > 0 {
		return errors.Join(fmt.Errorf("drain: %d connections were closed forcibly: %w", cut, err), s.http.Close())
	}
	return nil
}

// endQuiet closes the connections that have been quiet since the drain began at
// began. It reports whether all that is left open is quiet HTTP/2: that one has
// a way of its own to say good-bye (GOAWAY), which http.Server.Shutdown uses.
func (s *Server) endQuiet(began, now time.Time) (rest bool) {
	s.mu.Lock()
	open := make([]*trafficConn, 0, len(s.open))
	for c := range s.open {
		open = append(open, c)
	}
	s.mu.Unlock()
	rest = len(open) > 0 && int64(len(open)) == s.conns.Load()
	for _, c := range open {
		quiet, h2 := c.endIfQuiet(began, now)
		rest = rest && quiet && h2
	}
	return rest
}

// closeListeners ends the accepting, once.
func (s *Server) closeListeners() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, ln := range s.listeners {
		_ = ln.Close() // its only failure is to be closed already
	}
	s.listeners = nil
	s.certs.close()
}

// Close ends the server and its connections at once.
func (s *Server) Close() error {
	s.closeListeners()
	return s.http.Close()
}

// ProbeAddr is the remote address of the node's own probe requests. They are not in the
// access log.
const ProbeAddr = request.ProbeAddr
