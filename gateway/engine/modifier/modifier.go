// Package modifier changes requests to backends and their answers as
// modifier/martian of KrakenD says, by the modifiers of google/martian. It
// belongs to package engine, which gives it the block and the requests.
package modifier

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/google/martian/v3"
	"github.com/google/martian/v3/parse"
	"github.com/luraproject/lura/v2/transport/http/client"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
)

// Modifier is one block, ready to be used by many requests at a time.
type Modifier struct {
	request  martian.RequestModifier  // nil is none
	response martian.ResponseModifier // nil is none
	access   *node.Access
}

// Restrict limits the files that m serves. It must be called before the first request.
func (m *Modifier) Restrict(a *node.Access) { m.access = a }

// Parse reads a block. It returns what is wrong, and where; then there is no
// Modifier.
func Parse(block any) (*Modifier, []Fault) {
	register()
	if faults := check(block); len(faults) > 0 {
		return nil, faults
	}
	raw, err := json.Marshal(block)
	if err != nil {
		return nil, []Fault{{Err: err}}
	}
	r, err := parse.FromJSON(raw)
	if err != nil {
		return nil, []Fault{{Err: err}}
	}
	return &Modifier{request: r.RequestModifier(), response: r.ResponseModifier()}, nil
}

// Executor lets next send the modified request, and modifies its answer.
func (m *Modifier) Executor(next client.HTTPRequestExecutor) client.HTTPRequestExecutor {
	return func(ctx context.Context, req *http.Request) (*http.Response, error) {
		if req.Body == nil {
			req.Body = http.NoBody // modifiers close it
		}
		if m.request != nil {
			if err := m.request.ModifyRequest(req); err != nil {
				return nil, err
			}
		}
		var resp *http.Response
		if answersItself(req) {
			resp = &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody}
		} else {
			var err error
			if resp, err = next(ctx, req); err != nil {
				return nil, err
			}
		}
		if m.response == nil {
			return resp, nil
		}
		return m.modify(resp, req)
	}
}

// modify changes the answer to req. A new body brings its length with it; from
// KrakenD the client gets the old one's, and half an answer.
func (m *Modifier) modify(resp *http.Response, req *http.Request) (*http.Response, error) {
	// Modifiers cut the ranges that a client asks for out of a new body, and
	// trust their bounds.
	resp.Request = req.Clone(context.WithValue(req.Context(), accessKey{}, m.access))
	resp.Request.Header.Del("Range")
	length := resp.ContentLength
	if err := m.response.ModifyResponse(resp); err != nil {
		resp.Body.Close()
		return nil, err
	}
	if resp.ContentLength != length && resp.Header.Get("Content-Length") != "" {
		resp.Header.Set("Content-Length", strconv.FormatInt(resp.ContentLength, 10))
	}
	return resp, nil
}
