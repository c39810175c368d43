package engine

import (
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/paths/routing"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// KrakenD 3 decodes each message of a stream, so that modules can change it. The engine does not.
// It passes a stream like a no-op response, and refuses what would have to change its messages.

// anyStream is the stream encoding that names no format.
const anyStream = "streaming"

// errStreamDecoded is the fault of a backend with a stream encoding whose stream is not passed on.
const errStreamDecoded krakendfile.Known = "a stream cannot be decoded; pass it on unchanged by giving the endpoint the same output_encoding, or " + krakendfile.Supervise

func isStream(name string) bool {
	return slices.Contains([]string{"sse", "ndjson", "eventstream", anyStream}, strings.ToLower(name))
}

// passesStream reports whether e has a stream encoding and can be served with it.
func passesStream(e *config.EndpointConfig) bool {
	return isStream(e.OutputEncoding) && streamObstacle(e) == ""
}

// prepareStreams turns the endpoints with a stream encoding into no-op endpoints.
func (b *builder) prepareStreams() {
	b.streaming = map[*config.Backend]bool{}
	for _, e := range b.Config.Endpoints {
		if passesStream(e) {
			routing.PassAsIs(e)
			b.streaming[e.Backend[0]] = true
		} else if isStream(e.OutputEncoding) {
			b.file.Refuse(b.Path(e)+"/output_encoding", "a stream can only be passed on unchanged, but this endpoint has %s; remove that, or %s",
				krakendfile.Known(streamObstacle(e)), krakendfile.Supervise)
		}
	}
}

// streamObstacle names what keeps e from passing a stream unchanged, or returns "".
func streamObstacle(e *config.EndpointConfig) string {
	if len(e.Backend) > 1 {
		return "several backends"
	}
	remote := e.Backend[0]
	in, out := strings.ToLower(remote.Encoding), strings.ToLower(e.OutputEncoding)
	switch {
	case in != "" && in != encoding.NOOP && in != out && !(isStream(in) && (in == anyStream || out == anyStream)):
		return "a backend with another encoding"
	case len(remote.AllowList)+len(remote.DenyList)+len(remote.Mapping) > 0 || remote.Target+remote.Group != "":
		return "allow, deny, mapping, target or group"
	case e.ConcurrentCalls > 1:
		return "concurrent_calls"
	case table.ServiceName(remote) != "":
		return "a backend that is not an HTTP service"
	}
	for i, extra := range []config.ExtraConfig{e.ExtraConfig, remote.ExtraConfig} {
		for n, block := range table.Blocks(extra, module.AtEndpoint<<i) {
			if n.StreamObstacle != nil && block != nil && n.StreamObstacle(block) != "" {
				return n.StreamObstacle(block)
			}
		}
	}
	return ""
}
