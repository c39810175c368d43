package origin

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
)

// traceOf builds a trace from calls such as ">>payments/2.0/b 5 20 500", separated by commas. Each has its
// depth, its target, its start and end in milliseconds, and perhaps a status or the text of an error. A
// target with such a text or with "?" sends no span. Each service has another clock.
func traceOf(calls string) ptrace.Traces {
	td, ids, senders := ptrace.NewTraces(), map[int]int{0: 1}, map[int]api.ServicePart{0: {Service: "gateway"}}
	for i, line := range strings.Split(calls, ",") {
		f := append(strings.Fields(line), "")
		depth, target := strings.Count(f[0], ">"), strings.Split(strings.Trim(f[0], ">?")+"//", "/")
		start, _ := time.ParseDuration(f[1] + "ms")
		end, _ := time.ParseDuration(f[2] + "ms")
		status, _ := strconv.Atoi(f[3])
		add := func(depth, id, parent int, kind ptrace.SpanKind) ptrace.Span {
			skew := time.Duration(len(senders[depth].Service)) * time.Hour
			s := addSpan(td, senders[depth], id, parent, interval{start + skew, end + skew})
			s.SetKind(kind)
			s.Attributes().PutStr("http.request.method", "GET")
			s.Attributes().PutStr("server.address", target[0]+target[2])
			s.Attributes().PutInt("http.response.status_code", int64(status))
			if f[3] != "" {
				s.Status().SetCode(ptrace.StatusCodeError)
				s.Status().SetMessage(f[3])
			}
			return s
		}
		if i == 0 {
			add(0, 1, 0, ptrace.SpanKindServer)
		}
		s := add(depth-1, 2*i+2, ids[depth-1], ptrace.SpanKindClient)
		if target[0] == "redis" {
			s.Attributes().PutStr("db.system", "redis")
		} else {
			ids[depth], senders[depth] = 2*i+3, (api.ServicePart{Service: target[0], Version: target[1], Instance: target[2]})
			if !strings.Contains(f[0], "?") && (f[3] == "" || status != 0) {
				add(depth, ids[depth], 2*i+2, ptrace.SpanKindServer)
			}
		}
	}
	return td
}

var kept = api.KeptRequest{SpanID: spanID(1).String()}

// requestsOf returns 24 requests that take turns among some traces, separated by "|".
func requestsOf(traces string) (list []*Request) {
	for all := strings.Split(traces, "|"); traces != "" && len(list) < 24; {
		list = append(list, Read(traceOf(all[len(list)%len(all)]), kept, plainName))
	}
	return list
}

const (
	healthy   = ">orders 0 50, >>stock 5 20, >>payments 5 40, >>>redis 10 30"
	deadRedis = ">orders 0 50 500, >>stock 5 20, >>payments 5 40 500, >>>redis 10 30 ECONNREFUSED"
	badStock  = ">orders 0 50 500, >>stock 5 20 503"
	atRedis   = "Root cause in payments, at its call to Redis: connection refused."
)

func TestOrigins(t *testing.T) {
	counts := regexp.MustCompile(` \(in \w+ traces\)`)
	for name, tt := range map[string]struct{ harmed, spared, failed, want string }{
		"two services deep":    {harmed: deadRedis, want: atRedis},
		"some are not sampled": {harmed: deadRedis + "|>orders? 0 50 500|>orders? 0 50 500", want: atRedis},
		"some spans are lost":  {harmed: deadRedis + "|>orders 0 50 500, >>payments? 5 40 500", want: atRedis},
		"a retry":              {harmed: deadRedis + ", >>cart 5 20 503, >>cart 21 45", want: atRedis},
		"a tolerated error":    {harmed: deadRedis + ", >>ads 5 45 500", spared: healthy + ", >>ads 5 45 500", want: atRedis},
		"a canceled sibling":   {harmed: deadRedis + ", >>cart 5 41 canceled", want: atRedis},
		"a usual failure":      {harmed: deadRedis + "|" + badStock, failed: badStock, want: atRedis},
		"two at once":          {harmed: deadRedis + "|" + badStock, want: atRedis + " Another root cause in stock: status 503."},
		"two side by side":     {harmed: badStock + ", >>stock 21 30 503, >>payments 5 18 500, >>>redis 6 9 ECONNREFUSED", want: atRedis + " Another root cause in stock: status 503."},
		"a dead service":       {harmed: ">orders 0 9 500, >>stock 5 6 ECONNREFUSED", want: "Root cause in orders, at its call to stock: connection refused."},
		"a dead backend":       {harmed: ">orders 0 1 ECONNREFUSED"},
		"no spans":             {harmed: ">orders? 0 50 500"},
		"an early end":         {harmed: ">orders 0 50 500, >>bank? 5 40 502", want: "The traces end in orders, at its call to an HTTP service: status 502."},
		"disagreement": {
			harmed: ">a 0 5 500|>b 0 5 500|>c 0 5 500|>d 0 5 500|>e 0 5 500|>f 0 5 500",
			want:   "The traces disagree. Some end in a: status 500. Others end in b: status 500. Others end in c: status 500.",
		},
		"an instance": {harmed: ">cart/2/a 0 5 500", spared: ">cart/2/b 0 5|>cart/1/c 0 5", want: "Root cause in cart, only on instance a: status 500."},
		"a version":   {harmed: ">cart/2/a 0 5 500|>cart/2/b 0 5 500", spared: ">cart/1/c 0 5", want: "Root cause in cart, only with version 2: status 500."},
		"markup":      {harmed: ">*<!channel* 0 5 500", want: "Root cause in channel: status 500."},

		"slow call":        {harmed: ">orders 0 550, >>stock 5 20, >>payments 5 540, >>>redis 10 530", want: "The traces show that payments waits for Redis: 500 ms more than usual."},
		"slow service":     {harmed: ">orders 0 550, >>stock 5 20, >>payments 5 540, >>>redis 10 30", want: "Root cause in payments: 500 ms more than usual."},
		"slow in parallel": {harmed: ">orders 0 915, >>stock 5 905, >>payments 5 340, >>>redis 10 330", want: "Root cause in stock: 870 ms more than usual."},
		"slow, span lost":  {harmed: ">orders 0 550, >>stock 5 20, >>payments 5 540", want: "The traces end in payments: 500 ms more than usual."},
		"slow as always":   {harmed: healthy},
	} {
		analyze := OfErrors
		if strings.HasPrefix(name, "slow") {
			analyze = OfDelay
		}
		found := analyze(Sample{requestsOf(tt.harmed), requestsOf(tt.spared), requestsOf(healthy), requestsOf(tt.failed)})
		if got := counts.ReplaceAllString(api.OriginSentence(found), ""); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tt.want)
		}
		for _, o := range found {
			if (Advice(o) != "") != (o.Doubt == api.OriginIncomplete) {
				t.Errorf("%s: got the advice %q for %+v", name, Advice(o), o)
			}
		}
	}
}

func TestOverloadIsNotBlamedOnANeedlessCall(t *testing.T) {
	harmed := requestsOf(">orders 0 2000, >>ads 5 1500 ECONNREFUSED, >>stock 1600 1700")
	for _, r := range harmed {
		r.root.calls[0].class = classTimeout
	}
	if got := OfErrors(Sample{Harmed: harmed}); len(got) != 1 || got[0].Place() != "in orders" || got[0].Error != classTimeout {
		t.Errorf("got %+v; want a timeout in orders", got)
	}
}

func TestFewTracesNameNothing(t *testing.T) {
	if got := OfErrors(Sample{Harmed: requestsOf(deadRedis)[:MinTraces-1]}); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}

func TestServicesAt(t *testing.T) {
	for traces, want := range map[string]string{
		healthy:                                 "map[orders:80:[orders]]",
		">orders? 0 5":                          "map[orders:80:[]]",
		">stock 0 5":                            "map[]",
		healthy + "|>order//s 0 5":              "map[orders:80:[order orders]]",
		">orders//:81 0 5|>order//s:82 0 5 502": "map[orders:81:[orders] orders:82:[order]]",
	} {
		if got := fmt.Sprint(ServicesAt("orders", requestsOf(traces))); got != want {
			t.Errorf("%s: got %s; want %s", traces, got, want)
		}
	}
}

// FuzzAnalysis makes a span of each five bytes, so that parents form cycles and times make no sense.
func FuzzAnalysis(f *testing.F) {
	f.Add([]byte{1, 3, 0, 99, 2, 2, 1, 0, 99, 3, 4, 2, 9, 0, 242, 3, 1, 0, 0, 3}, "<!here> timeout\n")
	f.Fuzz(func(t *testing.T, b []byte, text string) {
		td := ptrace.NewTraces()
		for ; len(b) >= 5; b = b[5:] {
			from := api.ServicePart{Service: text + strconv.Itoa(int(b[4]>>6)), Version: text}
			s := addSpan(td, from, int(b[0]%16), int(b[1]%16), interval{time.Duration(b[2]) << 24, time.Duration(b[3]) << 24})
			s.SetKind(ptrace.SpanKind(b[4] & 7))
			s.Status().SetCode(ptrace.StatusCode(b[4] >> 3 & 3))
			s.Status().SetMessage(text)
		}
		s := Sample{Healthy: requestsOf(healthy)[:3]}
		for range MinTraces {
			if r := Read(td, kept, plainName); r != nil {
				s.Harmed = append(s.Harmed, r)
			}
		}
		if got := api.OriginSentence(append(OfErrors(s), OfDelay(s)...)); strings.ContainsAny(got, "<>\n*`@") || len(got) > 2000 {
			t.Errorf("got %q", got)
		}
	})
}

func TestFailedOnlyByStatus(t *testing.T) {
	for calls, want := range map[string]bool{
		healthy:                                false,
		">users 0 9," + deadRedis:              true,
		">orders 0 1 ECONNREFUSED":             false,
		">users 0 1 ECONNREFUSED," + deadRedis: false,
	} {
		if got := Read(traceOf(calls), kept, plainName).FailedOnlyByStatus(); got != want {
			t.Errorf("%s: got %v; want %v", calls, got, want)
		}
	}
}

func plainName(_ string, backend identity.Service) string { return backend.Name }
