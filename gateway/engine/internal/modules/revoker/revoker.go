// Package revoker is the module of auth/revoker, which keeps the revoked tokens of one node, and
// takes new ones at an RPC port.
package revoker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/rpc"
	"strconv"
	"sync"
	"time"

	"github.com/krakend/bloomfilter/v2"
	revokerconfig "github.com/krakend/bloomfilter/v2/krakend"
	"github.com/krakend/bloomfilter/v2/rotate"
	bloomrpc "github.com/krakend/bloomfilter/v2/rpc"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/auth/credentials"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: "auth/revoker", Library: revokerconfig.Namespace, Levels: module.AtService, Shape: revokerconfig.Config{},
		Unread: []module.Unread{
			module.Refuse("tokens that the revoke server has revoked would pass", "revoke_server_ping_url"),
			module.Ignore("the gateway uses no revoke server", "revoke_server_api_key", "revoke_server_ping_interval", "revoke_server_max_retries", "revoke_server_max_workers"),
		},
		Note:    "the port listens on `listen_ip`, and its revocations [stay on one node](credentials.md#the-rpc-port). [Revoking for a whole group](credentials.md#revoke-tokens) needs no such block. `BloomfilterRPC.Union` is not served: a malformed filter would end the process",
		Preview: module.Stateful, Secrets: []string{"revoke_server_api_key"},
	}},
	Setup: func(env *module.Env) { Of(env) },
}

// maxRevokerBits bounds each of the three filters of a revoker: 512 MiB.
const maxRevokerBits = 1 << 32

// revoker holds the revoked tokens of a process in a rotating bloom filter,
// and serves the RPC by which KrakenD's tools revoke them. Generations with
// the same filter share it: the module would make an empty one at each swap,
// whose port is still taken by the one before.
type revoker struct {
	log    *slog.Logger
	filter *rotate.Bloomfilter
	// kept holds the same elements for life, so that the agent can pass them to new workers.
	kept     module.Credentials
	life     time.Duration
	warnFull func()
	// stopServing closes the port. The filter keeps working.
	stopServing context.CancelFunc
}

// hashMu guards the hashes of all filters: the module's are process-wide and
// keep state, so that two requests at once would get wrong ones, and let a
// revoked token pass.
var hashMu sync.Mutex

// Add revokes elem.
func (r *revoker) Add(elem []byte) {
	if !r.kept.AddLocal(elem, r.life) {
		r.warnFull()
	}
	hashMu.Lock()
	defer hashMu.Unlock()
	r.filter.Add(elem)
}

// Check reports whether elem is revoked, or, rarely, looks as if it were.
func (r *revoker) Check(elem []byte) bool {
	if r.kept.RevokedLocally(elem, time.Now()) {
		return true
	}
	hashMu.Lock()
	defer hashMu.Unlock()
	return r.filter.Check(elem)
}

// Union is not supported; the note of Module gives the reason.
func (r *revoker) Union(any) (float64, error) { return 0, errors.ErrUnsupported }

// checkRevoker says what is wrong with a configuration that the module would
// panic on, or that would take the node's memory.
func checkRevoker(c revokerconfig.Config) error {
	switch {
	case c.N == 0:
		return krakendfile.Known("n, the number of tokens, is missing")
	case !(c.P > 0 && c.P < 1):
		return krakendfile.Known("p, the false positive rate, must be between 0 and 1")
	case c.TTL == 0:
		return krakendfile.Known("ttl, the token lifetime in seconds, is missing")
	case bloomfilter.HashFactoryNames[c.HashName] == nil:
		return krakendfile.Known("hash_name must be optimal or default")
	case c.Port < 0 || c.Port > 65535:
		return krakendfile.Known("port must be between 1 and 65535")
	case bloomfilter.M(c.N, c.P) > maxRevokerBits:
		return krakendfile.Known("each of the three filters would take more than 512 MiB; lower n or raise p")
	}
	return nil
}

func newRejecter(env *module.Env) *revokerconfig.Rejecter {
	var c revokerconfig.Config
	path, ok := env.Read(nil, revokerconfig.Namespace, &c)
	if !ok {
		return nil
	}
	if err := checkRevoker(c); err != nil {
		env.Fault(path, "%v", err)
		return nil
	}
	if ip := net.ParseIP(env.Config.Address); c.Port != 0 && !ip.IsLoopback() {
		env.Advise(path+"/port", "this port has no authentication, so anybody who reaches it can revoke tokens; keep clients away from it, or remove it and use `binnacle revocation add`")
	}
	r, _, ok := module.Claim(env, func() (*revoker, func()) {
		return openRevoker(c.Config, env.Config.Address, env.Credentials, env.Log)
	}, c.Config, env.Config.Address)
	if !ok {
		return nil
	}
	env.OnYield(r.stopServing)
	return &revokerconfig.Rejecter{BF: r, TokenKeys: c.TokenKeys, Headers: c.Headers}
}

// openRevoker starts the rotation and the RPC; close ends both.
func openRevoker(c bloomrpc.Config, listenIP string, kept module.Credentials, log *slog.Logger) (*revoker, func()) {
	ctx, cancel := context.WithCancel(context.Background())
	serving, stopServing := context.WithCancel(ctx)
	r := &revoker{log: log, filter: rotate.New(ctx, c.Config), stopServing: stopServing}
	r.kept, r.life = kept, 2*time.Duration(min(c.TTL, math.MaxInt32))*time.Second // the least that the filter keeps it
	r.warnFull = sync.OnceFunc(func() {
		log.Warn("the auth/revoker port has received too many revocations; further ones will be lost when this worker exits", "limit", credentials.Limit)
	})
	var done sync.WaitGroup
	if c.Port != 0 {
		done.Go(func() { r.serve(serving, listenIP, c.Port) })
	}
	return r, func() {
		cancel()
		done.Wait()
	}
}

// serve answers RPC on port until ctx ends. The port may still be taken, by a
// generation or a process that drains, so it tries until it gets it.
func (r *revoker) serve(ctx context.Context, ip string, port int) {
	var conf net.ListenConfig
	var ln net.Listener
	for failures := 0; ; failures++ {
		var err error
		if ln, err = conf.Listen(ctx, "tcp", net.JoinHostPort(ip, strconv.Itoa(port))); err == nil {
			break
		}
		r.log.Warn("the port of auth/revoker cannot be opened yet", "port", port, "err", err)
		select {
		case <-time.After(retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}.Delay(failures)):
		case <-ctx.Done():
			return
		}
	}
	server := rpc.NewServer()
	if err := server.RegisterName("BloomfilterRPC", &revokerRPC{r}); err != nil {
		panic(fmt.Sprintf("BUG: register the revoker: %v", err))
	}
	conns := connections{open: map[net.Conn]bool{}}
	stop := context.AfterFunc(ctx, func() {
		ln.Close()
		conns.close()
	})
	defer stop()
	for {
		conn, err := ln.Accept()
		if err != nil {
			if ctx.Err() == nil {
				r.log.Error("the port of auth/revoker is no longer served", "port", port, "err", err)
			}
			break
		}
		if conns.add(conn) {
			conns.wg.Go(func() {
				server.ServeConn(conn) // closes it
				conns.remove(conn)
			})
		}
	}
	ln.Close()
	conns.close()
	conns.wg.Wait()
}

// revokerRPC is what KrakenD's clients call, BloomfilterRPC.Add and .Check.
type revokerRPC struct{ r *revoker }

// Add revokes the elements of in.
func (s *revokerRPC) Add(in bloomrpc.AddInput, out *bloomrpc.AddOutput) error {
	for _, e := range in.Elems {
		s.r.Add(e)
	}
	s.r.kept.CloseRevoked()
	out.Count = len(in.Elems)
	return nil
}

// Check says of each element of in whether it is revoked.
func (s *revokerRPC) Check(in bloomrpc.CheckInput, out *bloomrpc.CheckOutput) error {
	out.Checks = make([]bool, len(in.Elems))
	for i, e := range in.Elems {
		out.Checks[i] = s.r.Check(e)
	}
	return nil
}

// connections tracks the open connections of one listener.
type connections struct {
	wg     sync.WaitGroup
	mu     sync.Mutex
	open   map[net.Conn]bool
	closed bool
}

func (c *connections) add(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		conn.Close()
		return false
	}
	c.open[conn] = true
	return true
}

func (c *connections) remove(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, conn)
}

func (c *connections) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for conn := range c.open {
		conn.Close()
	}
}

// Of returns the check for revoked tokens, or nil if the service has none.
func Of(env *module.Env) *revokerconfig.Rejecter { return module.Once(env, newRejecter) }
