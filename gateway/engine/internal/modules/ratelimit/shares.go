package ratelimit

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/gin-gonic/gin"
	ratelimit "github.com/krakend/krakend-ratelimit/v3"
	limitproxy "github.com/krakend/krakend-ratelimit/v3/proxy"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/grouplimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// keyScope stands beside max_rate. With scopeGroup the rate is that of the whole group. A
// gateway that does not know the key applies the rate on each node.
const (
	keyScope   = "@scope"
	scopeNode  = "node"
	scopeGroup = "group"
)

// errOverShare has the text of other limits. It does not wrap their error, which has another reason.
var errOverShare = failure.Mark(reason.RateLimitShare, errors.New(ratelimit.ErrLimited.Error()))

func isGroupLimit(block any) bool {
	m, _ := block.(map[string]any)
	return m[keyScope] == scopeGroup
}

// groupBucket returns the node's bucket of a limit of the group. One request to the endpoint takes
// cost tokens.
func groupBucket(env *module.Env, path string, id api.LimitID, rate float64, size uint64, cost int) *grouplimit.Bucket {
	id.Path = env.Scope.Masker().Route(id.Path) // the manager gets it
	if env.AddGroupLimit(api.GroupLimit{LimitID: id, Rate: rate / float64(cost)}) == api.MaxGroupLimits+1 {
		env.Fault(path+"/"+keyScope, "more than %d limits are declared for the group; make some of them per-node limits, or use Redis", api.MaxGroupLimits)
	}
	return module.Keep(env, func() (*grouplimit.Bucket, func()) { return env.Group.Shares.Open(id, rate, size) }, id, rate, size)
}

// endpointShare refuses the requests to e that exceed the node's share.
func endpointShare(env *module.Env, path string, e *config.EndpointConfig, rate float64, size uint64) limitStep {
	bucket := groupBucket(env, path, api.LimitID{Method: strings.ToUpper(e.Method), Path: routing.Template(e.Endpoint)}, rate, size, 1)
	return func(c *gin.Context) bool {
		return bucket.Allow() || refuse(c, http.StatusServiceUnavailable, errOverShare)
	}
}

// backendShare refuses the calls to a backend that exceed the node's share.
func backendShare(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	block, path, _ := env.Block(remote, nsProxyLimit)
	c, err := limitproxy.ConfigGetter(remote.ExtraConfig)
	if err != nil || c.MaxRate <= 0 || !isGroupLimit(block) || math.IsInf(c.MaxRate, 0) { // every has a fault
		return next
	}
	id := api.LimitID{Method: strings.ToUpper(remote.ParentEndpointMethod), Path: routing.Template(remote.ParentEndpoint), Backend: backendNumber(env.Path(remote))}
	bucket := groupBucket(env, path, id, c.MaxRate, capacity(c.Capacity, c.MaxRate), max(remote.ConcurrentCalls, 1))
	return env.Limiting(remote, func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if !bucket.Allow() {
			return nil, errOverShare
		}
		return next(ctx, r)
	}, next)
}

// backendNumber returns the position, from 1, of the backend at a JSON pointer.
func backendNumber(pointer string) int {
	index, _ := strconv.Atoi(pointer[strings.LastIndexByte(pointer, '/')+1:]) // the builder has written it
	return index + 1
}
