package engine

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/wildcard"
	"github.com/binnacle-project/binnacle/internal/reason"
)

// checkingPaths refuses a call if a claim or an earlier response would redirect the path of its
// url_pattern. checkParams does the same for the endpoint's own parameters.
func checkingPaths(next proxy.BackendFactory) proxy.BackendFactory {
	return func(remote *config.Backend) proxy.Proxy {
		p := next(remote)
		path, _, _ := strings.Cut(remote.URLPattern, "?")
		var names []string
		for _, m := range luraParam.FindAllStringSubmatch(path, -1) {
			// In /{resp0_next}, an earlier backend supplies the whole target.
			whole := strings.TrimPrefix(remote.URLPattern, "/") == m[0]
			if strings.HasPrefix(m[1], "JWT.") || responseParam.MatchString(m[1]) && !whole {
				names = append(names, m[1])
			}
		}
		if names == nil {
			return p
		}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			for _, name := range names {
				if leavesSegment(r.Params[name]) {
					return nil, failure.Mark(reason.BadRequest, fmt.Errorf("the value of {%s} in the path has ?, # or a dot segment", name))
				}
			}
			return p(ctx, r)
		}
	}
}

// leavesSegment reports whether a value in a path would end the path, or climb out of its place.
func leavesSegment(value string) bool {
	if strings.ContainsAny(value, "?#") || wildcard.Climbs(value) {
		return true
	}
	if decoded, err := url.PathUnescape(value); err == nil {
		value = decoded
	}
	for segment := range strings.SplitSeq(value, "/") {
		if segment == "." || segment == ".." {
			return true
		}
	}
	return false
}
