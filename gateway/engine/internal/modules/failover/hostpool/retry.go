package hostpool

import (
	"bytes"
	"io"
	"net/http"
	"sync"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
)

const (
	// retryBurst is the retries that a budget can save up, and has at first.
	retryBurst = 10
	// maxReplayBytes bounds the bodies that are held in memory for a retry.
	maxReplayBytes = 64 << 10
)

// Budget bounds the retries of a backend to a share of its calls, so that they cannot multiply
// the load of a failing one. The zero value is full, and is safe for concurrent use.
type Budget struct {
	mu    sync.Mutex
	spent float64
}

func (b *Budget) earn(share float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(0, b.spent-share)
}

// spend takes one retry, and reports false if there is none.
func (b *Budget) spend() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.spent+1 > retryBurst {
		return false
	}
	b.spent++
	return true
}

func (b *Budget) available() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.spent+1 <= retryBurst
}

// isIdempotent follows RFC 9110, section 9.2.2.
func isIdempotent(method string) bool {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return false
}

// holdBody reads the body of req into memory, and charges the request for it. If the body
// is too large, rest has all of it instead.
func holdBody(req *http.Request) (whole []byte, rest io.Reader, err error) {
	account := budget.From(req.Context())
	if req.ContentLength > maxReplayBytes || account != nil && !account.Take(maxReplayBytes) {
		return nil, req.Body, nil
	}
	data, err := io.ReadAll(io.LimitReader(req.Body, maxReplayBytes+1))
	if len(data) > maxReplayBytes {
		return nil, io.MultiReader(bytes.NewReader(data), req.Body), err
	}
	if account != nil {
		account.Refund(int64(maxReplayBytes - len(data)))
	}
	return data, nil, err
}
