package heartbeat

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

// maxResponseBytes bounds what is read of a response.
const maxResponseBytes = 4 << 10

// response is what a watchdog has answered.
type response struct {
	status      int
	isWebPage   bool
	body        string
	explanation string // holds no secret
}

// call sends one heartbeat. Viewers read its errors, so they hold no URL and no token.
//
// Gatus takes only POST. Healthchecks and Uptime Kuma take both POST and GET, but early versions of
// Uptime Kuma take only GET.
func (h *Heart) call(ctx context.Context) error {
	posted, err := h.request(ctx, http.MethodPost)
	if err != nil {
		return err
	}
	mayNeedGET := posted.status == http.StatusMethodNotAllowed || posted.status == http.StatusNotFound && posted.isWebPage
	if !mayNeedGET {
		return posted.err()
	}
	got, err := h.request(ctx, http.MethodGet)
	if err != nil {
		return err
	}
	if got.isWebPage { // A watchdog's own page answers for any wrong path.
		return posted.err()
	}
	return got.err()
}

func (h *Heart) request(ctx context.Context, method string) (response, error) {
	u, token, err := h.watchdog()
	if err != nil {
		return response{}, err
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return response{}, secreturl.WithoutURL(err)
	}
	req.Header.Set("User-Agent", "binnacle/"+binnacle.Version)
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := secreturl.Do(h.client, req)
	isStored := !h.opts.IsSet()
	if isStored {
		err = secreturl.WithoutResponse(err)
	}
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes)) // The status decides if the body is cut.
	got := response{
		status:    resp.StatusCode,
		isWebPage: strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"),
		body:      string(body),
	}
	if !isStored { // The response of any server could tell of the manager's network.
		got.explanation = secreturl.Explanation(string(body), req, "")
	}
	return got, nil
}

// watchdog returns the URL to call, and its token or "".
func (h *Heart) watchdog() (u *url.URL, token string, err error) {
	if !h.opts.IsSet() {
		u, err = secreturl.Parse(h.stored.URL)
		return u, h.stored.Token, err
	}
	if u, err = h.opts.address(); err != nil {
		return nil, "", err
	}
	token, err = h.opts.token()
	return u, token, err
}

// err returns nil if the watchdog has recorded the heartbeat.
func (r response) err() error {
	if r.status/100 == 2 && !deniesSuccess(r.body) {
		return nil
	}
	text := fmt.Sprintf("the response was %d %s", r.status, http.StatusText(r.status))
	if r.status/100 == 3 {
		return errors.New(text + ": redirects are not followed, so use the final URL")
	}
	switch {
	case r.explanation != "":
		text += ": " + r.explanation
	case r.status/100 == 2:
		text += ", but the watchdog does not know this check"
	}
	return errors.New(text)
}

// deniesSuccess reports whether the body of a successful response says that nothing was recorded.
// Healthchecks does that for an unknown check, and Uptime Kuma says so in JSON.
func deniesSuccess(body string) bool {
	var result struct {
		OK *bool `json:"ok"`
	}
	if json.Unmarshal([]byte(body), &result) == nil && result.OK != nil {
		return !*result.OK
	}
	return strings.HasPrefix(body, "OK (not found)")
}
