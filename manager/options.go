package manager

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/binnacle-project/binnacle"

	"github.com/binnacle-project/binnacle/internal/auth/private"
	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/internal/paths/urlprefix"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/internal/telemetry/traces"
	"github.com/binnacle-project/binnacle/licensing"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/clients/consumers"
	"github.com/binnacle-project/binnacle/manager/internal/keys/keyset"
	"github.com/binnacle-project/binnacle/manager/peering"
	"github.com/binnacle-project/binnacle/manager/replication"
	"github.com/binnacle-project/binnacle/manager/sso"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/otlp/forward"
)

// Options of a manager. DefaultOptions is the one home of defaults; cmd fills
// the rest from flags, environment and file.
type Options struct {
	// DataDir keeps everything: control state, metrics, traces, the cluster key.
	DataDir string
	// TokensDir gets join.token, admin.token, reader.token and otlp.token at
	// the first start; empty means DataDir/tokens.
	TokensDir string
	// JoinTokenFile and ReaderTokenFile get a copy of that token alone, for those who
	// may not see the others; empty means none.
	JoinTokenFile, ReaderTokenFile string
	// CredentialsDirs hold declared credentials, one in each file. They are read again
	// when they change. With any, the first start makes no tokens.
	CredentialsDirs []string

	// Addresses to listen on. HTTPAddr serves the page and the operator API,
	// NodeAddr the nodes (TLS 1.3), GossipAddr gossip over UDP and TCP. An empty
	// OTLP address closes that receiver; GossipAddr "off" turns gossip off.
	HTTPAddr     string
	NodeAddr     string
	GossipAddr   string
	OTLPGRPCAddr string
	OTLPHTTPAddr string
	// Advertise is the IP address or name at which nodes reach this manager's
	// gossip. Empty means the one of GossipAddr, or, where that is unspecified,
	// the address of the default route.
	Advertise string

	// Name is that of this manager in its group; empty means the host name.
	Name string
	// AdvertiseAddr is HOST[:PORT] at which other managers and their nodes reach
	// NodeAddr. Empty means the host of Advertise, of NodeAddr, or the first address of
	// this machine.
	AdvertiseAddr string
	// Join says how a new manager gets into a group.
	Join peering.Join
	// RestoreFrom is a backup from which the cluster is founded, in place of a new one. It is
	// ignored once the cluster exists. RestoreIdentityFile decrypts the keys in it.
	RestoreFrom, RestoreIdentityFile string
	// RestoreConfirm says that the manager of that backup is gone, so that this one need not stay silent.
	RestoreConfirm bool
	// RecoverOnce makes this manager a group of one before it starts, once for each value.
	RecoverOnce string
	// shrunk says that Serve has just recovered the state, because the other members left.
	shrunk bool
	// ReplicationMaxBytes bounds the telemetry that is kept for other managers while they
	// are away; 0 means the default.
	ReplicationMaxBytes int64
	// State names an external etcd for the control state, in place of the embedded one.
	State etcd.External

	// License is a license file; empty means the local community license.
	License string
	// LicenseKeys is a file of issuer keys; empty means the local issuer.
	LicenseKeys string
	// LeaseLife is how long a node goes on without a manager. Longer bears a
	// longer outage; shorter frees the seats of nodes that are gone from sight
	// sooner.
	LeaseLife time.Duration

	// GatewayBinary dry-builds configurations; empty means binnacle-gateway
	// beside this program, if it is there.
	GatewayBinary string

	// AnonymousRole is the role of callers without a token: nobody, viewer,
	// operator or admin. Empty means viewer from loopback, nobody elsewhere.
	AnonymousRole string
	// TrustedProxies are the addresses or networks of the proxies in front of HTTPAddr.
	// Their X-Forwarded-For header names the client.
	TrustedProxies []string
	// HTTPPrefix is the path below which a proxy serves the page and the API, such as /binnacle. It may be empty.
	HTTPPrefix string
	// RememberLogin is how long a person may choose to stay logged in; 0 offers no such choice.
	RememberLogin time.Duration
	// OTLPAnonymous lets senders without a token use the OTLP ports from
	// anywhere, not only from loopback.
	OTLPAnonymous bool
	// OTLPClearTextFrom has public addresses or networks from which a token may come without TLS.
	OTLPClearTextFrom []string
	// TracesKeepCredentials stores the headers and query parameters of spans as they arrive.
	TracesKeepCredentials bool
	// UserHeader is the header that names the user in the proxy spans of a stock KrakenD. It may be empty.
	UserHeader string
	// SingleUnmanagedGroup counts all undeclared gateways in the empty group, whatever their service and environment.
	SingleUnmanagedGroup bool
	// SplitUnmanagedGroup gives each service and environment its own group, if they share the empty one since
	// a version before 0.6.0. The cluster remembers that.
	SplitUnmanagedGroup bool
	// EphemeralEnvironments has patterns of the environments whose gateways may vanish without an incident.
	EphemeralEnvironments []string
	// GrafanaURL is where browsers reach a Grafana with the dashboards. The page links to it. It may be empty.
	GrafanaURL string
	// Notice is a line that the page shows above every view. Text between backticks is code. It may be empty.
	Notice string
	// SSO is the OpenID Connect provider by which people log in. Without an issuer
	// there is none.
	SSO sso.Options
	// TLSCert and TLSKey are PEM files for :9897; both or neither. They are read
	// again when they change.
	TLSCert, TLSKey string
	// TLS is empty or TLSAuto: :9897 then has a certificate of an authority that
	// the first start makes in DataDir/tls.
	TLS string
	// OTLPGRPCTLS and OTLPHTTPTLS make that port require TLS, with the certificate of :9897.
	OTLPGRPCTLS, OTLPHTTPTLS bool

	// MetricsRetention and TracesRetention are how long telemetry is kept.
	MetricsRetention time.Duration
	TracesRetention  time.Duration
	// ConsumersRetention is how long the usage and the names of consumers are kept. 0 keeps none.
	ConsumersRetention time.Duration
	// MetricsHistograms is native, classic or both.
	MetricsHistograms string
	// TrafficRetention is how long the counts of traffic are kept, by hour and then by day. They are
	// kept for at least MetricsRetention.
	TrafficRetention time.Duration
	// LocalTrafficRetention replaces TrafficRetention if MetricsRetention is 0, because such a manager
	// often has a small disk. It is at least a day. Older counts are estimated from the remote engine.
	LocalTrafficRetention time.Duration
	// MetricsMaxBytes and TracesMaxBytes bound what each takes on disk; the
	// oldest goes first. 0 means no bound but the retention.
	MetricsMaxBytes int64
	TracesMaxBytes  int64
	// TracesSample are the rules by which traces are kept, see
	// traces.ParseRules; none keeps all. TracesSampleWindow is the time from a
	// trace's first span to its decision, TracesSampleBytes the memory for spans
	// that wait for theirs.
	TracesSample       []string
	TracesSampleWindow time.Duration
	TracesSampleBytes  int64
	// MetricsMaxSeries and MetricsMaxSeriesPerNode bound the series in memory.
	// Points that would make one more are refused with a partial success and an
	// event. The default is lowered to what fits the memory limit.
	MetricsMaxSeries        int
	MetricsMaxSeriesPerNode int
	// QueryMaxSamples, QueryTimeout and QueryConcurrency bound PromQL queries,
	// so that they leave ingest and polls alone.
	QueryMaxSamples  int
	QueryTimeout     time.Duration
	QueryConcurrency int
	// ForwardOTLP is the base URL of a remote engine that gets a copy of all that
	// is received, over OTLP/HTTP; empty means none. ForwardSignals lists metrics,
	// traces and logs with commas, ForwardTokenFile holds a bearer token for it, and
	// ForwardBytes bounds the queue on disk for when it is away.
	ForwardOTLP      string
	ForwardSignals   string
	ForwardTokenFile string
	// ForwardHeadersFile holds more headers for it, one "Name: value" a line.
	ForwardHeadersFile string
	ForwardHeaders     []string // such lines, given directly
	ForwardBytes       int64
	// RemoteMetrics and RemoteTraces are engines of one signal each, which may be read
	// back. RemoteTimeout bounds a query to them; the page waits for 15 s.
	RemoteMetrics, RemoteTraces Remote
	RemoteTimeout               time.Duration
	// LogsWrite is the base URL of an OTLP/HTTP receiver for logs, in place of ForwardOTLP.
	// LogsHeadersFile holds headers for it. Logs are refused without a destination.
	LogsWrite, LogsHeadersFile string
	// MaxRequestBytes bounds one OTLP request, on the wire and inflated.
	MaxRequestBytes int64

	// MaxPolls is how many polls of nodes are held at once; one more is answered
	// 503 with Retry-After. Each takes about 30 KiB. Fewer file descriptors than
	// five for four of them lower it.
	MaxPolls int

	// DownAfter is the time from unreachable to down, SeatHold how long a seat
	// is kept after a node left or went down.
	DownAfter time.Duration
	SeatHold  time.Duration
	// HoldSeatOnStop applies the default SeatHold also to a node that has stopped in order. Any other
	// SeatHold always applies to it.
	HoldSeatOnStop bool
	// ForgetAfter is how long a node may be down or gone before it is forgotten;
	// 0 means for ever. Who comes back later enrolls anew with a join token.
	ForgetAfter time.Duration
	// ForgetShortLivedAfter is how long a short-lived node may be unreachable or gone
	// before it is forgotten; 0 means that only ForgetAfter applies.
	ForgetShortLivedAfter time.Duration

	// BackupDir gets a backup of control state, keys and counts each BackupEvery; empty
	// means DataDir/backups, and 0 makes none. BackupKeep are kept.
	BackupDir   string
	BackupEvery time.Duration
	BackupKeep  int
	// BackupRecipients are the age public keys to which the cluster key is encrypted in a
	// downloaded backup. Without any, no download includes the key.
	BackupRecipients []string

	// Alerts are the rules that the manager evaluates, and their receivers.
	Alerts AlertOptions
	// Heartbeat names the watchdog that notices when the manager can no longer alert.
	Heartbeat HeartbeatOptions

	// DNSAddr answers discovery by DNS, over UDP and TCP; empty means off. It is
	// open to whoever reaches it. DNSZone is its domain, and DNSTTL, in whole
	// seconds, how long load balancers may keep an answer.
	DNSAddr string
	DNSZone string
	DNSTTL  time.Duration

	// Flags is what GET /v1/settings and support bundles show. It must hold no secrets.
	Flags map[string]string

	// Log takes messages; nil discards them.
	Log *slog.Logger
}

// DefaultOptions returns the defaults, in the current directory.
func DefaultOptions() Options {
	port := func(p int) string { return ":" + strconv.Itoa(p) }
	return Options{
		ReplicationMaxBytes: replication.DefaultMaxBytes,

		DataDir:               "binnacle-data",
		State:                 etcd.External{Prefix: "/binnacle/"},
		HTTPAddr:              net.JoinHostPort("127.0.0.1", strconv.Itoa(binnacle.PortHTTP)),
		NodeAddr:              port(binnacle.PortNode),
		GossipAddr:            port(binnacle.PortGossip),
		OTLPGRPCAddr:          port(binnacle.PortOTLPGRPC),
		OTLPHTTPAddr:          port(binnacle.PortOTLPHTTP),
		TrafficRetention:      400 * 24 * time.Hour,
		LocalTrafficRetention: minLocalTrafficRetention,
		MetricsRetention:      15 * 24 * time.Hour,
		MetricsMaxSeries:      defaultMaxSeries, MetricsMaxSeriesPerNode: 50_000,
		QueryMaxSamples: 20_000_000, QueryTimeout: 30 * time.Second, QueryConcurrency: 8,
		TracesRetention:    48 * time.Hour,
		ConsumersRetention: consumers.DefaultRetention,
		TracesSampleWindow: traces.DefaultSampling().Window, TracesSampleBytes: traces.DefaultSampling().MaxBytes,
		MetricsHistograms: "native",
		ForwardSignals:    "metrics,traces", ForwardBytes: 1 << 30, RemoteTimeout: 10 * time.Second,
		MaxPolls:        20_000,
		MaxRequestBytes: 16 << 20,
		DownAfter:       5 * time.Minute,
		SeatHold:        10 * time.Minute,
		ForgetAfter:     7 * 24 * time.Hour,

		ForgetShortLivedAfter: time.Minute,

		Alerts:      defaultAlertOptions(),
		DNSZone:     "binnacle",
		DNSTTL:      5 * time.Second,
		LeaseLife:   licensing.DefaultLeaseLife,
		BackupEvery: time.Hour, BackupKeep: 48,
	}
}

// TLSAuto as TLS makes the certificate of :9897.
const TLSAuto = "auto"

// maxSampleWindow bounds how long spans wait for the verdict on their trace: far
// below an hour, the unit in which the store drops.
const maxSampleWindow = 10 * time.Minute

// GossipOff as GossipAddr turns gossip off.
const GossipOff = "off"

// Validate names the flag at fault.
func (o Options) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if u, err := url.Parse(o.GrafanaURL); o.GrafanaURL != "" && (err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https") {
		bad("--grafana-url: want an address without a password, such as https://grafana.example.com")
	}
	if o.DataDir == "" {
		bad("--data-dir is empty: specify the directory for the manager's state")
	}
	for _, a := range []struct{ flag, addr string }{
		{"--http-addr", o.HTTPAddr}, {"--node-addr", o.NodeAddr}, {"--gossip-addr", o.GossipAddr},
		{"--otlp-grpc-addr", o.OTLPGRPCAddr}, {"--otlp-http-addr", o.OTLPHTTPAddr}, {"--dns-addr", o.DNSAddr},
	} {
		optional := a.flag == "--otlp-grpc-addr" || a.flag == "--otlp-http-addr" || a.flag == "--dns-addr"
		if a.addr == "" && optional || a.flag == "--gossip-addr" && a.addr == GossipOff {
			continue
		}
		_, port, err := net.SplitHostPort(a.addr)
		if n, perr := strconv.Atoi(port); err != nil || perr != nil || n < 0 || n > 65535 {
			bad("%s %q: want HOST:PORT, or :PORT for all addresses", a.flag, a.addr)
		}
	}
	if err := o.validateRemotes(); err != nil {
		errs = append(errs, err)
	} else if o.ForwardOTLP != "" {
		if err := o.forward().Validate(); err != nil {
			bad("--forward-otlp, --forward-otlp-signals: %w", err)
		}
	}
	if _, err := traces.ParseRules(o.TracesSample...); err != nil {
		bad("--traces-sample: %w", err)
	}
	if o.SingleUnmanagedGroup && o.SplitUnmanagedGroup {
		bad("--single-unmanaged-group and --split-unmanaged-group contradict each other: set only one")
	}
	switch {
	case o.UserHeader == "":
	case !httpguts.ValidHeaderFieldName(o.UserHeader):
		bad("--user-header %q: want the name of one header, such as X-User", o.UserHeader)
	case holdsCredential(o.UserHeader):
		bad("--user-header %q: that name suggests a credential; use a header with the user's name or ID, such as one of propagate_claims", o.UserHeader)
	}
	for _, pattern := range o.EphemeralEnvironments {
		if _, err := path.Match(pattern, ""); err != nil {
			bad("--ephemeral-environments %q: want a name, or a pattern such as preview-*", pattern)
		}
	}
	if o.TracesSampleWindow > maxSampleWindow {
		bad("--traces-sample-window %v: want at most %v", o.TracesSampleWindow, maxSampleWindow)
	}
	if (o.TLSCert == "") != (o.TLSKey == "") {
		bad("--tls-cert and --tls-key must be used together")
	}
	if o.TLS != "" && o.TLS != TLSAuto {
		bad("--tls %q: want auto, or leave it out", o.TLS)
	}
	if o.TLS == TLSAuto && o.TLSCert != "" {
		bad("--tls=auto cannot be combined with --tls-cert")
	}
	if (o.OTLPGRPCTLS || o.OTLPHTTPTLS) && !o.secure() {
		bad("--otlp-grpc-tls and --otlp-http-tls need a certificate: set --tls-cert and --tls-key, or --tls=auto")
	}
	if o.AnonymousRole != "" {
		if _, err := access.ParseRole(o.AnonymousRole); err != nil {
			bad("--anonymous-role: %w", err)
		}
	}
	if _, err := access.ParseTrustedProxies(o.TrustedProxies); err != nil {
		errs = append(errs, err)
	}
	if _, err := private.ParseNetworks(o.OTLPClearTextFrom); err != nil {
		bad("--otlp-clear-text-from %w", err)
	}
	if _, err := urlprefix.Parse(o.HTTPPrefix); err != nil {
		bad("--http-prefix: %w", err)
	}
	if o.RememberLogin != 0 && (o.RememberLogin <= access.SessionLife || o.RememberLogin > access.MaxRemember) {
		bad("--remember-login %v: want more than 12h and at most 30d, or 0 to offer no choice", o.RememberLogin)
	}
	errs = append(errs, o.Heartbeat.settings().Validate())
	errs = append(errs, o.validateGroup())
	if _, err := keyset.ParseRecipients(o.BackupRecipients); err != nil && len(o.BackupRecipients) > 0 {
		bad("--backup-recipient: %v", err)
	}
	if err := o.SSO.Validate(); err != nil {
		errs = append(errs, err)
	}
	if err := o.Alerts.validate(); err != nil {
		errs = append(errs, err)
	}
	switch o.MetricsHistograms {
	case "native", "classic", "both":
	default:
		bad("--metrics-histograms %q: want native, classic or both", o.MetricsHistograms)
	}
	for _, d := range []struct {
		flag string
		d    time.Duration
		min  time.Duration
	}{
		{"--traces-sample-window", o.TracesSampleWindow, time.Second},
		{"--down-after", o.DownAfter, time.Second},
		{"--seat-hold", o.SeatHold, 0},
		{"--backup-every", o.BackupEvery, 0},
		{"--consumers-retention", o.ConsumersRetention, 0},
		{"--lease-life", o.LeaseLife, 2 * time.Second},
	} {
		if d.d < d.min {
			bad("%s %v: want at least %v", d.flag, d.d, d.min)
		}
	}
	for _, n := range []struct {
		flag string
		n    int64
		min  int64
	}{
		{"--traffic-retention", int64(o.TrafficRetention), 0},
		{"--local-traffic-retention", int64(o.LocalTrafficRetention), 0},
		{"--metrics-max-bytes", o.MetricsMaxBytes, 0},
		{"--traces-max-bytes", o.TracesMaxBytes, 0},
		{"--forward-otlp-bytes", o.ForwardBytes, 8 << 20},
		{"--traces-sample-bytes", o.TracesSampleBytes, 1 << 20},
		{"--backup-keep", int64(o.BackupKeep), 1},
		{"--metrics-max-series", int64(o.MetricsMaxSeries), 1},
		{"--metrics-max-series-per-node", int64(o.MetricsMaxSeriesPerNode), 1},
		{"--query-max-samples", int64(o.QueryMaxSamples), 1},
		{"--query-timeout", int64(o.QueryTimeout), 1},
		{"--query-concurrency", int64(o.QueryConcurrency), 1},
		{"--max-polls", int64(o.MaxPolls), 1},
	} {
		if n.n < n.min {
			bad("%s %d: want at least %d", n.flag, n.n, n.min)
		}
	}
	if o.ForgetShortLivedAfter < 0 {
		bad("--forget-short-lived-after %v: want a positive duration, or 0 to apply only --forget-after", o.ForgetShortLivedAfter)
	}
	if o.ForgetAfter > 0 && o.ForgetAfter < o.DownAfter {
		bad("--forget-after %v: want at least --down-after (%v), or 0 for never", o.ForgetAfter, o.DownAfter)
	}
	if err := membership.CheckDNSZone(o.DNSZone); err != nil {
		bad("--dns-zone: %w", err)
	}
	if o.MaxRequestBytes < 1<<10 || o.MaxRequestBytes > 64<<20 {
		bad("--otlp-max-request-bytes %d: want 1 KiB to 64 MiB", o.MaxRequestBytes)
	}
	return errors.Join(errs...)
}

// forward are the options of the forwarder.
func (o Options) forward() forward.Options {
	return forward.Options{
		URL: o.ForwardOTLP, Signals: o.ForwardSignals, TokenFile: o.ForwardTokenFile, HeadersFile: o.ForwardHeadersFile, MaxBytes: o.ForwardBytes,
		MetricsTo: o.RemoteMetrics.writeTarget(), TracesTo: o.RemoteTraces.writeTarget(),
		LogsTo:  forward.Target{URL: o.LogsWrite, HeadersFile: o.LogsHeadersFile},
		Headers: o.ForwardHeaders, Dir: filepath.Join(o.DataDir, "forward"), Log: o.Log,
	}
}

// gatewayBinary returns the binary for dry builds, or "" when there is none.
func (o Options) gatewayBinary() string {
	if o.GatewayBinary != "" {
		return o.GatewayBinary
	}
	exe, err := os.Executable()
	if err != nil {
		return ""
	}
	p := filepath.Join(filepath.Dir(exe), "binnacle-gateway")
	if fi, err := os.Stat(p); err != nil || fi.IsDir() {
		return ""
	}
	return p
}

// secure reports whether :9897 speaks TLS.
func (o Options) secure() bool { return o.TLSCert != "" || o.TLS == TLSAuto }

func (o Options) backupDir() string {
	if o.BackupDir != "" {
		return o.BackupDir
	}
	return filepath.Join(o.DataDir, "backups")
}

// backsUpElsewhere reports whether scheduled backups would outlast the data directory.
func (o Options) backsUpElsewhere() bool {
	resolve := func(dir string) string {
		if target, err := filepath.EvalSymlinks(dir); err == nil {
			dir = target
		}
		dir, _ = filepath.Abs(dir) // Without a working directory, Rel fails too.
		return dir
	}
	path, err := filepath.Rel(resolve(o.DataDir), resolve(o.backupDir()))
	return o.BackupEvery > 0 && err == nil && !filepath.IsLocal(path)
}

func (o Options) tokensDir() string {
	if o.TokensDir != "" {
		return o.TokensDir
	}
	return filepath.Join(o.DataDir, "tokens")
}

// freesSeatOnStop reports whether nobody has chosen a SeatHold.
func (o Options) freesSeatOnStop() bool {
	return !o.HoldSeatOnStop && o.SeatHold == DefaultOptions().SeatHold
}

// holdsCredential reports whether the name of a header suggests that. One such as X-Auth-User does not.
func holdsCredential(header string) bool {
	name := strings.ToLower(header)
	return strings.HasSuffix(name, "authorization") || redact.SecretHeader(strings.ReplaceAll(name, "auth", ""))
}
