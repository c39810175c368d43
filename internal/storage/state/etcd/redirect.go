package etcd

import (
	"errors"
	"net/http"
	"reflect"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// Redirect sends this member's raft traffic for other to addr. Nothing is stored: other
// advertises its new address itself once there is a quorum.
//
// etcd changes an address only with a quorum, which cannot form if all addresses have
// changed.
func (m *Members) Redirect(other Member, addr string) error {
	raft, err := raftTransport(m.e.server.Server)
	if err != nil {
		return err
	}
	urls := []string{peerURL(addr)}
	if _, err := types.NewURLs(urls); err != nil {
		return err // UpdatePeer would panic
	}
	raft.UpdatePeer(types.ID(other.id), urls)
	return nil
}

// sendThrough hands all further requests of s for its peers to rt.
func sendThrough(s *etcdserver.EtcdServer, rt http.RoundTripper) error {
	raft, err := raftTransport(s)
	if err != nil {
		return err
	}
	for name, owner := range map[string]any{"streamRt": raft, "pipelineRt": raft, "peerRt": s} {
		own, ok := unexported[http.RoundTripper](owner, name).(*http.Transport)
		if !ok {
			return errTransportMoved
		}
		own.RegisterProtocol("https", rt) // safe while requests are under way
	}
	return nil
}

var errTransportMoved = errors.New("BUG: this version of etcd keeps its raft transport elsewhere")

func raftTransport(s *etcdserver.EtcdServer) (rafthttp.Transporter, error) {
	if raft := unexported[rafthttp.Transporter](s, "r", "transport"); raft != nil {
		return raft, nil
	}
	return nil, errTransportMoved
}

// unexported reads a field of the struct that owner points to, or returns the zero value. etcd
// neither exports its transports nor lets a caller supply them. TestTransportsOfEtcd fails if they move.
func unexported[T any](owner any, path ...string) (value T) {
	field := reflect.ValueOf(owner).Elem()
	for _, name := range path {
		if field.Kind() != reflect.Struct {
			return value
		}
		field = field.FieldByName(name)
	}
	if !field.IsValid() || field.Type() != reflect.TypeFor[T]() {
		return value
	}
	return *(*T)(field.Addr().UnsafePointer())
}
