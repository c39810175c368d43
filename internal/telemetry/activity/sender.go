package activity

import (
	"net/netip"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/addresses"
	"github.com/binnacle-project/binnacle/internal/counts/tally"
	"github.com/binnacle-project/binnacle/internal/telemetry/internal/traffic/rowstore"
)

// sender is one source of telemetry: a managed node, or an unmanaged process. The mutex of the tables guards it.
type sender struct {
	Sender     // without its Peer; see describe
	addressKey addresses.Key
	managed    bool
	newest     int64         // the time of its newest export, Unix ns
	parts      *tally.Export // what has arrived of a split export, or nil
	// totaled is the time up to which the totals of an older version have its requests, although a spool is under way.
	totaled int64

	pairs map[*key]*key // its keys with the backends, by theirs
}

// senderOf finds or makes a sender. One that has enrolled begins anew.
func (t *tables) senderOf(id binnacle.NodeID, managed bool) *sender {
	s := t.senders[id]
	if s == nil || s.managed != managed {
		s = &sender{Sender: Sender{ID: id}, managed: managed}
		t.senders[id] = s
	}
	return s
}

// describe returns a sender with its address.
func (t *tables) describe(s *sender) Sender {
	described := s.Sender
	described.Peer = t.db.Addresses().LastOfMetrics(s.addressKey)
	return described
}

// restoreSender adds a sender of the saved state. Its address is that of its last export.
func (t *tables) restoreSender(saved savedSender) {
	key := addresses.OfService(saved.ID, saved.Service)
	from, _ := netip.ParseAddr(saved.Peer) // It is zero if the sender had none.
	t.db.Addresses().NoteMetrics(key, from)
	saved.Peer = ""
	t.senders[saved.ID] = &sender{Sender: saved.Sender, addressKey: key, managed: saved.Managed}
}

// Hear implements rowstore.Follower.
func (in *ingest) Hear(x rowstore.Export, hasRequests bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.wall = in.now().UnixNano()
	from := binnacle.Origin{Managed: x.Managed, Node: x.Node, Group: x.Group, Revision: x.Revision}
	in.demands.noteExport(from, in.wall)
	if !hasRequests {
		if x.Managed {
			in.publishIdle(from, min(x.Time*1e6, in.wall))
		}
		return
	}
	s := in.senderOf(x.Node, x.Managed)
	// A gateway that was recognized stays one, because not every export shows its product.
	s.Gateway = !x.Managed && (!x.Service || (s.Gateway && s.Group == ""))
	s.Group = x.Group
	s.LastSeen = time.Unix(0, in.wall).UTC()
	if x.Managed {
		return
	}
	s.Service = x.ServiceName
	s.Version = x.Version
	s.addressKey = x.AddressKey
}
