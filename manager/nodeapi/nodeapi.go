package nodeapi

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/sparse"
	"github.com/binnacle-project/binnacle/internal/counts/usage"
	"github.com/binnacle-project/binnacle/manager/httpkit"
	"github.com/binnacle-project/binnacle/membership"
	"github.com/binnacle-project/binnacle/membership/gossip"
	"github.com/binnacle-project/binnacle/otlp"
	"github.com/binnacle-project/binnacle/rollout"
)

// maxWait bounds a long poll. It stays under the minute after which many
// proxies and NATs drop an idle connection.
const maxWait = 50 * time.Second

// handler returns the handler for all routes on :9899. Every route but POST /v1/enroll
// needs a client certificate, which is looked up in the registry for each request, so
// that a forgotten or revoked node is refused at once.
func (a *API) handler() http.Handler {
	mux := http.NewServeMux()
	handle := func(pattern string, h httpkit.HandlerFunc) { mux.Handle(pattern, httpkit.Serve(a.log, h)) }
	handle("GET /v1/vouchers/{id}", a.handleVoucher)
	handle("POST /v1/enroll", a.atLeader(a.handleEnroll))
	handle("POST /v1/renew", a.handleRenew)
	handle("GET /v1/nodes/{id}/plan", a.node(a.handlePlan))
	handle("PUT /v1/nodes/{id}/status", a.node(a.handleStatus))
	handle("GET /v1/configs/{sha256}", a.node(a.handleNodeConfig))
	handle(routePreviewReport, a.node(a.nodeAtLeader(routePreviewReport, forwardedReports, a.handlePreviewReport)))
	handle(routeTries, a.node(a.nodeAtLeader(routeTries, forwardedTries, a.handleTries)))
	handle(routeServed, a.node(a.nodeAtLeader(routeServed, forwardedServed, a.servedHandler())))
	handle("GET /v1/bootstrap", a.node(a.handleBootstrap))
	if a.credentials != nil {
		handle("GET /v1/credentials", a.node(a.handleCredentials))
	}
	if a.takeBack != nil {
		handle(routeReturns, a.node(a.nodeAtLeader(routeReturns, forwardedReturns, a.handleReturns)))
	}
	if a.diagnostics != nil {
		handle("POST /v1/nodes/{id}/diagnostics", a.node(a.handleDiagnostics))
	}
	if a.shares != nil {
		handle("POST /v1/nodes/{id}/shares", a.node(a.handleShares))
	}
	if a.quotas != nil { // the poll is held both here and at the leader
		handle(routeQuotas, a.node(a.untilStop(a.nodeAtLeader(routeQuotas, forwardedQuotas, a.untilStop(a.handleQuotas)))))
	}
	if a.usage != nil {
		handle("POST "+usage.Path, a.node(a.handleUsage))
	}
	a.HandleOTLP(mux)
	handle("/", func(_ http.ResponseWriter, r *http.Request) error {
		return httpkit.Fail(http.StatusNotFound, "there is no %s %s on the node API; the operator API has another port", r.Method, r.URL.Path)
	})
	return mux
}

// HandleOTLP adds the routes for the metrics, spans and logs of nodes.
func (a *API) HandleOTLP(mux *http.ServeMux) {
	otlpHandler := a.receiver.HTTPHandler(a.identifyNode)
	mux.Handle("POST /v1/metrics", a.offeringSparse(otlpHandler))
	mux.Handle("POST /v1/traces", a.receiver.HTTPHandler(a.identifySpans))
	mux.Handle("POST /v1/logs", otlpHandler)
}

// offeringSparse adds the offer of sparse exports to responses. Each start of each manager has
// its own, so a node that meets another one makes a full export.
func (a *API) offeringSparse(next http.Handler) http.Handler {
	offer := rand.Text()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.sparse != nil && a.sparse() {
			w.Header().Set(sparse.HeaderOffer, offer)
		}
		next.ServeHTTP(w, r)
	})
}

// nodeFunc is a handler for a node that proved its certificate.
type nodeFunc func(w http.ResponseWriter, r *http.Request, n membership.Record) error

// node authenticates; a path's {id} must be the certificate's own.
func (a *API) node(h nodeFunc) httpkit.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		n, err := a.registry.Authenticate(r.TLS, false)
		if err != nil {
			group, name, _ := strings.Cut(r.Header.Get(api.HeaderNode), "/")
			a.registry.NoteUnknown(r.Context(), r.TLS, name, binnacle.Group(group), peerOf(r).Addr())
			return err
		}
		if id := r.PathValue("id"); id != "" && id != string(n.ID) {
			return httpkit.Fail(http.StatusForbidden, "the certificate belongs to node %s, not to %s", n.ID, id)
		}
		return h(w, r, n)
	}
}

func (a *API) handleEnroll(w http.ResponseWriter, r *http.Request) error {
	req, err := httpkit.ReadJSONLenient[api.EnrollRequest](w, r)
	if err != nil {
		return err
	}
	rec, _, err := a.registry.Enroll(r.Context(), req, peerOf(r).Addr())
	a.recordEnrollment(r, req, rec, err)
	if err != nil {
		return err
	}
	certs, err := a.registry.Certificates(rec)
	if err != nil {
		return err
	}
	a.keeper.Forget(rec.ID) // it may have lost the answer to its first request
	lease, info, _, err := a.keeper.Lease(rec.ID, rec.KeyFP, time.Time{}, time.Now())
	if err != nil {
		return err
	}
	a.leases.set(rec.ID, info)
	return httpkit.WriteJSONStatus(w, http.StatusCreated, api.EnrollResponse{
		NodeID: rec.ID, Cluster: a.authority.Cluster(), Name: rec.Name, Group: rec.Group,
		Certificate: certs.Certificate, CA: certs.CA, MembershipCert: certs.MembershipCert, OldKey: certs.OldKey,
		GossipLabel: gossip.Label(a.authority.Cluster()),
		Plan:        a.rollout.Plan(rec.ID, rec.Group),
		Lease:       lease,
	})
}

// recordEnrollment writes into the audit log who joined by which token, or tried to.
func (a *API) recordEnrollment(r *http.Request, req api.EnrollRequest, rec membership.Record, err error) {
	record := api.AuditRecord{From: peerOf(r).Addr().Unmap().String(), Action: "POST /v1/enroll"}
	if err != nil {
		p := httpkit.ProblemOf(err)
		record.Actor, record.Status, record.Reason = "node "+req.Name, p.Status, p.Detail
		a.refusals.Add(record)
		return
	}
	record.Actor, record.Target, record.Token, record.Status = "node "+rec.Name, "group "+string(rec.Group), rec.Token, http.StatusCreated
	if name := a.registry.DeclaredName(rec.Token); name != "" {
		record.Target += " by " + name
	}
	if _, err := a.audit.Append(record); err != nil {
		a.log.Error("could not write the audit record for an enrollment", "err", err, "node", rec.ID, "name", rec.Name)
	}
}

func (a *API) handleRenew(w http.ResponseWriter, r *http.Request) error {
	req, err := httpkit.ReadJSONLenient[api.RenewRequest](w, r)
	if err != nil {
		return err
	}
	rec, _, err := a.registry.Renew(r.Context(), r.TLS, []byte(req.CSR))
	if err != nil {
		return err
	}
	certs, err := a.registry.Certificates(rec)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, certs)
}

// handlePlan is the long poll. It answers at once when the plan differs from
// the one the node has, or when a lease is due; the wait is never longer than
// until the lease becomes due.
func (a *API) handlePlan(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	p := poll{node: n, known: r.Header.Get("If-None-Match"), from: peerOf(r)}
	if s := r.Header.Get(binnacle.HeaderLeaseExpires); s != "" {
		t, err := time.Parse(time.RFC3339, s)
		if err != nil {
			return httpkit.Fail(http.StatusBadRequest, "%s: %q is not an RFC 3339 time", binnacle.HeaderLeaseExpires, s)
		}
		p.held = t
	}
	wait := a.registry.PollWait(n.ID, preferWait(r.Header, maxWait))
	if a.behind() {
		wait = min(wait, behindWait)
	}
	license := a.polls.seen() // first, so that no change is missed
	lease, in, err := a.leaseFor(n, p.held, time.Now())
	if err != nil {
		return err
	}
	if in >= 0 {
		wait = min(wait, in)
	}
	plan, etag := a.rollout.TaggedPlan(n.ID, n.Group)
	if etag != p.known || wait <= 0 {
		a.registry.Polled(n.ID, p.from.Addr())
		return p.write(w, plan, etag, lease)
	}
	now := time.Now()
	h := &parkedPoll{poll: p, phase: rollout.Phase(n.ID), due: now.Add(wait)}
	if err := a.polls.admit(h, license, now); err != nil {
		a.registry.Polled(n.ID, p.from.Addr()) // it lives
		w.Header().Set("Connection", "close")
		return err
	}
	conn, err := hijackConn(w)
	if err != nil {
		a.polls.release(h)
		return err
	}
	h.mu.Lock()
	h.conn = conn
	h.mu.Unlock()
	a.startHold(h)
	return nil
}

// poll is what is kept of a poll's request.
type poll struct {
	node  membership.Record
	known string    // the ETag of the plan that the node has
	held  time.Time // when the lease ends that it holds
	from  netip.AddrPort
}

// write answers with the plan, if the node does not have it, and a lease, if
// there is one.
func (p *poll) write(w http.ResponseWriter, plan api.Plan, etag, lease string) error {
	h := w.Header()
	if lease != "" {
		h.Set(binnacle.HeaderLease, lease)
	}
	h.Set("ETag", etag)
	if etag == p.known {
		w.WriteHeader(http.StatusNotModified)
		return nil
	}
	return httpkit.WriteJSON(w, plan)
}

func (a *API) handleStatus(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	st, err := httpkit.ReadJSONLenient[api.Status](w, r)
	if err != nil {
		return err
	}
	defer a.lockReports(n.ID)()
	newest, err := a.registry.Accept(r.Context(), n.ID, membership.Report{Status: st, Order: r.Header.Get(api.HeaderReport)})
	if err == nil && newest {
		err = a.rollout.Report(r.Context(), n.ID, n.Group, st)
	}
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// maxDiagnostics bounds a node's diagnostics. Its whole log fits even if every byte is escaped.
const maxDiagnostics = 256 << 10

func (a *API) handleDiagnostics(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	r.Body = http.MaxBytesReader(w, r.Body, maxDiagnostics)
	d, err := httpkit.ReadJSONLenient[api.Diagnostics](w, r)
	if err != nil {
		return err
	}
	return httpkit.WriteJSON(w, a.diagnostics(n.ID, n.Group, d))
}

// handleNodeConfig gives a configuration to a node of its group only: the hash
// is no capability.
func (a *API) handleNodeConfig(w http.ResponseWriter, r *http.Request, n membership.Record) error {
	zipped, groups, err := a.rollout.Config(r.Context(), r.PathValue("sha256"))
	if !slices.Contains(groups, n.Group) && a.grouped() { // the plan may be that of a faster manager
		if err = a.group.Sync(r.Context()); err == nil {
			zipped, groups, err = a.rollout.Config(r.Context(), r.PathValue("sha256"))
		}
	}
	if err != nil {
		return err
	}
	if !slices.Contains(groups, n.Group) {
		return httpkit.Fail(http.StatusForbidden, "this configuration does not belong to group %s", n.Group)
	}
	w.Header().Set("Cache-Control", "private, immutable, max-age=31536000") // named by its hash
	return httpkit.WriteConfig(w, r, zipped)
}

// identifyNode says which node sends telemetry on :9899.
func (a *API) identifyNode(_ context.Context, s otlp.Sender) (binnacle.Origin, error) {
	n, err := a.registry.Authenticate(s.TLS, false)
	var p *api.Problem
	if errors.As(err, &p) && p.Status == http.StatusForbidden {
		return binnacle.Origin{}, fmt.Errorf("%w: %w", otlp.ErrForbidden, err)
	} else if err != nil {
		return binnacle.Origin{}, fmt.Errorf("%w: %w", otlp.ErrUnauthenticated, err)
	}
	offset, isStated := parseClockOffset(s.Header(binnacle.HeaderClockOffset))
	return binnacle.Origin{
		Managed: true, Cluster: a.authority.Cluster(), Node: n.ID, Group: n.Group,
		Revision: parseRevision(s.Header(binnacle.HeaderRevision)), Peer: s.Peer.Addr(),
		ClockOffset: offset, StatesClockOffset: isStated,
	}, nil
}

// identifySpans is identifyNode for spans. A spool that a version up to 0.5 has written has them among its counts.
func (a *API) identifySpans(ctx context.Context, s otlp.Sender) (binnacle.Origin, error) {
	origin, err := a.identifyNode(ctx, s)
	origin.SharesQueue = s.Header(binnacle.HeaderSpanQueue) == ""
	return origin, err
}

// parseClockOffset reads the header with a node's offset, and reports whether it has one.
func parseClockOffset(s string) (time.Duration, bool) {
	if s == "" {
		return 0, false
	}
	seconds, err := strconv.ParseInt(s, 10, 32)
	if err != nil {
		return 0, false
	}
	return time.Duration(seconds) * time.Second, true
}

func peerOf(r *http.Request) netip.AddrPort {
	p, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(p.Addr().Unmap(), p.Port())
}

// parseRevision reads the revision header; anything else counts as 0, the
// node's own file.
func parseRevision(s string) binnacle.Revision {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		return 0
	}
	return binnacle.Revision(n)
}

// preferWait reads the wait preference of a long poll, capped at most.
//
// Source: RFC 7240, section 4.3.
func preferWait(h http.Header, most time.Duration) time.Duration {
	for _, v := range h.Values("Prefer") {
		for part := range strings.SplitSeq(v, ",") {
			name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
			if !strings.EqualFold(strings.TrimSpace(name), "wait") {
				continue
			}
			n, err := strconv.Atoi(strings.Trim(strings.TrimSpace(value), `"`))
			if err == nil && n >= 0 {
				return min(time.Duration(n)*time.Second, most)
			}
		}
	}
	return 0
}
