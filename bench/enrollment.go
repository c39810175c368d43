package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/sync/errgroup"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/membership"
)

// agent stands for the agent of an enrolled node. It runs no gateway.
type agent struct {
	id      binnacle.NodeID
	manager *api.NodeClient
	poll    api.PlanPoll
	status  api.Status

	countsWaitSince atomic.Pointer[time.Time] // nil unless an export of metrics is on its way
}

// enroll gives each of n nodes its own certificate and connections, over which s then gets its
// telemetry. The nodes claim to serve at addr, and poll until ctx ends or fail is called.
func (s *server) enroll(ctx context.Context, n int, addr string, fail func(error)) error {
	text, err := os.ReadFile(s.tokenFile("join"))
	if err != nil {
		return err
	}
	token, err := membership.ParseJoinToken(string(text))
	if err != nil {
		return err
	}
	// The benchmark has started this server itself.
	anonymous := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: 8}
	defer anonymous.CloseIdleConnections()
	s.nodes, s.agents = make([]*http.Client, n), make([]*agent, n)
	s.write, s.writeSpans = "https://"+s.nodeAddr+"/v1/metrics", "https://"+s.nodeAddr+"/v1/traces"
	var enrolling errgroup.Group
	enrolling.SetLimit(8)
	for i := range n {
		enrolling.Go(func() error {
			request := api.EnrollRequest{TokenID: token.ID, Secret: token.Secret, Name: nodeName(i, 0), Version: binnacle.Version, Address: addr}
			got, transport, err := enrollOne(ctx, api.NewNodeClient(s.nodeAddr, anonymous), request)
			if err != nil {
				return err
			}
			a := &agent{
				id:      got.NodeID,
				manager: api.NewNodeClient(s.nodeAddr, transport),
				poll:    api.PlanPoll{ETag: got.Plan.ETag(), Wait: 30 * time.Second},
				status:  api.Status{Version: binnacle.Version, Address: addr, Serving: true},
			}
			a.noteLease(got.Lease)
			s.nodes[i], s.agents[i] = &http.Client{Transport: transport, Timeout: s.client.Timeout}, a
			if err := a.manager.PutStatus(ctx, a.id, a.status); err != nil {
				return err
			}
			go func() { fail(fmt.Errorf("%s: poll: %w", s.name, s.keepPolling(ctx, i))) }()
			return nil
		})
	}
	return enrolling.Wait()
}

func enrollOne(ctx context.Context, c *api.NodeClient, r api.EnrollRequest) (got api.EnrollResponse, _ *http.Transport, err error) {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return got, nil, err
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, new(x509.CertificateRequest), key)
	if err != nil {
		return got, nil, err
	}
	r.CSR = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr}))
	if got, err = c.Enroll(ctx, r); err != nil {
		return got, nil, err
	}
	block, _ := pem.Decode([]byte(got.Certificate))
	if block == nil {
		return got, nil, errors.New("the response to an enrollment has no certificate")
	}
	own := tls.Certificate{Certificate: [][]byte{block.Bytes}, PrivateKey: key}
	return got, &http.Transport{TLSClientConfig: &tls.Config{Certificates: []tls.Certificate{own}, InsecureSkipVerify: true}}, nil
}

// keepPolling polls as a node's agent, and returns the first error.
func (s *server) keepPolling(ctx context.Context, node int) error {
	for a := s.agents[node]; ; {
		got, err := a.manager.Plan(ctx, a.id, a.poll)
		if err != nil && s.isThrottled && ctx.Err() == nil {
			time.Sleep(5 * time.Second) // An agent polls again after a timeout.
			continue
		}
		if refusal, ok := errors.AsType[*api.Refusal](err); ok && refusal.Status == http.StatusServiceUnavailable {
			time.Sleep(time.Second) // The manager sheds load.
			continue
		}
		if err == nil && got.Plan != nil && s.follow != nil {
			err = s.follow(ctx, node, got.Plan)
		}
		if err != nil {
			return err
		}
		a.poll.ETag = got.ETag
		a.noteLease(got.Lease)
	}
}

// noteLease keeps the expiry of a lease, so that the manager does not sign one for each poll.
func (a *agent) noteLease(lease string) {
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(lease, &claims); err == nil && claims.ExpiresAt != nil {
		a.poll.LeaseExpires = claims.ExpiresAt.Time
	}
}

// reportClients sends the busiest clients of an interval, as an agent does.
func (a *agent) reportClients(ctx context.Context) error {
	ranking := api.ClientRanking{Total: recordedRate * uint64(exportInterval.Seconds()), MaxUnlisted: 1}
	for i := range byte(10) {
		ranking.Items = append(ranking.Items, api.ClientCount{Address: netip.AddrFrom4([4]byte{192, 0, 2, i}), Count: uint64(20 - i)})
	}
	_, err := a.manager.PostDiagnostics(ctx, a.id, api.Diagnostics{Busiest: ranking})
	return err
}
