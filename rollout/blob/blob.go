// Package blob stores configurations and their sources in the control state:
// compressed, in chunks, and addressed by content. Package rollout tracks which
// revisions refer to a blob, and deletes it when none does.
package blob

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/VictoriaMetrics/metrics"
	"golang.org/x/sync/singleflight"

	"github.com/binnacle-project/binnacle/internal/lru"
	"github.com/binnacle-project/binnacle/internal/storage/state"
)

// Chunks are stored under the hash of the compressed bytes:
//
//	rollout/blobs/<sha256 of the compressed bytes>/<n>    chunk n
//
// The hash of the plain bytes would be ambiguous. Two versions of a compressor can
// produce different chunks from them, and these must not mix.
const (
	keyBlobs = "rollout/blobs/"
	// chunkBytes leaves room for the key in a value of the largest size.
	chunkBytes = state.MaxValueBytes - 64<<10
	// MaxBytes bounds a configuration as pushed.
	MaxBytes = 8 << 20
	// cacheBytes holds some hundred compressed configurations of 200 kB.
	cacheBytes = 32 << 20
)

// Ref identifies a stored blob. Hash and size are those of the compressed bytes.
type Ref struct {
	SHA256 string `json:"sha256"`
	Bytes  int    `json:"bytes"`
	Chunks int    `json:"chunks"`
}

func (r Ref) key(chunk int) string { return fmt.Sprintf("%s%s/%04d", keyBlobs, r.SHA256, chunk) }

// Store holds compressed configurations and caches recently used ones. Concurrent
// requests for the same one share a single read. It is safe for concurrent use.
type Store struct {
	store        *state.Store
	flight       singleflight.Group
	hits, misses *metrics.Counter

	mu     sync.Mutex                // guards recent
	recent lru.Cache[string, []byte] // by hash
}

// NewStore returns a Store that registers the metrics of its cache in set.
func NewStore(store *state.Store, set *metrics.Set) *Store {
	return &Store{
		store:  store,
		hits:   set.NewCounter(`binnacle_config_cache_hits_total`),
		misses: set.NewCounter(`binnacle_config_cache_misses_total`),
	}
}

// Put compresses and stores config. It is idempotent.
func (b *Store) Put(ctx context.Context, config []byte) (Ref, error) {
	data := compress(config)
	sum := sha256.Sum256(data)
	ref := Ref{SHA256: hex.EncodeToString(sum[:]), Bytes: len(data)}
	for rest := data; len(rest) > 0; ref.Chunks++ {
		n := min(chunkBytes, len(rest))
		if _, err := b.store.Put(ctx, ref.key(ref.Chunks), rest[:n]); err != nil {
			return ref, fmt.Errorf("store the configuration: %w", err)
		}
		rest = rest[n:]
	}
	b.addToCache(ref.SHA256, data)
	return ref, nil
}

// Gzipped returns the compressed bytes. They are shared, so callers must not modify
// them.
func (b *Store) Gzipped(ctx context.Context, ref Ref) ([]byte, error) {
	if data := b.cached(ref.SHA256); data != nil {
		b.hits.Inc()
		return data, nil
	}
	b.misses.Inc()
	data, err, _ := b.flight.Do(ref.SHA256, func() (any, error) {
		// Canceling one caller must not fail the others.
		data, err := b.read(context.WithoutCancel(ctx), ref)
		if err == nil {
			b.addToCache(ref.SHA256, data)
		}
		return data, err
	})
	if err != nil {
		return nil, err
	}
	return data.([]byte), nil
}

// Get returns the bytes that were put.
func (b *Store) Get(ctx context.Context, ref Ref) ([]byte, error) {
	data, err := b.Gzipped(ctx, ref)
	if err != nil {
		return nil, err
	}
	return decompress(data)
}

// Delete removes a blob from the state.
func (b *Store) Delete(ctx context.Context, ref Ref) error {
	ops := make([]state.Op, ref.Chunks)
	for i := range ops {
		ops[i] = state.OpDelete(ref.key(i))
	}
	return b.store.Txn(ctx, nil, ops)
}

func (b *Store) read(ctx context.Context, ref Ref) ([]byte, error) {
	var data []byte
	for i := range ref.Chunks {
		kv, err := b.store.Get(ctx, ref.key(i))
		if err != nil {
			return nil, fmt.Errorf("read the configuration: %w", err)
		}
		data = append(data, kv.Value...)
	}
	if sum := sha256.Sum256(data); hex.EncodeToString(sum[:]) != ref.SHA256 {
		return nil, fmt.Errorf("read the configuration: the %d stored bytes do not match the hash %s", len(data), ref.SHA256)
	}
	return data, nil
}

func (b *Store) cached(hash string) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	data, _ := b.recent.Get(hash)
	return data
}

func (b *Store) addToCache(hash string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.recent.Put(hash, data, int64(len(data)))
	b.recent.Trim(cacheBytes)
}

// compress gzips a configuration. It runs once per revision, so the best level is
// cheap.
func compress(config []byte) []byte {
	var buf bytes.Buffer
	w, err := gzip.NewWriterLevel(&buf, gzip.BestCompression)
	if err == nil {
		_, err = w.Write(config)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		panic(fmt.Sprintf("BUG: compressing into memory failed: %v", err))
	}
	return buf.Bytes()
}

func decompress(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("decompress the configuration: %w", err)
	}
	config, err := io.ReadAll(io.LimitReader(r, MaxBytes+1))
	if err != nil {
		return nil, fmt.Errorf("decompress the configuration: %w", err)
	}
	if len(config) > MaxBytes {
		return nil, errors.New("decompress the configuration: it exceeds the maximum size")
	}
	return config, nil
}
