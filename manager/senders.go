package manager

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/otlp"
)

// reportSendersEvery keeps refused senders from filling the event log.
const reportSendersEvery = time.Hour

// tokenVariableAdvice is needed because KrakenD's file has no key for a token.
const tokenVariableAdvice = "for KrakenD, set OTEL_EXPORTER_OTLP_HEADERS=Authorization=Bearer%20TOKEN"

func (m *Manager) otlpReceiver() api.OTLPReceiver {
	r := api.OTLPReceiver{HTTP: m.OTLPHTTPAddr(), GRPC: m.OTLPGRPCAddr(), Anonymous: m.opts.OTLPAnonymous}
	r.GRPCTLS = m.opts.OTLPGRPCTLS
	r.HTTPTLS = m.opts.OTLPHTTPTLS
	r.API = m.HTTPAddr()
	file, _ := filepath.Abs(filepath.Join(m.opts.tokensDir(), "otlp.token")) // Stat fails if this does
	if _, err := os.Stat(file); err == nil {
		r.TokenFile = file
	}
	return r
}

// identifyUnmanaged is the otlp.Identify of the OTLP ports.
func (m *Manager) identifyUnmanaged(_ context.Context, s otlp.Sender) (binnacle.Origin, error) {
	origin := binnacle.Origin{Peer: s.Peer.Addr().Unmap()}
	err := m.checkSender(s)
	if err != nil {
		select {
		case m.refusedSenders <- fmt.Sprintf("telemetry from %s was refused: %v", origin.Peer, err):
		default:
		}
	}
	return origin, err
}

// checkSender requires a token that may write telemetry, except from loopback or with
// --otlp-anonymous.
func (m *Manager) checkSender(s otlp.Sender) error {
	if auth := s.Header("Authorization"); auth != "" {
		p, err := m.access.TokenOf(auth)
		if err != nil {
			return fmt.Errorf("%w: %w: send Authorization: Bearer TOKEN, with the manager's otlp.token; %s", otlp.ErrUnauthenticated, err, tokenVariableAdvice)
		}
		if !p.May(access.Operator, access.RightOTLPWrite) {
			return fmt.Errorf("%w: the token %s lacks the right %s: use the manager's otlp.token", otlp.ErrForbidden, p.Name, access.RightOTLPWrite)
		}
		return nil
	}
	if m.opts.OTLPAnonymous || !access.Forwarded(s.Header) && m.access.IsLocal(s.Peer.String()) {
		return nil
	}
	err := errors.New("send Authorization: Bearer TOKEN (otlp.token of the manager), or start it with --otlp-anonymous; " + tokenVariableAdvice)
	if s.Peer.Addr().Unmap().IsLoopback() {
		err = fmt.Errorf("a proxy needs a token even on loopback, because it may relay other senders: %w", err)
	}
	return fmt.Errorf("%w: %w", otlp.ErrUnauthenticated, err)
}

// reportRefusedSenders records events until ctx ends. An otlp.Identify must not block to
// do so itself.
func (m *Manager) reportRefusedSenders(ctx context.Context) error {
	var last time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case message := <-m.refusedSenders:
			if time.Since(last) >= reportSendersEvery {
				last = time.Now()
				m.record(ctx, api.Event{Kind: events.OTLPSenderRefused, Actor: "manager", Message: message})
			}
		}
	}
}
