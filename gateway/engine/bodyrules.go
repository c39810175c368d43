package engine

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	rss "github.com/krakend/krakend-rss/v2"
	xml "github.com/krakend/krakend-xml/v2"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
	luragin "github.com/luraproject/lura/v2/router/gin"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/routerblock"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
)

func (b *builder) bodyRules(endpoint config.ExtraConfig, timeout time.Duration, cost budget.Cost) *request.UploadRules {
	const status = http.StatusRequestEntityTooLarge
	payload := b.maxPayload(endpoint)
	r := &request.UploadRules{
		Payload: budget.Rule{MaxBytes: cmp.Or(payload, routerblock.Unlimited), Setting: routerblock.KeyMaxPayload, Status: status},
		Held: budget.Rule{
			MaxBytes: routerblock.LimitOr(b.router.Limits.MaxRequestBody, max(payload, defaultMaxBody)), Setting: "max_request_body", Status: status, Cost: cost, Buffered: true,
		},
	}
	if b.Config.ReadTimeout == 0 {
		r.Timeout = timeout + request.ClientSilence
	}
	return r
}

// requestCost returns what an endpoint spends on a request body if it holds it.
func requestCost(e *config.EndpointConfig) budget.Cost {
	var steps []budget.Cost
	add := func(extra config.ExtraConfig, l module.Level) {
		steps = append(steps, budget.Copy)
		if table.Has(extra, l, module.CopiesRequest) {
			steps = append(steps, budget.Copy, budget.Copy)
		}
		for n := range table.Blocks(extra, l) {
			steps = append(steps, n.Decodes...)
		}
	}
	add(e.ExtraConfig, module.AtEndpoint)
	for _, remote := range e.Backend {
		for range max(1, remote.ConcurrentCalls) {
			add(remote.ExtraConfig, module.AtBackend)
		}
	}
	return budget.Sum(steps...)
}

func (b *builder) responseRule(cost budget.Cost) *budget.Rule {
	return &budget.Rule{
		MaxBytes: routerblock.LimitOr(b.router.Limits.MaxResponseBody, defaultMaxBody), Setting: "max_response_body", Status: http.StatusBadGateway, Cost: cost,
	}
}

// responseCost returns what it takes to decode, change and render a backend's response.
func (b *builder) responseCost(remote *config.Backend) budget.Cost {
	cost := budget.JSON
	switch name := strings.ToLower(remote.Encoding); {
	case b.decodesRaw(remote), name == encoding.STRING:
		return budget.Text
	case name == xml.Name, name == rss.Name:
		cost = budget.XML
	}
	e := cmp.Or(b.EndpointOf(remote), &config.EndpointConfig{}) // an agent renders nothing
	for _, extra := range []config.ExtraConfig{e.ExtraConfig, remote.ExtraConfig} {
		if routing.ProxySetting(extra, "flatmap_filter") != nil || table.Has(extra, module.AnyLevel, module.CopiesResponse) {
			cost = budget.Sum(cost, budget.Tree)
		}
	}
	if e.OutputEncoding == luragin.YAML || e.OutputEncoding == luragin.NEGOTIATE {
		cost = budget.Sum(cost, budget.YAML)
	}
	return cost
}

func (b *builder) boundServiceBodies(_ *module.Env, r *gin.Engine) {
	r.Use(request.Receiving(b.bodyRules(nil, b.Config.Timeout, budget.Text), false))
}

func (b *builder) boundBodies(_ *module.Env, e *config.EndpointConfig) gin.HandlerFunc {
	return request.Receiving(b.bodyRules(e.ExtraConfig, e.Timeout, requestCost(e)), true)
}
