package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// maxResponseBytes bounds what is read of a response. Its status decides.
const maxResponseBytes = 4 << 10

// post sends one message. Viewers read its errors, so they hold no URL and no key.
func (r *receiver) post(ctx context.Context, key string, batch []notice) error {
	m := r.message(batch)
	m.routingKey = key
	if r.target.format == formatEmail {
		return r.target.mailbox.send(ctx, m, r.opts.timeout())
	}
	if err := r.pace.wait(ctx, chatLimits[r.target.format].pause); err != nil {
		return err
	}
	var isWritten atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		WroteRequest: func(info httptrace.WroteRequestInfo) { isWritten.Store(info.Err == nil) },
	})
	req, err := r.request(ctx, m)
	if err != nil {
		return secreturl.WithoutURL(err)
	}
	resp, err := secreturl.Do(r.client, req)
	if isTimeout(err) && isWritten.Load() {
		return timeoutError(r.opts.timeout())
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if r.target.format == formatDiscord {
		r.pace.delay(discordPause(resp.Header))
	}
	if resp.StatusCode/100 == 2 {
		return nil
	}
	refused := &refusal{
		status:      resp.StatusCode,
		retryAfter:  max(retry.After(resp.Header, maxRetryAfter), retryAfterIn(body)),
		explanation: secreturl.Explanation(string(body), req, key),
	}
	if resp.StatusCode == http.StatusGatewayTimeout { // A proxy has stopped waiting for the receiver.
		return fmt.Errorf("%w: %w", errUnconfirmed, refused)
	}
	return refused
}

func (r *receiver) message(batch []notice) message {
	return message{receiver: r.name, page: r.opts.PageURL, alerts: batch, now: time.Now().UTC()}
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

func (r *receiver) request(ctx context.Context, m message) (*http.Request, error) {
	u, err := r.target.address()
	if err != nil {
		return nil, err
	}
	content := formats[r.target.format](m)
	if r.target.format == formatTelegram {
		moveTelegramChat(u, content.(object))
	}
	body, err := json.Marshal(content)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "binnacle/"+binnacle.Version)
	if r.target.tokenFile != "" {
		token, err := secretfile.Word(r.target.tokenFile)
		if err != nil {
			return nil, err
		}
		req.Header.Set("Authorization", "Bearer "+token)
	}
	return req, nil
}

// refusal is an answer other than 2xx.
type refusal struct {
	status      int
	retryAfter  time.Duration
	explanation string
}

func (r *refusal) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("the response was %d %s: %s", r.status, http.StatusText(r.status), r.explanation), ": ")
}
