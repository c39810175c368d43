package engine

import (
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/gateway/engine/lambda"
	"github.com/binnacle-project/binnacle/gateway/engine/pubsub"
	"github.com/binnacle-project/binnacle/krakendfile"
)

// credentialUsers lists the blocks whose modules authenticate as the node. Each function
// returns where a block sends the credentials; host is that of its backend. A block that
// does not decode has a fault already, and is not built.
var credentialUsers = map[string]func(block any, host string) node.Destination{
	"auth/validator": keyService,
	"auth/signer":    keyService,
	"backend/lambda": func(block any, _ string) node.Destination {
		var c lambda.Config
		_ = remarshal(block, &c)
		return node.AWS(c.Endpoint, c.Region)
	},
	"backend/pubsub/publisher": func(block any, host string) node.Destination {
		var c pubsub.PublisherConfig
		_ = remarshal(block, &c)
		return node.Driver(host + c.TopicURL)
	},
	"backend/pubsub/subscriber": func(block any, host string) node.Destination {
		var c pubsub.SubscriberConfig
		_ = remarshal(block, &c)
		return node.Driver(host + c.SubscriptionURL)
	},
}

func keyService(block any, _ string) node.Destination {
	var c keyConfig
	if remarshal(block, &c) != nil || c.LocalPath == "" {
		return node.Destination{}
	}
	return node.Driver(c.SecretURL)
}

// destinationOf returns where the block called name sends the node's credentials.
func destinationOf(name string, e config.ExtraConfig, hosts []string) node.Destination {
	block, host := e[byName[name].key()], ""
	if block == nil {
		return node.Destination{}
	}
	if len(hosts) > 0 {
		host = hosts[0]
	}
	return credentialUsers[name](block, host)
}

// mayAuthenticate reports whether a block may use the node's credentials, and records a
// fault at path if not. A check for other machines only warns, because their owners decide.
func (b *builder) mayAuthenticate(path string, d node.Destination) bool {
	const text = "this block sends the node's credentials to an address set by the revision; to permit that, add %s to allow.env in the node's cluster block"
	if needed := new(node.Access).Missing(d); len(needed) > 0 && b.dry && !b.here {
		b.file.Warn(path, text, krakendfile.Known(strings.Join(needed, ", ")))
	}
	missing := b.leave.access().Missing(d)
	if len(missing) > 0 {
		b.fault(path, text, krakendfile.Known(strings.Join(missing, ", ")))
	}
	return len(missing) == 0
}

// RestrictExporters withholds the headers in this machine's environment from the
// exporters that leave does not permit to send them. Such an exporter is logged and is no
// fault, because telemetry must not keep a node from serving.
func (c *Config) RestrictExporters(leave *Leave, log *slog.Logger) {
	for i, x := range c.Telemetry.Exporters {
		if missing := leave.access().Missing(node.OTLP(x.Endpoint)); len(missing) > 0 {
			c.Telemetry.Exporters[i].NoEnvHeaders = true
			log.Warn("an exporter of the revision sends no headers; to permit them, add the variables to allow.env of the cluster block",
				"exporter", x.Name, "variables", missing)
		}
	}
}

// Destinations returns the values of Leave.Destinations with which c needs no other
// permission to use this machine's credentials. They are sorted.
func (c *Config) Destinations() []string {
	found := map[string]bool{}
	visit := func(e config.ExtraConfig, backends []*config.Backend) {
		for name := range credentialUsers {
			found[destinationOf(name, e, nil).String()] = true
			for _, remote := range backends {
				found[destinationOf(name, remote.ExtraConfig, remote.Host).String()] = true
			}
		}
	}
	for _, e := range c.file.Config.Endpoints {
		visit(e.ExtraConfig, e.Backend)
	}
	for _, a := range c.file.Config.AsyncAgents {
		visit(nil, a.Backend)
	}
	for _, x := range c.Telemetry.Exporters {
		found[node.OTLP(x.Endpoint).String()] = true
	}
	delete(found, "")
	return slices.Sorted(maps.Keys(found))
}
