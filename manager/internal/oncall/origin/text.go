package origin

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// These bound a name and the text of an error, in bytes.
const maxName, maxText = 63, 400

// attr returns the first of some attributes that is set. Older conventions have other keys.
func attr(attrs pcommon.Map, keys ...string) string {
	for _, key := range keys {
		if v, ok := attrs.Get(key); ok {
			return v.AsString()
		}
	}
	return ""
}

var notInName = regexp.MustCompile(`[^\pL\pN_.+-]+`)

// name returns a sender's text as one word without secrets or markup.
func name(text string) string {
	if len(text) > maxName || notInName.MatchString(text) {
		text = redact.Masker{}.Line(text, maxText)
	}
	return words.Clip(strings.Trim(notInName.ReplaceAllString(redact.Masker{}.Path(text), "-"), "-_"), maxName)
}

func senderOf(resource pcommon.Map) api.ServicePart {
	return api.ServicePart{
		Service:  cmp.Or(name(attr(resource, "service.name")), "unknown_service"),
		Version:  name(attr(resource, "service.version")),
		Instance: name(attr(resource, "k8s.pod.name", "service.instance.id", "host.name")),
	}
}

func addressOf(s ptrace.Span) binnacle.BackendID {
	host := attr(s.Attributes(), "server.address", "net.peer.name")
	if u, err := url.Parse(attr(s.Attributes(), "url.full", "http.url")); host == "" && err == nil {
		host = u.Host
	}
	if _, port := binnacle.BackendID(host).Split(); port != 0 || host == "" {
		return binnacle.BackendID(host)
	}
	port, _ := strconv.Atoi(attr(s.Attributes(), "server.port", "net.peer.port")) // 0 is none
	return binnacle.MakeBackendID(host, port)
}

// The kinds of calls whose other side could send spans.
const kindHTTP, kindRPC, kindOther = "an HTTP service", "an RPC service", "another service"

func isService(kind string) bool { return kind == kindHTTP || kind == kindRPC || kind == kindOther }

// systems names values of db.system.name and messaging.system.
var systems = map[string]string{
	"redis": "Redis", "valkey": "Valkey", "memcached": "Memcached", "postgresql": "PostgreSQL", "mysql": "MySQL", "mariadb": "MariaDB",
	"mssql": "SQL Server", "microsoft.sql_server": "SQL Server", "oracle": "Oracle", "oracle.db": "Oracle", "sqlite": "SQLite",
	"mongodb": "MongoDB", "cassandra": "Cassandra", "clickhouse": "ClickHouse", "dynamodb": "DynamoDB", "aws.dynamodb": "DynamoDB",
	"elasticsearch": "Elasticsearch", "opensearch": "OpenSearch", "kafka": "Kafka", "rabbitmq": "RabbitMQ", "nats": "NATS", "aws_sqs": "SQS",
}

func kindOf(s ptrace.Span) string {
	a := s.Attributes()
	switch db, broker := attr(a, "db.system.name", "db.system"), attr(a, "messaging.system"); {
	case db != "":
		return cmp.Or(systems[db], "a database")
	case broker != "":
		return cmp.Or(systems[broker], "a message broker")
	case attr(a, "rpc.system.name", "rpc.system") != "":
		return kindRPC
	case attr(a, "http.request.method", "http.method") != "":
		return kindHTTP
	}
	return kindOther
}

const classTimeout, classCanceled, classOther = "timeout", "canceled", "an error"

// classes has the words by which runtimes report an error, in lower case. The first match counts.
var classes = []struct {
	name string
	// unreached says that the other side has not answered, so it has no span to send.
	unreached bool
	words     []string
}{
	{"connection refused", true, []string{"econnrefused", "connection refused", "actively refused"}},
	{"unknown host", true, []string{"enotfound", "eai again", "no such host", "unknownhost", "name resolution", "service not known"}},
	{"host unreachable", true, []string{"ehostunreach", "enetunreach", "no route to host", "unreachable"}},
	{classTimeout, false, []string{"timeout", "timed out", "etimedout", "deadline"}},
	{"TLS error", true, []string{"x509", "certificate", "tls:", "handshake"}},
	{"connection lost", true, []string{"econnreset", "connection reset", "broken pipe", "hang up", "side closed", "connection closed", "connection is closed", "connection lost", ": eof"}},
	{"no connection", true, []string{"not connected", "offline", "max retries per request", "failed to connect", "unable to connect", "could not connect"}},
	{classCanceled, false, []string{"cancel", "aborterror", "was aborted"}},
	{"too many connections", false, []string{"too many connections", "too many clients", "max number of clients", "pool exhausted"}},
	{"out of memory", false, []string{"out of memory", "outofmemory", "maxmemory"}},
	{"access denied", false, []string{"denied", "noauth", "wrongpass", "authentication", "unauthenticated"}},
	{"deadlock", false, []string{"deadlock"}},
}

func isUnreached(class string) bool {
	for _, c := range classes {
		if c.name == class {
			return c.unreached
		}
	}
	return false
}

// A failure says how a span failed. It is zero for a success.
type failure struct {
	class     string
	status    int
	unreached bool
	// text is as the sender wrote it. It leaves this package only through masked.
	text string
}

func (f failure) failed() bool { return f.class != "" }

func (f failure) masked() string { return binnacle.Line(redact.Masker{}.Line(f.text, maxText)) }

// explainedBy adds to a failure what a span within it knows.
func (f failure) explainedBy(inner failure) failure {
	if f.class == classOther && inner.failed() {
		return inner
	}
	if f.failed() {
		f.text = cmp.Or(f.text, inner.text)
	}
	return f
}

func failureOf(s ptrace.Span) failure {
	status, _ := strconv.Atoi(attr(s.Attributes(), "http.response.status_code", "http.status_code")) // 0 without a response
	f, types := failure{class: classOther, text: s.Status().Message()}, attr(s.Attributes(), "error.type")
	if status < http.StatusBadRequest && types == "" && s.Status().Code() != ptrace.StatusCodeError {
		return failure{}
	}
	for _, e := range s.Events().All() {
		if e.Name() == "exception" {
			f.text, types = cmp.Or(f.text, attr(e.Attributes(), "exception.message")), words.Clip(types, maxText)+" "+attr(e.Attributes(), "exception.type")
		}
	}
	if status >= http.StatusBadRequest && status < 600 {
		f.class, f.status = "status "+strconv.Itoa(status), status
		return f
	}
	said := strings.ReplaceAll(strings.ToLower(words.Clip(types, maxText)+" "+words.Clip(f.text, maxText)), "_", " ")
	for _, c := range classes {
		if slices.ContainsFunc(c.words, func(word string) bool { return strings.Contains(said, word) }) {
			f.class, f.unreached = c.name, c.unreached
			break
		}
	}
	return f
}

// Advice says how to get traces that go beyond a place. It is empty for an origin.
func Advice(o api.IncidentOrigin) string {
	const setUp = "run it with an OpenTelemetry SDK that follows the traceparent header, and point OTEL_EXPORTER_OTLP_ENDPOINT at the manager."
	switch {
	case o.Doubt == "", o.Doubt == api.OriginDisputed && !isService(o.Call):
		return ""
	case o.Call == "":
		return "Spans are missing below " + cmp.Or(o.Service, "the gateway") + ". It may still wait for a call. Otherwise check that OpenTelemetry instruments its clients, and that its exporter drops nothing."
	case o.Service == "" && isService(o.Call):
		return "The traces end at the gateway, because the backend sent no spans. To see further, " + setUp
	case isService(o.Call):
		return "The service that " + o.Service + " calls sent no spans. To see further, " + setUp
	}
	return "The traces end before " + o.Call + ", which sent no spans for these requests. Unless it hangs, " + setUp
}
