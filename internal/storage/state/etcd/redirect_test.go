package etcd

import (
	"errors"
	"net/http"
	"testing"
)

type refusingTransport struct{}

var errRefused = errors.New("refused by the test's transport")

func (refusingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, errRefused }

// This fails when an upgrade of etcd moves the unexported fields that redirect.go reads.
func TestTransportsOfEtcd(t *testing.T) {
	_, e := openTest(t, Options{Peering: Peering{Transport: refusingTransport{}}})
	raft, err := raftTransport(e.server.Server)
	if err != nil {
		t.Fatal(err)
	}
	for name, owner := range map[string]any{"streamRt": raft, "pipelineRt": raft, "peerRt": e.server.Server} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://127.0.0.1:0/raft", nil)
		if _, err := unexported[http.RoundTripper](owner, name).RoundTrip(req); !errors.Is(err, errRefused) {
			t.Errorf("%s: got %v; want the request to reach Peering.Transport", name, err)
		}
	}
}
