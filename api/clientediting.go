package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"

	"github.com/binnacle-project/binnacle"
)

func groupPath(g binnacle.Group, rest string) string {
	return "/v1/groups/" + url.PathEscape(string(g)) + rest
}

func endpointPath(g binnacle.Group, method, path string) string {
	segments := append([]string{method}, strings.Split(strings.TrimPrefix(path, "/"), "/")...)
	for i, s := range segments {
		segments[i] = url.PathEscape(s)
	}
	return groupPath(g, "/endpoints/"+strings.Join(segments, "/"))
}

// GroupConfig calls GET /v1/groups/{g}/config: the text of a revision as it was
// written. Revision 0 means the current one.
func (c *Client) GroupConfig(ctx context.Context, g binnacle.Group, n binnacle.Revision) (text []byte, etag string, err error) {
	return c.tagged(ctx, groupPath(g, "/config?revision="+n.String()))
}

// PutConfig calls PUT /v1/groups/{g}/config. It needs o.IfMatch.
func (c *Client) PutConfig(ctx context.Context, g binnacle.Group, text []byte, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPut, groupPath(g, "/config"), raw(text), o)
}

// PatchConfig calls PATCH /v1/groups/{g}/config with a JSON Patch, which is an
// array, or a JSON Merge Patch.
func (c *Client) PatchConfig(ctx context.Context, g binnacle.Group, patch []byte, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPatch, groupPath(g, "/config"), raw(patch), o)
}

// Sources calls GET /v1/groups/{g}/sources. Revision 0 means the current one.
func (c *Client) Sources(ctx context.Context, g binnacle.Group, n binnacle.Revision) (Sources, error) {
	return call[Sources](ctx, c, http.MethodGet, groupPath(g, "/sources?revision="+n.String()), nil)
}

// PutSources calls PUT /v1/groups/{g}/sources: the manager renders them. It needs
// o.IfMatch.
func (c *Client) PutSources(ctx context.Context, g binnacle.Group, s Sources, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPut, groupPath(g, "/sources"), s, o)
}

// Endpoints calls GET /v1/groups/{g}/endpoints.
func (c *Client) Endpoints(ctx context.Context, g binnacle.Group) (EndpointList, error) {
	return call[EndpointList](ctx, c, http.MethodGet, groupPath(g, "/endpoints"), nil)
}

// Endpoint calls GET /v1/groups/{g}/endpoints/{method}/{path}. The ETag changes
// only when this endpoint does.
func (c *Client) Endpoint(ctx context.Context, g binnacle.Group, method, path string) (endpoint []byte, etag string, err error) {
	return c.tagged(ctx, endpointPath(g, method, path))
}

// PutEndpoint calls PUT /v1/groups/{g}/endpoints/{method}/{path}.
func (c *Client) PutEndpoint(ctx context.Context, g binnacle.Group, method, path string, endpoint []byte, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPut, endpointPath(g, method, path), raw(endpoint), o)
}

// PatchEndpoint is PatchConfig for one endpoint.
func (c *Client) PatchEndpoint(ctx context.Context, g binnacle.Group, method, path string, patch []byte, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodPatch, endpointPath(g, method, path), raw(patch), o)
}

// RemoveEndpoint calls DELETE /v1/groups/{g}/endpoints/{method}/{path}.
func (c *Client) RemoveEndpoint(ctx context.Context, g binnacle.Group, method, path string, o EditOptions) (Edited, error) {
	return c.edit(ctx, http.MethodDelete, endpointPath(g, method, path), nil, o)
}

// SetGit marks a group as managed in git at a web address. An empty one removes
// the mark.
func (c *Client) SetGit(ctx context.Context, g binnacle.Group, address string) error {
	method, body := http.MethodPut, any(GitLink{URL: address})
	if address == "" {
		method, body = http.MethodDelete, nil
	}
	_, err := call[json.RawMessage](ctx, c, method, groupPath(g, "/git"), body)
	return err
}

// RequirePreview sets whether the rollouts of a group need a preview.
func (c *Client) RequirePreview(ctx context.Context, g binnacle.Group, on bool) error {
	method := http.MethodDelete
	if on {
		method = http.MethodPut
	}
	_, err := call[json.RawMessage](ctx, c, method, groupPath(g, "/require-preview"), nil)
	return err
}

// RequireLivePreview makes the rollouts of a group need a preview, which may repeat reads against backends.
func (c *Client) RequireLivePreview(ctx context.Context, g binnacle.Group) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPut, groupPath(g, "/require-preview?live_calls=true"), nil)
	return err
}

// SetAside keeps a revision out of later edits, until a rollout names it.
func (c *Client) SetAside(ctx context.Context, g binnacle.Group, n binnacle.Revision) error {
	_, err := call[json.RawMessage](ctx, c, http.MethodPost, groupPath(g, "/revisions/"+n.String()+"/set-aside"), nil)
	return err
}

// RevisionETag is the ETag of a revision's configuration and sources.
func RevisionETag(n binnacle.Revision) string { return `"` + n.String() + `"` }

func (c *Client) tagged(ctx context.Context, path string) (body []byte, etag string, err error) {
	body, header, err := c.exchange(ctx, http.MethodGet, path, nil, nil)
	return body, header.Get("ETag"), err
}

func (c *Client) edit(ctx context.Context, method, path string, body any, o EditOptions) (Edited, error) {
	header := http.Header{}
	if o.IfMatch != "" {
		header.Set("If-Match", o.IfMatch)
	}
	if o.CreateOnly {
		header.Set("If-None-Match", "*")
	}
	return callWith[Edited](ctx, c, method, path+"?"+o.query().Encode(), body, header)
}
