package etcd

import (
	"cmp"
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/binnacle-project/binnacle/internal/storage/state"
)

func (e *engine) Get(ctx context.Context, key string) (state.KV, error) {
	resp, err := e.read(ctx, key)
	if err != nil {
		return state.KV{}, err
	}
	if len(resp.Kvs) == 0 {
		return state.KV{}, state.ErrNotFound
	}
	kv := resp.Kvs[0]
	return state.KV{Key: key, Value: kv.Value, Version: kv.ModRevision}, nil
}

func (e *engine) Scan(ctx context.Context, from, end string, fn func(state.KV) error) error {
	var rev int64 // all pages are read at the first page's revision
	for {
		resp, err := e.read(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(scanPage), clientv3.WithRev(rev))
		if err != nil {
			return err
		}
		for _, kv := range resp.Kvs {
			if err := fn(state.KV{Key: string(kv.Key), Value: kv.Value, Version: kv.ModRevision}); err != nil {
				return err
			}
		}
		if !resp.More {
			return nil
		}
		rev = cmp.Or(rev, resp.Header.Revision)
		from = string(resp.Kvs[len(resp.Kvs)-1].Key) + "\x00"
	}
}

// read reads from a quorum or, without one, from the embedded server's own copy.
func (e *engine) read(ctx context.Context, key string, opts ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	resp, err := e.readQuorum(ctx, key, opts...)
	if errors.Is(err, state.ErrUnavailable) && ctx.Err() == nil && e.server != nil && !e.HasQuorum() {
		return e.client.Get(ctx, key, append(opts, clientv3.WithSerializable())...)
	}
	return resp, err
}

func (e *engine) readQuorum(ctx context.Context, key string, opts ...clientv3.OpOption) (resp *clientv3.GetResponse, err error) {
	err = e.retry(ctx, func(ctx context.Context) (err error) {
		resp, err = e.client.Get(ctx, key, opts...)
		return err
	})
	return resp, err
}

// Head returns the version of the slot that was written last, since every commit
// writes one. The revision of etcd itself would count the writes of others, too.
func (e *engine) Head(ctx context.Context) (int64, error) {
	resp, err := e.readQuorum(ctx, slotPrefix, clientv3.WithLastRev()...)
	if err != nil || len(resp.Kvs) == 0 {
		return 0, err
	}
	return resp.Kvs[0].ModRevision, nil
}
