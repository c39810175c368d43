package truth

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A link carries the exports of one gateway to the manager's receiver. While it is cut, the exports
// of a node wait in a spool, and those of another gateway are lost.
type link struct {
	t       *testing.T
	origin  binnacle.Origin
	manager *manager
	route   route
	// refused says that the manager refuses its exports before it reads them.
	refused atomic.Bool

	mu sync.Mutex // guards what follows
	// exports has the start of the gateway, and the times of the exports that were not lost.
	exports []time.Time
	cuts    int // that have not been mended
	// behindSince is the time of the first export that the manager lacks, or zero.
	behindSince time.Time
	spool       []export
	spoil       func(pmetric.Metrics)
}

type export struct {
	at       time.Time // when its counts were closed; zero if it is empty
	revision binnacle.Revision
	body     []byte
	// clockOffset is what the agent states.
	clockOffset time.Duration
}

// RoundTrip implements http.RoundTripper.
func (l *link) RoundTrip(req *http.Request) (*http.Response, error) {
	defer req.Body.Close()
	response := httptest.NewRecorder()
	if !l.manager.discardsSamples {
		response.Header().Set(sparse.HeaderOffer, "truth")
	}
	if req.URL.Path != "/v1/metrics" {
		return response.Result(), nil
	}
	x, err := readExport(req)
	if err != nil {
		l.t.Error(err)
		return nil, err
	}
	l.send(x)
	return response.Result(), nil
}

func readExport(req *http.Request) (x export, err error) {
	body := req.Body
	if req.Header.Get("Content-Encoding") == "gzip" {
		if body, err = gzip.NewReader(body); err != nil {
			return x, err
		}
	}
	if x.body, err = io.ReadAll(body); err != nil {
		return x, err
	}
	var m wire.Metrics
	if err := m.Read(x.body, wire.Limits{Elements: 1 << 20, Attributes: 1 << 20, Depth: 10}); err != nil {
		return x, err
	}
	if len(m.Resources) > 0 && len(m.Resources[0].Metrics) > 0 { // A node sends its export a little later.
		x.at = time.Unix(0, int64(m.Resources[0].Metrics[0].Points[0].Time))
	}
	revision, err := strconv.Atoi(cmp.Or(req.Header.Get(binnacle.HeaderRevision), "0"))
	x.revision = binnacle.Revision(revision)
	return x, err
}

func (l *link) send(x export) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x = l.route.clock.stamp(l.t, x, l.origin.Managed)
	if l.cuts > 0 {
		l.behindSince = cmp.Or(l.behindSince, time.Now())
		if l.origin.Managed {
			l.exports = append(l.exports, x.at)
			l.spool = append(l.spool, x)
		}
		return
	}
	if l.refused.Load() {
		l.behindSince = cmp.Or(l.behindSince, time.Now())
		l.manager.view.Metrics.NoteRefusal(l.route.nextPeer(l.origin.Peer), true)
		return
	}
	if !x.at.IsZero() {
		l.exports = append(l.exports, x.at)
	}
	// Like an agent, the link sends the newest export first, and then its spool.
	l.deliver(l.spoiled(x))
	for _, late := range l.spool {
		l.deliver(late)
	}
	l.spool = nil
	l.behindSince = time.Time{}
}

func (l *link) deliver(x export) {
	for _, r := range l.route.requests(l.t, x, l.origin) {
		l.post(r.origin, r.body)
	}
}

func (l *link) post(origin binnacle.Origin, body []byte) {
	identify := func(context.Context, otlp.Sender) (binnacle.Origin, error) { return origin, nil }
	req := httptest.NewRequest(http.MethodPost, "/v1/metrics", bytes.NewReader(body))
	req.Header.Set("Content-Type", "application/x-protobuf")
	response := httptest.NewRecorder()
	l.manager.receiver.HTTPHandler(identify).ServeHTTP(response, req)
	if response.Code != http.StatusOK {
		l.t.Errorf("an export got status %d: %q", response.Code, response.Body)
	}
}

func (l *link) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cuts++
}

func (l *link) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cuts--
}

// behind returns for how long the manager has lacked an export, or 0.
func (l *link) behind() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.behindSince.IsZero() {
		return 0
	}
	return time.Since(l.behindSince)
}

func (l *link) spoiled(x export) export {
	if l.spoil == nil {
		return x
	}
	md := decode(l.t, x.body)
	l.spoil(md)
	l.spoil = nil
	x.body = encode(l.t, md)
	return x
}
