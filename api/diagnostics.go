package api

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"github.com/binnacle-project/binnacle"
)

// Levels of a LogLine.
const (
	LogWarning = "warning"
	LogError   = "error"
)

// LogLine is a warning or an error of a node, with its repetitions.
type LogLine struct {
	// First and Last are when the line was logged, by the node's clock.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
	Count uint64    `json:"count"`
	Level string    `json:"level"`
	// Source is agent, worker or program.
	Source string `json:"source"`
	// Message is one line of printable text, with secrets masked.
	Message string `json:"message"`
}

// NodeLogs is the response of GET /v1/nodes/{id}/logs.
type NodeLogs struct {
	// Items are sorted by Last, oldest first.
	Items []LogLine `json:"items"`
	// Unreachable names the managers that did not respond. Lines may be missing then.
	Unreachable []string `json:"unreachable,omitempty"`
}

// ClientCount is an estimate of one client's requests. The true number is between Count
// and Count+Error.
type ClientCount struct {
	Address netip.Addr `json:"address"`
	Count   uint64     `json:"count"`
	Error   uint64     `json:"error,omitempty"`
	// Key is the name of the API key that identifies the client. Address is then one of
	// the addresses that used it.
	Key string `json:"key,omitempty"`
}

// ClientRanking lists the clients with the most requests of some kind.
type ClientRanking struct {
	// Total is the exact number of such requests, by all clients.
	Total uint64 `json:"total"`
	// Items are sorted by Count, highest first.
	Items []ClientCount `json:"items"`
	// MaxUnlisted is the most requests that a client outside Items can have made.
	MaxUnlisted uint64 `json:"max_unlisted"`
}

// Clients is the response of GET /v1/clients.
type Clients struct {
	// Since is the start of the period, which ends now.
	Since time.Time `json:"since"`
	// Busiest counts all requests, and Rejected those that the gateway refused on purpose.
	Busiest  ClientRanking `json:"busiest"`
	Rejected ClientRanking `json:"rejected"`
	// Unreachable names the managers that did not respond. Their nodes are not counted.
	Unreachable []string `json:"unreachable,omitempty"`
	// Notices name the services, environments and groups of the query that are unknown, or that cannot be told from others.
	Notices []QueryNotice `json:"notices,omitempty"`
}

// Diagnostics is the body of POST /v1/nodes/{id}/diagnostics on the node API.
type Diagnostics struct {
	// Logs are lines that are new or were repeated. Sending one twice is harmless.
	Logs []LogLine `json:"logs,omitempty"`
	// Busiest and Rejected cover the requests since the previous Diagnostics, and must
	// not be sent twice.
	Busiest  ClientRanking `json:"busiest,omitzero"`
	Rejected ClientRanking `json:"rejected,omitzero"`
}

// DiagnosticsReceipt is the response to Diagnostics.
type DiagnosticsReceipt struct {
	// Clients is how long the node's next rankings should be. It falls as the cluster grows.
	Clients int `json:"clients"`
}

// PostDiagnostics sends the node's diagnostics.
func (c *NodeClient) PostDiagnostics(ctx context.Context, id binnacle.NodeID, d Diagnostics) (DiagnosticsReceipt, error) {
	var out DiagnosticsReceipt
	err := c.call(ctx, http.MethodPost, "/v1/nodes/"+url.PathEscape(string(id))+"/diagnostics", nil, d, &out)
	return out, err
}

// NodeLogs calls GET /v1/nodes/{id}/logs. A zero time leaves that end of the range open.
func (c *Client) NodeLogs(ctx context.Context, id binnacle.NodeID, since, until time.Time) (NodeLogs, error) {
	q := url.Values{}
	for name, t := range map[string]time.Time{"since": since, "until": until} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return call[NodeLogs](ctx, c, http.MethodGet, "/v1/nodes/"+url.PathEscape(string(id))+"/logs?"+q.Encode(), nil)
}

// ClientFilter selects the nodes whose clients are ranked. Its zero value is all nodes.
type ClientFilter struct {
	Group binnacle.Group
	Node  binnacle.NodeID
	// Limit is the length of each ranking. 0 means 20.
	Limit int
}

// Clients calls GET /v1/clients.
func (c *Client) Clients(ctx context.Context, f ClientFilter) (Clients, error) {
	q := url.Values{}
	if f.Group != "" {
		q.Set("group", string(f.Group))
	}
	if f.Node != "" {
		q.Set("node", string(f.Node))
	}
	if f.Limit != 0 {
		q.Set("limit", strconv.Itoa(f.Limit))
	}
	return call[Clients](ctx, c, http.MethodGet, "/v1/clients?"+q.Encode(), nil)
}
