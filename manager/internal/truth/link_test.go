package truth

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// A link carries the exports of one gateway, and notes their times for the log. Those of a node go through
// its relay (agent_test.go). Those of a stock gateway are lost while the link is cut.
type link struct {
	t       *testing.T
	origin  binnacle.Origin
	manager *manager
	route   route
	agent   *agent // nil for a stock gateway
	// refused says that the manager refuses its exports before it reads them.
	refused atomic.Bool
	cuts    atomic.Int32 // that have not been mended

	// turn holds a token while a stock gateway's export is sent. A mutex would stop the virtual clock.
	turn chan struct{}
	// retries has what a full disk has refused of a stock gateway. Its exporter sends that again.
	retries []request
	// givesUp says that it does not, as after a minute of retries.
	givesUp bool

	mu sync.Mutex // guards what follows
	// exports has the start of the gateway, and the times of the exports that were not lost.
	exports []time.Time
	// lacking has the times at which the exports were made that the manager has not stored.
	lacking []time.Time
	spoil   func(pmetric.Metrics)
}

type export struct {
	at   time.Time // when its counts were closed; zero if it is empty
	body []byte
}

// RoundTrip takes the request of an exporter.
func (l *link) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path != "/v1/metrics" {
		return l.agent.accept(req), nil
	}
	x, err := readExport(req)
	if err != nil {
		l.t.Error(err)
		return nil, err
	}
	isLost := l.agent == nil && (l.cuts.Load() > 0 || l.refused.Load())

	l.mu.Lock()
	offset := l.route.clock.offsetAt(cmp.Or(x.at, time.Now()))
	x = l.spoiled(l.route.clock.stamp(l.t, x))
	l.lacking = append(l.lacking, time.Now())
	if !x.at.IsZero() && !isLost {
		l.exports = append(l.exports, x.at)
	}
	l.mu.Unlock()

	if l.agent == nil {
		l.sendStock(x)
		return httptest.NewRecorder().Result(), nil
	}
	l.agent.relay.SetManagerTime(time.Now().Add(offset).Round(0)) // All clocks of a bubble are the same.
	req.Body = io.NopCloser(bytes.NewReader(x.body))
	req.Header.Del("Content-Encoding")
	return l.agent.accept(req), nil
}

func readBody(req *http.Request) (_ []byte, err error) {
	defer req.Body.Close()
	body := req.Body
	if req.Header.Get("Content-Encoding") == "gzip" {
		if body, err = gzip.NewReader(body); err != nil {
			return nil, err
		}
	}
	return io.ReadAll(body)
}

func readExport(req *http.Request) (x export, err error) {
	if x.body, err = readBody(req); err != nil {
		return x, err
	}
	var m wire.Metrics
	if err := m.Read(x.body, wire.Limits{Elements: 1 << 20, Attributes: 1 << 20, Depth: 10}); err != nil {
		return x, err
	}
	if len(m.Resources) > 0 && len(m.Resources[0].Metrics) > 0 { // A node sends its export a little later.
		x.at = time.Unix(0, int64(m.Resources[0].Metrics[0].Points[0].Time))
	}
	return x, nil
}

func (l *link) sendStock(x export) {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	if l.cuts.Load() > 0 {
		return
	}
	if l.refused.Load() {
		l.post(request{binnacle.Origin{Peer: l.route.nextPeer(l.origin.Peer)}, x.body}, errBusy)
		return
	}
	l.mu.Lock()
	fresh := l.route.requests(l.t, x, l.origin)
	l.mu.Unlock()
	hasRetried := len(l.retries) > 0
	for len(l.retries) > 0 && l.post(l.retries[0], nil) == http.StatusOK {
		l.retries = l.retries[1:]
	}
	for _, r := range fresh {
		if l.post(r, nil) != http.StatusOK && !l.givesUp {
			l.retries = append(l.retries, r)
		}
	}
	if len(l.retries) > 0 {
		return
	}
	if hasRetried && l.route.splits { // The store counts them when no further part has come.
		time.AfterFunc(5*sec, l.catchUp)
	} else {
		l.catchUp()
	}
}

func (l *link) catchUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lacking = nil
}

var errBusy = otlp.Retry(errors.New("the manager is busy"), time.Second)

// post sends a request to the OTLP port, which refuses it unless refusal is nil.
func (l *link) post(r request, refusal error) (status int) {
	req := httptest.NewRequest(http.MethodPost, "/v1/metrics", bytes.NewReader(r.body))
	req.RemoteAddr = netip.AddrPortFrom(r.origin.Peer, 1).String()
	req.Header.Set("Content-Type", "application/x-protobuf")
	return l.manager.serve(l.manager.otlpPort(r.origin, refusal), req).Code
}

// behind returns for how long the manager has lacked an export, or 0.
func (l *link) behind() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lacking) == 0 {
		return 0
	}
	return max(time.Since(l.lacking[0]), 1)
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
