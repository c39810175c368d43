package quota

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

// A bill goes with a request from its handler to its proxies, which cannot see the client's request.
// It notes what the backends have done, because filters, scripts and conditions can hide that.
type bill struct {
	accounts map[*attachment]account // at backends; it does not change
	weight   int64                   // of the endpoint's response

	mu     sync.Mutex // guards what follows
	worked []*config.Backend
	stated map[source]int64
}

type billKey struct{}

// A source is a backend that can state a weight for a quota.
type source struct {
	quota  *attachment
	remote *config.Backend
}

// hasWorked reports whether a backend has responded. nil stands for any but a shadow.
func (b *bill) hasWorked(remote *config.Backend) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.worked, func(r *config.Backend) bool { return r == remote || remote == nil && !routing.IsShadow(r) })
}

// state notes the weight in the response of a backend, if it is one.
func (b *bill) state(s source, value any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if n, ok := weightOf(value); ok {
		if b.stated == nil {
			b.stated = map[source]int64{}
		}
		b.stated[s] = n
	}
}

// weigh returns what a response says that it costs, or else what its backends have stated, or else 1.
func (b *bill) weigh(a *attachment, resp *proxy.Response) (sum int64) {
	if n, ok := weightOf(a.weightIn(resp)); ok {
		return n
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	least := int64(1)
	for s, n := range b.stated {
		if s.quota == a {
			sum, least = sum+n, 0
		}
	}
	return max(sum, least)
}

func weightOf(value any) (int64, bool) {
	if value == nil {
		return 0, false
	}
	n, err := strconv.ParseFloat(fmt.Sprint(value), 64)
	return int64(math.Ceil(min(n, maxAmount))), err == nil && n >= 0
}

// weightIn returns the value that weight_key names, or nil.
func (a *attachment) weightIn(resp *proxy.Response) any {
	switch {
	case resp == nil || a.WeightKey == "":
		return nil
	case a.WeightStrategy == "header":
		return http.Header(resp.Metadata.Headers).Get(a.WeightKey)
	}
	return fieldAt(resp.Data, a.WeightKey)
}

// fieldAt returns the field with this name. If there is none, dots lead into nested objects.
func fieldAt(data map[string]any, name string) any {
	first, rest, _ := strings.Cut(name, ".")
	if inner, ok := data[first].(map[string]any); ok && data[name] == nil {
		return fieldAt(inner, rest)
	}
	return data[name]
}

// quotasOver returns the quotas that pay for the calls to a backend.
func quotasOver(env *module.Env, remote *config.Backend) []*attachment {
	all := module.Once(env, serviceQuota)
	over := []*attachment{all.of(env, remote)}
	if e := env.EndpointOf(remote); e != nil && !routing.IsShadow(remote) {
		over = append(over, all.of(env, e), all.of(env, nil))
	}
	return slices.DeleteFunc(over, func(a *attachment) bool { return a == nil })
}

// delivering notes the responses of a backend before scripts and conditions get them.
func delivering(env *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	quotas := quotasOver(env, remote)
	if len(quotas) == 0 {
		return next
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		resp, err := next(ctx, r)
		if b, ok := ctx.Value(billKey{}).(*bill); ok && err == nil {
			for _, a := range quotas {
				b.state(source{a, remote}, a.weightIn(resp))
			}
			b.mu.Lock()
			defer b.mu.Unlock()
			b.worked = append(b.worked, remote)
		}
		return resp, err
	}
}

// weighingData notes the weights in the data of a backend before it is filtered.
func weighingData(env *module.Env, remote *config.Backend) func(context.Context, map[string]any) {
	keys := map[*attachment][]string{}
	for _, a := range quotasOver(env, remote) {
		if a.WeightKey != "" && a.WeightStrategy != "header" {
			keys[a] = []string{a.WeightKey, unformatted(remote, a.WeightKey)}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return func(ctx context.Context, data map[string]any) {
		b, ok := ctx.Value(billKey{}).(*bill)
		for a, names := range keys {
			for i := 0; ok && i < len(names); i++ {
				b.state(source{a, remote}, fieldAt(data, names[i]))
			}
		}
	}
}

// unformatted returns the name that a field has before the group, mapping and target of a backend.
func unformatted(remote *config.Backend, name string) string {
	name = strings.TrimPrefix(name, remote.Group+".")
	first, _, _ := strings.Cut(name, ".")
	for from, to := range remote.Mapping {
		if to == first {
			name = from + name[len(first):]
			break
		}
	}
	return strings.TrimPrefix(remote.Target+"."+name, ".")
}
