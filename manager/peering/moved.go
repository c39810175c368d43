package peering

import (
	"context"
	"errors"
	"slices"
)

// findMoved looks for silent members at the addresses of Join, and points raft to those that it
// finds. Once that yields a quorum, each member registers its new address.
func (g *Group) findMoved(ctx context.Context) (err error) {
	silent := slices.DeleteFunc(g.Peers(), func(p Peer) bool { return g.Reachable(p.ID) })
	if g.raft == nil || len(silent) == 0 {
		return nil
	}
	beats, _ := heartbeatsAt(ctx, g.client, g.o.Join.Addrs)
	for i, beat := range beats {
		addr := g.o.Join.Addrs[i]
		for _, p := range silent {
			if m, ok := g.inRaft(p); ok && beat.ID == p.ID && addr != p.Addr {
				if g.movedTo[p.ID] != addr {
					g.movedTo[p.ID] = addr
					g.log.Info("found a manager at another address", "name", p.Name, "addr", addr)
				}
				err = errors.Join(err, g.raft.Redirect(m, addr))
			}
		}
	}
	return err
}
