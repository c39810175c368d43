package heartbeat

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/alerting/lastcall"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
	"github.com/binnacle-project/binnacle/internal/report/reply"
)

// maxResponseBytes bounds what is read of a response.
const maxResponseBytes = 4 << 10

// response is what a watchdog has answered.
type response struct {
	reply.Reply
	// isHTML is set if it says so. A short page is no document.
	isHTML bool
	// quote is nil if its words must stay hidden.
	quote func(words string) string
}

// call sends one heartbeat. Viewers read its errors, so they hold no URL and no token.
//
// Gatus takes only POST. Healthchecks and Uptime Kuma take both POST and GET, but early versions of
// Uptime Kuma take only GET.
func (h *Heart) call(ctx context.Context, w watchdog) error {
	posted, err := h.request(ctx, w, http.MethodPost)
	if err != nil {
		return err
	}
	mayNeedGET := posted.Status == http.StatusMethodNotAllowed || posted.Status == http.StatusNotFound && posted.isHTML
	if !mayNeedGET {
		return posted.err()
	}
	got, err := h.request(ctx, w, http.MethodGet)
	if err != nil {
		return err
	}
	if got.isHTML { // A watchdog's own page answers for any wrong path.
		return posted.err()
	}
	return got.err()
}

func (h *Heart) request(ctx context.Context, w watchdog, method string) (response, error) {
	req, err := http.NewRequestWithContext(ctx, method, w.url, nil)
	if err != nil {
		return response{}, secreturl.WithoutURL(err)
	}
	req.Header.Set("User-Agent", "binnacle/"+binnacle.Version)
	if w.token != "" {
		req.Header.Set("Authorization", "Bearer "+w.token)
	}
	resp, err := secreturl.Do(h.client, req)
	isStranger := w.isStored && !secreturl.IsPublicService(req.URL)
	if isStranger {
		err = secreturl.WithoutResponse(err)
	}
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes)) // The status decides if the body is cut.
	got := response{Reply: reply.Read(resp.StatusCode, body), isHTML: strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html")}
	if !isStranger {
		got.quote = func(words string) string { return secreturl.Quote(words, req, "") }
	}
	return got, nil
}

// err returns nil if the watchdog has recorded the heartbeat.
func (r response) err() error {
	if !r.IsRefusal {
		return nil
	}
	return errors.New(r.Explain(r.quote))
}

// A watchdog is where a heartbeat goes.
type watchdog struct {
	url, token string
	isStored   bool
}

// watchdog returns the present one. With an error, it has what could be read.
func (h *Heart) watchdog() (watchdog, error) {
	if !h.opts.IsSet() {
		stored := h.opts.Stored()
		return watchdog{url: stored.URL, token: stored.Token, isStored: true}, nil
	}
	u, err := h.opts.address()
	if err != nil {
		return watchdog{}, err
	}
	token, err := h.opts.token()
	return watchdog{url: u.String(), token: token}, err
}

func (w watchdog) address() lastcall.Address {
	return lastcall.AddressOf("heartbeat", w.url, w.token, strconv.FormatBool(w.isStored))
}
