package origin

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle/api"
)

// requestsWith returns ten requests with the spans of some lines, such as "1 shop/2.0 client SELECT 5 20 db.system=mysql".
// Each has the number of its parent's line, its sender, its kind, its name, its start and end in milliseconds, and
// attributes. The parent 0 is the gateway's call. The attribute "error" sets the status.
func requestsWith(t *testing.T, lines ...string) (list []*Request) {
	kinds := map[string]ptrace.SpanKind{
		"server": ptrace.SpanKindServer, "client": ptrace.SpanKindClient, "producer": ptrace.SpanKindProducer, "consumer": ptrace.SpanKindConsumer,
	}
	number := func(text string) int {
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	td := ptrace.NewTraces()
	for i, line := range lines {
		f := strings.Fields(line)
		service, version, _ := strings.Cut(f[1], "/")
		at := interval{time.Hour + time.Duration(number(f[4]))*time.Millisecond, time.Hour + time.Duration(number(f[5]))*time.Millisecond}
		if i == 0 {
			addSpan(td, api.ServicePart{Service: "gateway"}, 1, 0, at).SetKind(ptrace.SpanKindServer)
			addSpan(td, api.ServicePart{Service: "gateway"}, 2, 1, at).SetKind(ptrace.SpanKindClient)
		}
		s := addSpan(td, api.ServicePart{Service: service, Version: version}, i+3, number(f[0])+2, at)
		s.SetKind(kinds[f[2]])
		s.SetName(f[3])
		for _, pair := range f[6:] {
			key, value, _ := strings.Cut(pair, "=")
			if key == "error" {
				s.Status().SetCode(ptrace.StatusCodeError)
				s.Status().SetMessage(value)
			} else {
				s.Attributes().PutStr(key, value)
			}
		}
	}
	for range 10 {
		list = append(list, Read(td, kept, plainName))
	}
	return list
}

func expectOrigin(t *testing.T, analyze func(Sample) []api.IncidentOrigin, healthy, harmed []string, want string) {
	t.Helper()
	found := analyze(Sample{Healthy: requestsWith(t, healthy...), Harmed: requestsWith(t, harmed...)})
	if got := strings.TrimSuffix(api.OriginSentence(found), "."); got != want {
		t.Errorf("%q:\n got %s\nwant %s", harmed, got, want)
	}
}

const failedShop = "0 shop server GET 0 503 http.status_code=500"

func TestRPCStatuses(t *testing.T) {
	healthy := []string{"0 shop server GET 0 20", "1 shop client Get 1 19 rpc.system=grpc", "2 ledger server Get 2 18", "3 ledger client SELECT 3 17 db.system=postgresql"}
	for _, deadline := range []string{"rpc.system=grpc rpc.grpc.status_code=4 error", "rpc.system.name=grpc rpc.response.status_code=DEADLINE_EXCEEDED"} {
		harmed := []string{failedShop, "1 shop client Get 1 501 " + deadline, "2 ledger server Get 2 1204", "3 ledger client SELECT 3 1203 db.system=postgresql"}
		expectOrigin(t, OfErrors, healthy, harmed, "The traces show that ledger waits for PostgreSQL: timeout")
	}
	for attributes, want := range map[string]string{
		"rpc.system=grpc rpc.grpc.status_code=14 rpc.service=bank.Ledger":                "Root cause in shop, at its call to bank.Ledger: unavailable",
		"rpc.system=grpc rpc.grpc.status_code=14 peer.service=ledger error=ECONNREFUSED": "Root cause in shop, at its call to ledger: connection refused",
		"rpc.system.name=grpc rpc.response.status_code=INTERNAL rpc.method=Ledger/Get":   "The traces end in shop, at its call to Ledger: gRPC status INTERNAL",
		"rpc.system=aws-api rpc.service=S3 http.status_code=503":                         "Root cause in shop, at its call to S3: status 503",
	} {
		expectOrigin(t, OfErrors, healthy, []string{failedShop, "1 shop client Get 1 9 " + attributes}, want)
	}
}

func TestWorkers(t *testing.T) {
	const send = "1 shop producer send 1 3 messaging.system=redis"
	// job has a worker that takes some time, and whose clock is ahead.
	job := func(took, ahead int) []string {
		return []string{
			fmt.Sprint("0 shop server GET 0 ", took+8), send,
			fmt.Sprint("2 renderer consumer process ", 5+ahead, " ", took+5+ahead), fmt.Sprint("1 shop client blpop 4 ", took+7, " db.system=redis"),
		}
	}
	for _, ahead := range []int{0, 3000, -3000} {
		expectOrigin(t, OfDelay, job(25, ahead), job(1025, ahead), "Root cause in renderer: 1.0 s more than usual")
	}
	slowRedis := []string{"0 shop server GET 0 1033", send, "2 renderer consumer process 5 30", "1 shop client blpop 4 1032 db.system=redis"}
	expectOrigin(t, OfDelay, job(25, 0), slowRedis, "The traces show that shop waits for Redis: 1.0 s more than usual")
	gaveUp := []string{failedShop, send, "2 renderer consumer process 5 2000", "1 shop client blpop 4 502 db.system=redis error=timeout"}
	expectOrigin(t, OfErrors, job(25, 0), gaveUp, "Root cause in renderer: timeout")

	// The request never waits for its mail, also when it takes longer than that.
	mail := func(request, worker int) []string {
		return []string{fmt.Sprint("0 shop server GET 0 ", request), send, fmt.Sprint("2 mailer consumer process 5 ", worker)}
	}
	expectOrigin(t, OfDelay, mail(20, 900), mail(1020, 900), "Root cause in shop: 1.0 s more than usual")
	expectOrigin(t, OfDelay, mail(20, 10), mail(1020, 5000), "Root cause in shop: 1.0 s more than usual")
}

func TestWaitingForAStore(t *testing.T) {
	const cache, query = "1 ledger/1 client GET 1 2 db.system=redis", "1 ledger/1 client SELECT 5 15 db.system=postgresql"
	healthy := []string{"0 ledger/1 server GET 0 20", cache, query}

	many := []string{"0 ledger/2 server GET 0 410", "1 ledger/2 client GET 1 2 db.system=redis"}
	for i := range 40 {
		many = append(many, fmt.Sprint("1 ledger/2 client SELECT ", 5+10*i, " ", 15+10*i, " db.system=postgresql"))
	}
	expectOrigin(t, OfDelay, healthy, many,
		"The traces show that ledger waits for PostgreSQL, only with version 2 of ledger: 390 ms more than usual, with 40 calls instead of 1")
	expectOrigin(t, OfErrors, healthy, []string{"0 ledger/1 server GET 0 510 http.status_code=500", cache, "1 ledger/1 client pg-pool.connect 5 505 db.system=postgresql error=timeout"},
		"The traces show that ledger waits for a connection to PostgreSQL: timeout")
	expectOrigin(t, OfDelay, healthy, []string{"0 ledger/1 server GET 0 520", "1 ledger/1 client SELECT 5 515 db.system=postgresql"},
		"The traces show that ledger waits for PostgreSQL: 500 ms more than usual, and its usual call to Redis is gone")
}
