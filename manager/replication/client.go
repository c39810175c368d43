package replication

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/binnacle-project/binnacle/manager/peering"
)

// maxSilence is how long a peer may send nothing of a page or a status.
const maxSilence = 3 * time.Second

// errStarting says that a peer does not serve the routes of replication yet.
var errStarting = errors.New("it is still starting")

// call makes a request of a peer and gives the body of a good answer to read. It may
// take any time, but fails once the peer has been silent for too long.
func (r *Replicator) call(ctx context.Context, p peering.Peer, method, path string, body []byte, silence time.Duration, read func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watchdog := time.AfterFunc(silence, func() { cancel(fmt.Errorf("no response for %v", silence)) })
	defer watchdog.Stop()
	req, err := http.NewRequestWithContext(ctx, method, "https://"+p.Addr+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := r.o.Group.Client().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return errStarting
	} else if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 512))
		return fmt.Errorf("%s %s returned %s: %s", method, path, resp.Status, bytes.TrimSpace(text))
	}
	return read(watchedReader{resp.Body, watchdog, silence})
}

// watchedReader runs a watchdog during each read.
type watchedReader struct {
	io.Reader
	watchdog *time.Timer
	silence  time.Duration
}

func (w watchedReader) Read(b []byte) (int, error) {
	w.watchdog.Reset(w.silence)
	defer w.watchdog.Stop()
	return w.Reader.Read(b)
}

// fetchPage returns an encoded page, and when it began to arrive.
func (r *Replicator) fetchPage(ctx context.Context, p peering.Peer, ask logRequest) (page []byte, received time.Time, err error) {
	body, err := json.Marshal(ask)
	if err != nil {
		return nil, received, err
	}
	err = r.call(ctx, p, http.MethodPost, logPath, body, maxSilence, func(answer io.Reader) (err error) {
		received = time.Now()
		page, err = io.ReadAll(io.LimitReader(answer, fullPageBytes+maxFrameBytes))
		return err
	})
	return page, received, err
}

func (r *Replicator) fetchStatus(ctx context.Context, p peering.Peer) (*status, error) {
	var s status
	if err := r.call(ctx, p, http.MethodGet, statusPath, nil, maxSilence, func(answer io.Reader) error {
		return json.NewDecoder(io.LimitReader(answer, 1<<20)).Decode(&s)
	}); err != nil {
		return nil, err
	}
	return &s, nil
}
