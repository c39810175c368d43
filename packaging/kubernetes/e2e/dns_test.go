//go:build linux

package e2e

import (
	"net"
	"net/netip"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	core "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
)

// serveDNS takes the place of CoreDNS. It knows Services and their pods, and forwards nothing.
func serveDNS() error {
	conn, err := net.ListenPacket("udp", nodeIP+":53")
	if err != nil {
		return err
	}
	var known map[string][]string
	var read time.Time
	for buffer := make([]byte, 1500); ; {
		n, client, err := conn.ReadFrom(buffer)
		if err != nil {
			return err
		}
		var m dnsmessage.Message
		if m.Unpack(buffer[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		if time.Since(read) > time.Second {
			if fresh, err := addresses(); err == nil {
				known, read = fresh, time.Now()
			}
		}
		q := m.Questions[0]
		ips := known[strings.TrimSuffix(strings.ToLower(q.Name.String()), ".svc.cluster.local.")]
		m.Response, m.Authoritative, m.Additionals = true, true, nil
		if len(ips) == 0 {
			m.RCode = dnsmessage.RCodeNameError
		}
		for _, ip := range ips {
			if q.Type == dnsmessage.TypeA {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 5},
					Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()},
				})
			}
		}
		conn.WriteTo(must(m.Pack()), client)
	}
}

// addresses returns the IP addresses of SERVICE.NAMESPACE and POD.SERVICE.NAMESPACE.
func addresses() (map[string][]string, error) {
	var services core.ServiceList
	var slices discovery.EndpointSliceList
	if err := get("/api/v1/services", &services); err != nil {
		return nil, err
	}
	if err := get("/apis/discovery.k8s.io/v1/endpointslices", &slices); err != nil {
		return nil, err
	}
	found := map[string][]string{}
	for _, s := range slices.Items {
		name := s.Labels[discovery.LabelServiceName] + "." + s.Namespace
		for _, e := range s.Endpoints {
			if e.Conditions.Ready != nil && *e.Conditions.Ready {
				found[name] = append(found[name], e.Addresses...)
				if e.Hostname != nil {
					found[*e.Hostname+"."+name] = e.Addresses
				}
			}
		}
	}
	for _, s := range services.Items {
		if s.Spec.ClusterIP != core.ClusterIPNone {
			found[s.Name+"."+s.Namespace] = []string{s.Spec.ClusterIP}
		}
	}
	return found, nil
}
