package etcd

import (
	"errors"
	"reflect"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// Redirect sends this member's raft traffic for other to addr. Nothing is stored: other
// advertises its new address itself once there is a quorum.
//
// etcd changes an address only with a quorum, which cannot form if all addresses have
// changed. It does not export its transport, so this reads the field by reflection.
func (m *Members) Redirect(other Member, addr string) error {
	var field reflect.Value
	if node := reflect.ValueOf(m.e.server.Server).Elem().FieldByName("r"); node.Kind() == reflect.Struct {
		field = node.FieldByName("transport")
	}
	if !field.IsValid() || field.Type() != reflect.TypeFor[rafthttp.Transporter]() {
		return errors.New("BUG: this version of etcd keeps its raft transport elsewhere")
	}
	urls := []string{peerURL(addr)}
	if _, err := types.NewURLs(urls); err != nil {
		return err // UpdatePeer would panic
	}
	(*(*rafthttp.Transporter)(field.Addr().UnsafePointer())).UpdatePeer(types.ID(other.id), urls)
	return nil
}
