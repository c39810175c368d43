package otlp

import (
	"errors"
	"log/slog"
	"math"
	"mime"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
)

// Media types of OTLP/HTTP.
const (
	mediaProto = "application/x-protobuf"
	mediaJSON  = "application/json"
)

// HTTPHandler serves OTLP/HTTP and authenticates senders with identify. It accepts
// POST /v1/metrics, /v1/traces and /v1/logs, as protobuf or JSON, plain or with gzip or
// zstd. Logs are refused without Options.Logs.
func (r *Receiver) HTTPHandler(identify Identify) http.Handler {
	mux := http.NewServeMux()
	for _, sig := range []signal{metricsSignal, tracesSignal, logsSignal} {
		mux.Handle("/v1/"+string(sig), &httpHandler{r: r, sig: sig, identify: identify})
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			r.report(senderOf(req), "", classify(refuse(badRequest, "there is no path %.80q: send to /v1/metrics, /v1/traces or /v1/logs", req.URL.Path)))
		}
		http.NotFound(w, req)
	})
	return mux
}

// HTTPServer returns a server for HTTPHandler with the header and time limits
// that an open port needs. The caller serves and shuts it down.
func (r *Receiver) HTTPServer(identify Identify) *http.Server {
	return &http.Server{
		Handler:           r.HTTPHandler(identify),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       bodyTime + 5*time.Second, // bodies have their own, see deadlineBody
		WriteTimeout:      60 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    16 << 10,
		ErrorLog:          slog.NewLogLogger(r.log.Handler(), slog.LevelDebug),
	}
}

// httpHandler serves one path.
type httpHandler struct {
	r        *Receiver
	sig      signal
	identify Identify
}

func (h *httpHandler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if req.Method != http.MethodPost {
		h.r.meters.done(h.sig, overHTTP, start, Result{}, badRequest)
		w.Header().Set("Allow", http.MethodPost)
		http.Error(w, "OTLP requests must use POST", http.StatusMethodNotAllowed)
		return
	}
	media := req.Header.Get("Content-Type")
	if m, _, err := mime.ParseMediaType(media); err == nil {
		media = m
	}
	if media == sparse.MediaType && h.sig == metricsSignal {
		media = mediaProto
	}
	if media != mediaProto && media != mediaJSON {
		h.r.meters.done(h.sig, overHTTP, start, Result{}, badMedia)
		w.Header().Set("Accept-Post", mediaProto+", "+mediaJSON)
		ref := classify(refuse(badMedia, "Content-Type %q is not supported: use %s or %s", media, mediaProto, mediaJSON))
		h.r.report(senderOf(req), h.sig, ref)
		http.Error(w, ref.Error(), http.StatusUnsupportedMediaType)
		return
	}
	json := media == mediaJSON
	body, res, err := h.serve(w, req, json)
	why := accepted
	if err != nil {
		ref := classify(err)
		why = ref.reason
		if why == internal {
			h.r.log.Error("could not store a batch", "signal", string(h.sig), "err", err)
		}
		h.r.report(senderOf(req), h.sig, ref)
		writeRefusal(w, ref, media)
	} else {
		writeBody(w, http.StatusOK, media, body)
	}
	h.r.meters.done(h.sig, overHTTP, start, res, why)
}

// serve handles one request and returns the response body.
func (h *httpHandler) serve(w http.ResponseWriter, req *http.Request, json bool) ([]byte, Result, error) {
	var none Result
	ctx := req.Context()
	from := senderOf(req)
	origin, err := runIdentify(h.identify, ctx, from)
	if err != nil {
		return nil, none, err
	}
	if h.sig == logsSignal && h.r.o.Logs == nil {
		return nil, none, errLogs
	}
	mayWait := h.sig == metricsSignal || !h.r.IsOverloaded()
	if err := h.r.admission.enter(ctx, h.sig, mayWait); err != nil {
		return nil, none, spooledBy(origin, err)
	}
	hasTurn := true
	defer func() {
		if hasTurn {
			h.r.admission.leave()
		}
	}()
	sh := h.r.openShare(from, h.sig)
	defer sh.Release()
	body, err := h.r.bodies.read(ctx, w, req, h.r.o.MaxBytes, sh)
	if err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			h.r.meters.busy.stalled.Inc()
		}
		return nil, none, err
	}
	defer h.r.bodies.put(body)
	defer h.r.overload.noteExport(h.sig, time.Now())
	if h.r.isBacklogFull(h.sig) {
		hasTurn = false
		h.r.admission.leave()
		if err := h.r.awaitBacklog(ctx, h.sig, sh.Held()); err != nil {
			return nil, none, spooledBy(origin, err)
		}
	}
	var res Result
	var answer []byte
	// A request takes its batch only when its turn has come. Gathered requests then share
	// one, which stays in the processor's cache.
	receive := func() {
		b := h.r.newBatch(h.sig, len(body))
		defer b.release()
		if res, err = h.r.receive(ctx, h.sig, origin, body, json, b, sh); err == nil {
			answer, err = b.response(res, json)
		}
	}
	if h.sig == metricsSignal {
		h.r.gather.do(req.RemoteAddr, len(body), receive)
	} else {
		receive()
	}
	if err == nil {
		err = h.r.sync(h.sig)
	}
	if err != nil {
		return nil, none, err
	}
	return answer, res, nil
}

// spooledBy returns the refusal of an export that is not lost if its sender is a node.
func spooledBy(origin binnacle.Origin, err error) error {
	ref := classify(err)
	ref.isSpooled = origin.Managed
	return ref
}

func senderOf(req *http.Request) Sender {
	peer, _ := netip.ParseAddrPort(req.RemoteAddr) // zero if it is not an IP address
	return Sender{Peer: peer, TLS: req.TLS, Header: req.Header.Get}
}

// writeRefusal answers with a Status in the media type of the request.
//
// Source: OTLP specification, "OTLP/HTTP Response".
func writeRefusal(w http.ResponseWriter, ref *refusal, media string) {
	if ref.retry > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(ref.retry.Seconds()))))
	}
	switch ref.reason {
	case unauthenticated:
		w.Header().Set("WWW-Authenticate", "Bearer")
	case badMedia:
		w.Header().Set("Accept-Encoding", "gzip, zstd, identity")
	}
	body := ref.marshalStatus()
	if media == mediaJSON {
		var err error
		if body, err = protojson.Marshal(ref.status()); err != nil {
			body = []byte("{}")
		}
	}
	writeBody(w, reasons[ref.reason].http, media, body)
}

func writeBody(w http.ResponseWriter, status int, media string, body []byte) {
	w.Header().Set("Content-Type", media)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	w.Write(body) // a client that has left is no error
}
