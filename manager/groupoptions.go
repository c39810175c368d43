package manager

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/manager/peering"
)

func (o Options) validateGroup() error {
	errs := []error{o.State.Validate()}
	if o.Name != "" {
		if err := binnacle.CheckName("manager", o.Name); err != nil {
			errs = append(errs, fmt.Errorf("--name: %w", err))
		}
	}
	if o.AdvertiseAddr != "" {
		errs = append(errs, checkManagerAddr("--advertise-addr", o.AdvertiseAddr))
	}
	for _, addr := range o.Join.Addrs {
		errs = append(errs, checkManagerAddr("--join", addr))
	}
	errs = append(errs, o.validateMembers())
	if o.RestoreIdentityFile != "" && o.RestoreFrom == "" {
		errs = append(errs, errors.New("--restore-identity-file needs --restore-from"))
	}
	if len(o.Join.Addrs) == 0 && o.Join.InvitationFile != "" {
		errs = append(errs, errors.New("--invitation-file needs --join: the address of a manager of the group"))
	}
	if n := o.ReplicationMaxBytes; n != 0 && n < 64<<20 {
		errs = append(errs, fmt.Errorf("--replication-max-bytes %d: want at least 67108864 (64 MiB)", n))
	}
	return errors.Join(errs...)
}

func (o Options) validateMembers() error {
	members := o.join().Members
	switch {
	case len(members) == 0:
		return nil
	case len(o.Join.Addrs) > 0 || o.Join.OrCreate || o.Join.InvitationFile != "":
		return errors.New("--members replaces --join, --join-or-create and --invitation-file: remove those flags")
	case o.AdvertiseAddr == "":
		return errors.New("--members needs --advertise-addr: this manager's address, as it appears in the list")
	case len(members) > 1 && o.Join.SecretFile == "":
		return errors.New("--members needs --join-secret-file: a random secret that all managers share")
	case len(members) > etcd.MaxMembers:
		return fmt.Errorf("--members has %d addresses: want at most %d", len(members), etcd.MaxMembers)
	}
	for i, addr := range members {
		if err := checkManagerAddr("--members", addr); err != nil {
			return err
		}
		if slices.Contains(members[:i], addr) {
			return fmt.Errorf("--members names %s twice", addr)
		}
	}
	return nil
}

// declaredAddr returns this manager's address as --members spells it.
func (o Options) declaredAddr() string {
	_, text, _ := net.SplitHostPort(o.NodeAddr) // Validate checks it
	port, _ := strconv.Atoi(text)
	return withPort(o.AdvertiseAddr, port)
}

func checkManagerAddr(flag, addr string) error {
	full := withPort(addr, binnacle.PortNode)
	u, err := url.Parse("https://" + full)
	if err != nil || u.Host != full || u.Hostname() == "" || u.Port() == "" || strings.ContainsAny(full, ",=") || net.ParseIP(u.Hostname()).IsUnspecified() {
		return fmt.Errorf("%s %q: want HOST or HOST:PORT, the address of a manager's node API", flag, addr)
	}
	return nil
}

// withPort completes an address that has no port.
func withPort(addr string, port int) string {
	addr = strings.TrimSpace(addr)
	if _, _, err := net.SplitHostPort(addr); err == nil {
		return addr
	}
	return net.JoinHostPort(strings.Trim(addr, "[]"), strconv.Itoa(port))
}

// join returns Join with its defaults. A manager that joins has no join token to copy,
// so a file given for that can only be meant as its invitation.
func (o Options) join() peering.Join {
	j := o.Join
	j.Addrs, j.Members = nil, nil
	for _, addr := range o.Join.Members {
		addr = withPort(addr, binnacle.PortNode)
		j.Members = append(j.Members, addr)
		if addr != o.declaredAddr() {
			j.Addrs = append(j.Addrs, addr)
		}
	}
	for _, addr := range o.Join.Addrs {
		j.Addrs = append(j.Addrs, withPort(addr, binnacle.PortNode))
	}
	if j.InvitationFile == "" && j.SecretFile == "" {
		j.InvitationFile = o.JoinTokenFile
	}
	return j
}

// advertised returns host:port at which others reach the node port, which listens at
// bound.
func (o Options) advertised(bound *net.TCPAddr) string {
	host := o.Advertise
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h // the port is that of gossip
	}
	switch {
	case o.AdvertiseAddr != "":
		host = o.AdvertiseAddr
	case host != "":
	case !bound.IP.IsUnspecified():
		host = bound.IP.String()
	default:
		host = firstAddress()
	}
	return withPort(host, bound.Port)
}

// firstAddress returns an address of this machine that others may reach.
func firstAddress() string {
	addrs, _ := net.InterfaceAddrs() // without any, loopback is all there is
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			return n.IP.String()
		}
	}
	return "127.0.0.1"
}

// sharedSettings are the flags that would make answers depend on which manager gives
// them. Every viewer may read their values.
func (o Options) sharedSettings() map[string]string {
	given := map[bool]string{true: "(given)", false: "(none)"}
	return map[string]string{
		"members":                 cmp.Or(strings.Join(o.join().Members, ","), given[false]),
		"down-after":              o.DownAfter.String(),
		"seat-hold":               o.SeatHold.String(),
		"forget-after":            o.ForgetAfter.String(),
		"lease-life":              o.LeaseLife.String(),
		"metrics-retention":       o.MetricsRetention.String(),
		"metrics-histograms":      o.MetricsHistograms,
		"metrics-max-series":      strconv.Itoa(o.MetricsMaxSeries),
		"traffic-retention":       o.TrafficRetention.String(),
		"local-traffic-retention": o.LocalTrafficRetention.String(),
		"traces-retention":        o.TracesRetention.String(),
		"consumers-retention":     o.ConsumersRetention.String(),
		"traces-sample":           strconv.Quote(strings.Join(o.TracesSample, "; ")),
		"anonymous-role":          cmp.Or(o.AnonymousRole, given[false]),
		"oidc-issuer":             cmp.Or(o.SSO.Issuer, given[false]),
		"gossip-addr":             given[o.GossipAddr != GossipOff],
		"backup-recipient":        given[len(o.BackupRecipients) > 0],
		"license-keys":            given[o.LicenseKeys != ""],
		"forward-otlp":            given[o.ForwardOTLP != ""],
		"metrics-read":            given[o.RemoteMetrics.Read != ""],
		"traces-read":             given[o.RemoteTraces.Read != ""],
	}
}
