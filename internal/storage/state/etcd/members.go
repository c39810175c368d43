package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// MaxMembers is the largest group. Each more member slows every write.
const MaxMembers = 7

// ErrRemoved says that the other members have removed this one.
var ErrRemoved = errors.New("this manager was removed from its group")

// ErrJoin says that a new member could not start, most often because the members
// changed after it was added. It may try again.
var ErrJoin = errors.New("could not copy the control state from the other managers")

// Peering configures replication with other managers. The zero value turns it off.
type Peering struct {
	// CertFile holds this manager's client certificate and its key. The others show
	// a certificate for ServerName by the authority in CAFile.
	CertFile, CAFile, ServerName string
	// Transport, if set, carries the requests to peers once the server has started. Unlike
	// CAFile, which is read once, it can follow a change of the authority.
	Transport http.RoundTripper
	// Serve receives the handler for peers' requests before the server waits for them.
	// The caller must restrict it to peers.
	Serve func(http.Handler)
	// Join makes a new state a replica of an existing group. It lists all members, as
	// Members.List returned them after Members.Add. Addr is this member's address in
	// that list.
	Join []Member
	Addr string
}

// Member is the embedded server of one manager.
type Member struct {
	// Name is its Options.Name, and empty until it has caught up for the first time.
	Name string `json:"name"`
	// Addr is host:port of its handler.
	Addr string `json:"addr"`
	// Voter is false for a learner, which has a copy and is no part of the quorum.
	Voter bool `json:"voter"`

	id uint64
}

func peerURL(addr string) string { return "https://" + addr }

// configure applies the peer settings to etcd. Apart from TLS, they matter only at the
// first start.
func (p Peering) configure(cfg *embed.Config) {
	cfg.MaxLearners = MaxMembers
	// etcd's own check refuses every change for five seconds after any connection is
	// made, and any learner for a group of one. The caller checks the quorum instead.
	cfg.StrictReconfigCheck = false
	cfg.PeerTLSInfo = transport.TLSInfo{CertFile: p.CertFile, KeyFile: p.CertFile, TrustedCAFile: p.CAFile, ServerName: p.ServerName}
	cfg.InitialClusterToken = rand.Text() // a restored state is a stranger to its old group
	if len(p.Join) == 0 {
		// A placeholder until Members.Advertise: a member must have an address.
		cfg.AdvertisePeerUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:1"}}
		cfg.InitialCluster = cfg.InitialClusterFromName(cfg.Name)
		return
	}
	cfg.AdvertisePeerUrls = []url.URL{{Scheme: "https", Host: p.Addr}}
	cfg.ClusterState, cfg.InitialCluster = embed.ClusterStateFlagExisting, cfg.InitialClusterFromName(cfg.Name)
	for i, m := range p.Join {
		if m.Addr != p.Addr {
			cfg.InitialCluster += fmt.Sprintf(",peer%d=%s", i, peerURL(m.Addr))
		}
	}
}

// Members changes which embedded servers hold the state. It is safe for concurrent
// use, but raft takes one change at a time.
type Members struct{ e *engine }

// List returns the members as this one knows them.
func (m *Members) List() []Member {
	var all []Member
	for _, have := range m.e.server.Server.Cluster().Members() {
		_, addr, _ := strings.Cut(have.PeerURLs[0], "://")
		all = append(all, Member{Name: have.Name, Addr: addr, Voter: !have.IsLearner, id: uint64(have.ID)})
	}
	return all
}

// Advertise publishes this member's address, and marks its state as part of a group.
func (m *Members) Advertise(ctx context.Context, addr string) error {
	if err := raiseFormat(m.e.guard.dir, groupFormat); err != nil {
		return err
	}
	s := m.e.server.Server
	self := s.Cluster().Member(s.MemberID())
	if self == nil {
		return ErrRemoved
	} else if self.PeerURLs[0] == peerURL(addr) {
		return nil
	}
	self.PeerURLs = []string{peerURL(addr)} // of a copy; the client's call would forget that it is a learner
	_, err := s.UpdateMember(ctx, *self)
	if errors.Is(err, membership.ErrPeerURLexists) {
		// Members that swapped addresses would wait for each other forever. etcd compares URLs
		// as text, so another spelling of the same one is free.
		self.PeerURLs = []string{"HTTPS://" + addr}
		_, err = s.UpdateMember(ctx, *self)
	}
	return err
}

// Add makes room for a learner at addr.
func (m *Members) Add(ctx context.Context, addr string) error {
	select {
	case m.e.adding <- struct{}{}:
	default: // An earlier call has said so.
	}
	_, err := m.e.client.MemberAddAsLearner(ctx, []string{peerURL(addr)})
	return err
}

// Promote makes a learner a voter. It fails while the learner lags.
func (m *Members) Promote(ctx context.Context, learner Member) error {
	_, err := m.e.client.MemberPromote(ctx, learner.id)
	return err
}

// Remove takes another member out for good.
func (m *Members) Remove(ctx context.Context, other Member) error {
	if s := m.e.server.Server; s.Lead() == other.id {
		move, cancel := context.WithTimeout(ctx, tryFor)
		defer cancel()
		_ = s.MoveLeader(move, other.id, uint64(s.MemberID())) // it only spares an election
	}
	_, err := m.e.client.MemberRemove(ctx, other.id)
	return err
}

// Removed reports whether this member has stopped because the others removed it.
func (m *Members) Removed() bool { return m.e.stopped() }

// DiskFull reports whether this member refuses writes for lack of room.
func (m *Members) DiskFull() bool { return m.e.guard.check() != nil }

// leaveRaft stops the server. A raft leader first hands over, for which etcd would
// wait six seconds when the others are stopping, too.
func (e *engine) leaveRaft() {
	if !e.alone() {
		defer time.AfterFunc(tryFor, e.server.Server.HardStop).Stop()
		e.server.Server.Stop()
	}
}

// peerWriteTimeout matches etcd's own listener. Without it, a stream to a paused
// member would block forever and keep this member from stopping.
const peerWriteTimeout = 5 * time.Second

func boundWrites(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(boundWriter{w, http.NewResponseController(w)}, r)
	})
}

type boundWriter struct {
	http.ResponseWriter
	control *http.ResponseController
}

func (w boundWriter) Write(b []byte) (int, error) {
	if err := w.control.SetWriteDeadline(time.Now().Add(peerWriteTimeout)); err != nil {
		return 0, err
	}
	return w.ResponseWriter.Write(b)
}

func (w boundWriter) Flush() { _ = w.control.Flush() } // the next Write returns the error
