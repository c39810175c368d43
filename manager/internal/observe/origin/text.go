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
	"github.com/binnacle-project/binnacle/internal/counts/conventions"
	"github.com/binnacle-project/binnacle/internal/counts/identity"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// These bound a name and the text of an error, in bytes.
const maxName, maxText = 63, 400

var notInName = regexp.MustCompile(`[^\pL\pN_.+-]+`)

// name returns a sender's text as one word without secrets or markup.
func name(text string) string {
	if len(text) > maxName || notInName.MatchString(text) {
		text = redact.Masker{}.Line(text, maxText)
	}
	return words.Clip(strings.Trim(notInName.ReplaceAllString(redact.Masker{}.Path(text), "-"), "-_"), maxName)
}

// A Namer returns what a backend is called among those that the gateways of an environment reach.
type Namer func(environment string, backend identity.Service) string

// BackendOf returns a service with the words that origins have for it. If it names no environment, it belongs to that
// of the gateway that has called it.
func BackendOf(stated identity.Service, ofGateway string) identity.Service {
	return identity.Service{Namespace: name(stated.Namespace), Name: name(stated.Name), Environment: name(cmp.Or(stated.Environment, ofGateway))}
}

// The attributes of a resource. An instance has the name that people know best.
var (
	attrVersion  = conventions.Attribute{"service.version"}
	attrInstance = conventions.Attribute{"k8s.pod.name", "service.instance.id", "host.name"}
)

// senderOf returns the sender of a resource in the trace of a gateway's environment.
func senderOf(resource pcommon.Map, environment string, nameOf Namer) api.ServicePart {
	return api.ServicePart{
		Service:  cmp.Or(nameOf(environment, BackendOf(identity.Of(resource), environment)), unknownService),
		Version:  name(attrVersion.Text(resource)),
		Instance: name(attrInstance.Text(resource)),
	}
}

func addressOf(s ptrace.Span) binnacle.BackendID {
	host := conventions.ServerAddress.Text(s.Attributes())
	if u, err := url.Parse(conventions.URL.Text(s.Attributes())); host == "" && err == nil {
		host = u.Host
	}
	if _, port := binnacle.BackendID(host).Split(); port != 0 || host == "" {
		return binnacle.BackendID(host)
	}
	return binnacle.MakeBackendID(host, conventions.ServerPort.Number(s.Attributes()))
}

// peerNameOf returns what a caller says that it calls, or "".
func peerNameOf(s ptrace.Span) string {
	return name(cmp.Or(conventions.PeerService.Text(s.Attributes()), conventions.RPCServiceOf(s.Attributes())))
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

// The kinds of calls to a system without a known name.
const kindDatabase, kindBroker, kindCloud = "a database", "a message broker", "a cloud service"

func kindOf(s ptrace.Span) string {
	a := s.Attributes()
	database := conventions.DatabaseSystem.Text(a)
	broker := conventions.MessagingSystem.Text(a)
	rpc := conventions.RPCSystem.Text(a)
	switch {
	case database != "":
		return cmp.Or(systems[database], kindDatabase)
	case broker != "":
		return cmp.Or(systems[broker], kindBroker)
	case rpc == "aws-api": // nobody can instrument its other side
		return cmp.Or(name(conventions.RPCServiceOf(a)), kindCloud)
	case rpc != "":
		return kindRPC
	case conventions.Method.Text(a) != "":
		return kindHTTP
	}
	return kindOther
}

// carriesMessages reports whether a call goes to a system through which a worker can reply.
func carriesMessages(s ptrace.Span) bool {
	database := conventions.DatabaseSystem.Text(s.Attributes())
	return database == "redis" || database == "valkey" || conventions.MessagingSystem.Text(s.Attributes()) != ""
}

// Some classes of errors.
const (
	classTimeout     = "timeout"
	classCanceled    = "canceled"
	classDenied      = "access denied"
	classUnavailable = "unavailable"
	classOther       = "an error"
)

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
	{classDenied, false, []string{"denied", "noauth", "wrongpass", "authentication", "unauthenticated"}},
	{"deadlock", false, []string{"deadlock"}},
	{classUnavailable, true, nil}, // only a gRPC code says so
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

// failureOf reads the status codes of a span first, and its words only if those leave the class open.
func failureOf(s ptrace.Span) failure {
	status := conventions.Status.Number(s.Attributes())
	code, _ := conventions.CodeOf(s.Attributes()) // OK without one
	types := conventions.ErrorType.Text(s.Attributes())
	if status < http.StatusBadRequest && code == conventions.OK && types == "" && s.Status().Code() != ptrace.StatusCodeError {
		return failure{}
	}
	f := failure{text: s.Status().Message()}
	for _, e := range s.Events().All() {
		if e.Name() == "exception" {
			f.text = cmp.Or(f.text, conventions.ExceptionMessage.Text(e.Attributes()))
			types = words.Clip(types, maxText) + " " + conventions.ExceptionType.Text(e.Attributes())
		}
	}
	if status >= http.StatusBadRequest && status < 600 {
		f.class, f.status = "status "+strconv.Itoa(status), status
		return f
	}
	f.class = classOf(code, classOfWords(words.Clip(types, maxText)+" "+words.Clip(f.text, maxText)))
	f.unreached = isUnreached(f.class)
	return f
}

// classOf returns the class of a failure with a gRPC code, which is OK if it has none. said is the class of its words, or "".
func classOf(code conventions.Code, said string) string {
	switch code {
	case conventions.OK:
		return cmp.Or(said, classOther)
	case conventions.DeadlineExceeded:
		return classTimeout
	case conventions.Canceled:
		return classCanceled
	case conventions.PermissionDenied, conventions.Unauthenticated:
		return classDenied
	case conventions.Unavailable:
		if isUnreached(said) { // the words say why
			return said
		}
		return classUnavailable
	case conventions.Unknown:
		return cmp.Or(said, "gRPC status "+code.String())
	}
	return "gRPC status " + code.String()
}

// classOfWords returns the class that the text of an error shows, or "".
func classOfWords(text string) string {
	said := strings.ReplaceAll(strings.ToLower(text), "_", " ")
	for _, c := range classes {
		if slices.ContainsFunc(c.words, func(word string) bool { return strings.Contains(said, word) }) {
			return c.name
		}
	}
	return ""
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
