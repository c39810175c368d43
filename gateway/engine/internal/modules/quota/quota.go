// Package quota is the module of governance/processors and governance/quota, which count the
// requests of each client in calendar periods on Redis.
package quota

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules/ratelimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/redislimit"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/request"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/tier"
)

const nsProcessors, nsQuota = "governance/processors", "governance/quota"

const keyPrefix = "@ipv6_prefix"

// Module is the row of the table.
var Module = module.Module{
	Namespaces: []module.Namespace{{
		Name: nsProcessors, Levels: module.AtService, Enterprise: true, Shape: processorsShape{}, Preview: module.Stateful,
		Note: "declares [quotas](quotas.md). Periods follow UTC. Keys in Redis are always hashed, and counts of KrakenD Enterprise are not taken over",
		Unread: []module.Unread{
			module.Ignore("every request asks Redis, so that a reset holds at once", "rejecter_cache", "deny_queue_size", "deny_queue_flush_interval", "deny_queue_flush_threshold"),
			module.Ignore("Redis is tried again once a second, without end", "on_failure_backoff_strategy", "on_failure_max_retries"),
		},
		Help: map[string]string{"quotas": "Each has a name, the connection_name of a Redis, and rules with their limits."},
	}, {
		Name: nsQuota, Levels: module.AtService | module.AtEndpoint | module.AtBackend, Enterprise: true, Shape: quotaShape{}, Preview: module.Stateful,
		Note:  "[charges a quota](quotas.md). Health checks and requests that the gateway rejects are free",
		Check: checkAddresses, Stateless: matchTiers, Own: []module.Key{{Name: keyPrefix, Help: "Counts IPv6 addresses by a prefix of this length, in a tier with the strategy ip.", In: []string{"tiers"}}},
		Traits: module.Guards | module.ChargesQuota, FastIf: func(block any) bool { return !weighsBody(block) },
		StreamObstacle: func(block any) string { return map[bool]string{true: "weight_key"}[weighsBody(block)] },
		Help: map[string]string{
			"quota_name":              "The name of a quota in governance/processors.",
			"tier_key":                "The header that holds the tier. Fill it by propagate_claims or propagate_role.",
			"tiers":                   "The first tier that matches names the rule, and how clients are identified.",
			"on_unmatched_tier_allow": "Lets requests without a tier pass free. By default they get 400.",
			"weight_key":              "The field or header of the response that says how much to charge.",
		},
	}},
	Setup: func(env *module.Env) { module.Once(env, serviceQuota) },
	Steps: []module.Step{
		{Phase: module.Charge, Handler: charging},
		{Phase: module.Weigh, Proxy: weighing},
		{Phase: module.ChargeBackend, Backend: chargingBackend},
		{Phase: module.Deliver, Backend: delivering},
	},
	Decoded: weighingData,
	Reason:  reasonOf,
}

type processorsShape struct {
	Quotas []struct {
		Name           string `json:"name"`
		ConnectionName string `json:"connection_name"`
		HashKeys       bool   `json:"hash_keys"`
		OnFailureAllow bool   `json:"on_failure_allow"`
		Rules          []struct {
			Name   string  `json:"name"`
			Limits []limit `json:"limits"`
		} `json:"rules"`
	} `json:"quotas"`
}

type limit struct {
	Amount *float64 `json:"amount"`
	Unit   string   `json:"unit"`
}

type quotaShape struct {
	QuotaName      string `json:"quota_name"`
	TierKey        string `json:"tier_key"`
	AllowUnmatched bool   `json:"on_unmatched_tier_allow"`
	DisableHeaders bool   `json:"disable_quota_headers"`
	WeightKey      string `json:"weight_key"`
	WeightStrategy string `json:"weight_strategy"`
	Tiers          []struct {
		tier.Shape
		RuleName string `json:"rule_name"`
		Strategy string `json:"strategy"`
		Key      string `json:"key"`
		Prefix   any    `json:"@ipv6_prefix"`
	} `json:"tiers"`
}

func checkAddresses(s *module.Survey, path string, _ module.Level, block any) {
	object, _ := block.(map[string]any)
	for path, t := range module.Objects(path, object, "tiers") {
		byAddress := strings.EqualFold(fmt.Sprint(t["strategy"]), "ip")
		key, _ := t["key"].(string)
		if byAddress {
			ratelimit.AdviseOnAddresses(s, path, key)
		}
		if t[keyPrefix] != nil && (!byAddress || ratelimit.IPv6Prefix(t) == 0) {
			s.Advise(path+"/"+keyPrefix, `@ipv6_prefix has no effect unless it is a number from 1 to 128 beside "strategy": "ip"`)
		}
	}
}

// matchTiers returns what refuses the requests that match no tier of a block.
func matchTiers(env *module.Env, path string, block any) func(*gin.Context) bool {
	var s quotaShape
	if block == nil || module.Decode(block, &s) != nil || s.AllowUnmatched {
		return nil
	}
	tiers := tier.NewList[struct{}](env, path, s.TierKey, len(s.Tiers))
	for i, t := range s.Tiers {
		tiers.Add(env, fmt.Sprintf("%s/tiers/%d", path, i), t.Shape, struct{}{})
	}
	return func(c *gin.Context) bool {
		_, ok := tiers.Find(c.GetHeader(s.TierKey))
		if !ok {
			request.Fail(c, noTier.reason, fmt.Errorf("%w by the header %s, which tier_key names", noTier, s.TierKey))
			c.AbortWithStatus(noTier.status)
		}
		return ok
	}
}

func weighsBody(block any) bool {
	var c quotaShape
	return module.Decode(block, &c) == nil && c.WeightKey != "" && c.WeightStrategy != "header"
}

// maxAmount keeps counts exact in the numbers of Lua.
const maxAmount = 1e15

// window returns the period of l around now. Its Start is zero if the unit is not known.
func (l limit) window(now time.Time) redislimit.Window {
	w := redislimit.Window{Unit: l.Unit, Amount: int64(*l.Amount)}
	year, month, _ := now.UTC().Date()
	switch l.Unit {
	case "month":
		w.Start = time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
		w.End = w.Start.AddDate(0, 1, 0)
	case "year":
		w.Start = time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)
		w.End = w.Start.AddDate(1, 0, 0)
	default:
		if length, ok := lengths[l.Unit]; ok {
			w.Start = now.UTC().Truncate(length) // the zero time is midnight before a Monday
			w.End = w.Start.Add(length)
		}
	}
	return w
}

var lengths = map[string]time.Duration{"second": time.Second, "minute": time.Minute, "hour": time.Hour, "day": 24 * time.Hour, "week": 7 * 24 * time.Hour}

// A processor is one of the quotas that the service declares.
type processor struct {
	name           string
	rules          map[string][]limit
	onFailureAllow bool
	redis          ratelimit.Redis
	counter        *redislimit.Counter // nil in a check
}

type processors map[string]*processor

func readProcessors(env *module.Env) processors {
	var c processorsShape
	all := processors{}
	path, _ := env.Read(nil, nsProcessors, &c)
	for i, q := range c.Quotas {
		path := fmt.Sprintf("%s/quotas/%d", path, i)
		if q.Name == "" || all[q.Name] != nil {
			env.Fault(path+"/name", "want a name that no other quota has, found %q", q.Name)
		}
		p := &processor{name: q.Name, rules: map[string][]limit{}, onFailureAllow: q.OnFailureAllow, redis: ratelimit.Connect(env, path, q.ConnectionName)}
		all[q.Name] = p
		if p.redis.Conn != nil {
			p.counter = p.redis.Conn.Counter(q.Name)
		}
		for j, rule := range q.Rules {
			path := fmt.Sprintf("%s/rules/%d", path, j)
			if _, taken := p.rules[rule.Name]; taken || rule.Name == "" {
				env.Fault(path+"/name", "want a name that no other rule of the quota has, found %q", rule.Name)
			}
			p.rules[rule.Name] = rule.Limits
			checkLimits(env, path+"/limits", rule.Limits)
		}
	}
	return all
}

func checkLimits(env *module.Env, path string, limits []limit) {
	if len(limits) == 0 {
		env.Fault(path, "want a list of at least one limit, each with amount and unit")
	}
	for i, l := range limits {
		switch path := fmt.Sprintf("%s/%d", path, i); {
		case l.Amount == nil || *l.Amount < 0 || *l.Amount > maxAmount:
			env.Fault(path+"/amount", "want an amount from 0 to 1e15")
		case l.window(time.Now()).Start.IsZero():
			env.Fault(path+"/unit", "want second, minute, hour, day, week, month or year: found %q", l.Unit)
		}
	}
}

// An attachment is one governance/quota block.
type attachment struct {
	quotaShape
	*processor
	path  string
	tiers *tier.List[*plan]
	plans []*plan
	// advised says that the file has been told of a key that clients choose.
	advised bool
}

// A plan is one tier of an attachment.
type plan struct {
	tier.Shape
	of     *attachment
	limits []limit
	client ratelimit.Identifier
}

func (p *plan) windows(now time.Time) []redislimit.Window {
	windows := make([]redislimit.Window, len(p.limits))
	for i, l := range p.limits {
		windows[i] = l.window(now)
	}
	return windows
}

// attachments are those of a build, by their owners. The owner of the service's is nil.
type attachments struct {
	byOwner map[any]*attachment
	all     []*attachment
}

func serviceQuota(env *module.Env) *attachments {
	module.Once(env, readProcessors)
	all := &attachments{byOwner: map[any]*attachment{}}
	if a := all.of(env, nil); a != nil {
		a.WeightKey = "" // as in KrakenD
	}
	return all
}

// of returns the attachment of an endpoint, a backend or the service, or nil.
func (all *attachments) of(env *module.Env, owner any) *attachment {
	a, ok := all.byOwner[owner]
	if !ok {
		if a = readAttachment(env, owner); a != nil {
			all.all = append(all.all, a)
		}
		all.byOwner[owner] = a
	}
	return a
}

func readAttachment(env *module.Env, owner any) *attachment {
	a := new(attachment)
	path, ok := env.Read(owner, nsQuota, &a.quotaShape)
	if !ok {
		return nil
	}
	a.path, a.processor = path, module.Once(env, readProcessors)[a.QuotaName]
	if a.processor == nil {
		env.Fault(path+"/quota_name", "want the name of a quota in the service's governance/processors, found %q", a.QuotaName)
		return nil
	}
	if !slices.Contains([]string{"", "body", "header"}, a.WeightStrategy) {
		env.Fault(path+"/weight_strategy", "want body or header, found %q", a.WeightStrategy)
	}
	a.tiers = tier.NewList[*plan](env, path, a.TierKey, len(a.Tiers))
	for i, t := range a.Tiers {
		path := fmt.Sprintf("%s/tiers/%d", path, i)
		p := &plan{Shape: t.Shape, of: a}
		if p.limits, ok = a.rules[t.RuleName]; !ok {
			env.Fault(path+"/rule_name", "want the name of a rule of the quota, found %q", t.RuleName)
		}
		strategy := strings.ToLower(cmp.Or(t.Strategy, "header"))
		prefix := ratelimit.IPv6Prefix(map[string]any{keyPrefix: t.Prefix})
		p.client = ratelimit.NewIdentifier(env, path, strategy, t.Key, prefix)
		if t.Key == "" && (strategy == "header" || strategy == "param") {
			env.Fault(path, "key is missing; set it to the header or parameter that identifies a client, or set strategy to ip or consumer")
		}
		a.tiers.Add(env, path, t.Shape, p)
		a.plans = append(a.plans, p)
	}
	return a
}

// checkWeight warns if responses in an encoding cannot have a weight where a says.
func (a *attachment) checkWeight(env *module.Env, responses string) {
	if a.WeightKey != "" && (a.WeightStrategy == "header") != (responses == encoding.NOOP) {
		env.Warn(a.path+"/weight_key", `each request is charged 1, because weight_strategy must be "header" with the encoding no-op, and "body" with any other`)
	}
}
