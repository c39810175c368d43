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
	"net/url"
	"sync/atomic"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/secretfile"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/report/reply"
	"github.com/binnacle-project/binnacle/internal/wait/retry"
)

// maxResponseBytes bounds what is read of a response.
const maxResponseBytes = 4 << 10

// post sends one message. Viewers read its errors, so they hold no URL and no key.
func (r *receiver) post(ctx context.Context, key string, batch []notice) error {
	m := r.message(batch)
	m.routingKey = key
	return r.send(ctx, m)
}

func (r *receiver) send(ctx context.Context, m message) error {
	if r.target.format == formatEmail {
		return r.choices.Load().mailbox.send(ctx, m, r.opts.timeout())
	}
	err := r.postOnce(ctx, m)
	refused, isRefused := errors.AsType[*refusal](err)
	switch {
	case !isRefused:
	case refused.newChat != "" && r.target.format == formatTelegram:
		r.followChat(refused.newChat)
		return r.postOnce(ctx, m)
	case refused.status == http.StatusNotFound && r.target.mayBeDiscordRelay():
		// A relay may serve only the path that was written, or be replaced by one that serves only the other.
		r.keepsPath.Store(!r.keepsPath.Load())
		return r.postOnce(ctx, m)
	}
	return err
}

func (r *receiver) postOnce(ctx context.Context, m message) error {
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
	isStranger := r.target.isStored() && !secreturl.IsPublicService(req.URL)
	if isStranger {
		err = secreturl.WithoutResponse(err)
	}
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if r.target.format == formatDiscord {
		r.pace.delay(discordPause(resp.Header))
	}
	got := reply.Read(resp.StatusCode, body)
	// A program of the operator's may answer with a page. Before a chat, a page is that of a proxy.
	if !got.IsRefusal && !(got.IsWebPage && forPeople(r.target.format)) {
		return nil
	}
	quote := func(words string) string { return secreturl.Quote(words, req, m.routingKey) }
	if isStranger {
		quote = nil
	}
	refused := &refusal{
		status:      got.StatedStatus,
		retryAfter:  max(retry.After(resp.Header, maxRetryAfter), retryAfterIn(body)),
		explanation: got.Explain(quote),
		newChat:     newChatIn(body),
	}
	// Without a version in its path, Discord gives all pauses but this one in milliseconds.
	if pause := discordPause(resp.Header); r.keepsPath.Load() && pause > 0 {
		refused.retryAfter = pause
	}
	if resp.StatusCode == http.StatusGatewayTimeout { // A proxy has stopped waiting for the receiver.
		return fmt.Errorf("%w: %w", errUnconfirmed, refused)
	}
	return refused
}

func (r *receiver) message(batch []notice) message {
	m := message{receiver: r.name, alerts: batch, now: time.Now().UTC(), services: r.opts.Services}
	m.page, m.zone = r.notifier.pageURL(), r.notifier.zone.Load()
	return m
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// address returns the URL of the next request.
func (r *receiver) address() (*url.URL, error) {
	u, err := r.target.address()
	if err == nil && r.target.isOfDiscord(u) && !r.keepsPath.Load() {
		u = withDiscordVersion(u)
	}
	return u, err
}

func (r *receiver) request(ctx context.Context, m message) (*http.Request, error) {
	u, err := r.address()
	if err != nil {
		return nil, err
	}
	body, header, err := r.content(u, m)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = header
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

// content returns the body of a request and its headers. It may change the URL.
func (r *receiver) content(u *url.URL, m message) ([]byte, http.Header, error) {
	if r.target.format == formatNtfy {
		body, header := m.ntfy()
		if hasNtfyPriority(u) {
			header.Del("X-Priority")
		}
		return body, header, nil
	}
	content := formats[r.target.format](m)
	if r.target.format == formatTelegram {
		r.moveTelegramChat(u, content.(object))
	}
	body, err := json.Marshal(content)
	return body, http.Header{"Content-Type": {"application/json"}}, err
}

// refusal is a response that says that a message was not taken.
type refusal struct {
	status      int
	retryAfter  time.Duration
	explanation string
	// newChat is the id that has replaced that of a Telegram group.
	newChat string
}

func (r *refusal) Error() string { return r.explanation }
