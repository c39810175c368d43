package manager

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/auth/private"
	"github.com/binnacle-project/binnacle/internal/logs/events"
	"github.com/binnacle-project/binnacle/manager/access"
	"github.com/binnacle-project/binnacle/manager/internal/operators/cleartext"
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
	r.Warning = m.clearText.Warning()
	file, _ := filepath.Abs(filepath.Join(m.opts.tokensDir(), "otlp.token")) // Stat fails if this does
	if _, err := os.Stat(file); err == nil {
		r.TokenFile = file
	}
	return r
}

// openClearText needs the stores of telemetry as they were before the first export.
func (m *Manager) openClearText(ctx context.Context) error {
	networks, err := private.ParseNetworks(m.opts.OTLPClearTextFrom)
	if err != nil {
		return fmt.Errorf("--otlp-clear-text-from %w", err)
	}
	m.clearText, err = cleartext.Open(ctx, cleartext.Options{
		State: m.store, Networks: networks, Known: func() map[string][]netip.Addr { return m.pipeline.KnownServices(ctx) }, Log: m.log,
	})
	return err
}

func (m *Manager) admitExposed(peer netip.Addr, services []string) error {
	return m.clearText.Admit(peer, services)
}

// identifierOf returns the otlp.Identify of an OTLP port. Its requests do not show that its listener has TLS.
func (m *Manager) identifierOf(hasTLS bool) otlp.Identify {
	return func(_ context.Context, s otlp.Sender) (binnacle.Origin, error) { return m.identifyUnmanaged(s, hasTLS) }
}

func (m *Manager) identifyUnmanaged(s otlp.Sender, hasTLS bool) (binnacle.Origin, error) {
	origin := binnacle.Origin{Peer: s.Peer.Addr().Unmap()}
	isOpen := !hasTLS && m.clearText.IsPublic(origin.Peer)
	origin.IsExposed = isOpen && s.Header("Authorization") != ""
	err := m.checkSender(s)
	if err != nil && isOpen {
		err = fmt.Errorf("%w; from this public address, a token also needs TLS or --otlp-clear-text-from", err)
	}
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
