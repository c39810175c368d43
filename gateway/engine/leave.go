package engine

import (
	"crypto/tls"
	"fmt"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/transport/http/server"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Leave holds the permissions on this machine of a configuration written by others. The
// zero value permits nothing.
type Leave struct {
	// LuaLibs lets Lua scripts use the functions that reach files, processes
	// and the environment, and that load other Lua files. Most of them need
	// allow_open_libs in the configuration besides. Without LuaLibs a script
	// that calls one fails, whatever the configuration says.
	LuaLibs bool
	// Files lists the files that the configuration may name, such as sources of
	// scripts, keys and certificates: absolute paths of files and, with a
	// trailing /, of folders with all below them.
	Files []string
	// Env lists environment variables; a trailing * matches any rest. The credentials
	// that they stand for may be sent to any address that the configuration chooses.
	Env []string
	// Destinations may receive credentials whatever Env says. See Config.Destinations.
	Destinations []string
}

// access returns the way to the files and credentials that l permits. A nil Leave
// permits all.
func (l *Leave) access() *node.Access {
	if l == nil {
		return nil
	}
	return &node.Access{Allow: krakendfile.AllowList{Env: l.Env, Files: l.Files}, Destinations: l.Destinations}
}

// clientTLS returns the TLS settings of c, which stands at path, or nil if c is. peer says whom
// they are for. A check for other machines reads no certificates.
func (b *builder) clientTLS(path string, peer krakendfile.Known, c *config.ClientTLS) *tls.Config {
	if c == nil {
		return nil
	}
	withoutFiles := *c
	withoutFiles.CaCerts, withoutFiles.ClientCerts = nil, nil
	conf := server.ParseClientTLSConfigWithLogger(&withoutFiles, b.Lura)
	b.LuraErrors(path)
	const unreadable = "the certificates for %s cannot be loaded: %v"
	files, elsewhere := b.leave.access(), b.dry && !b.here
	for i, file := range c.CaCerts {
		if !b.MayName(fmt.Sprintf("%s/ca_certs/%d", path, i), file) || elsewhere {
			continue
		}
		if ca, err := files.ReadFile(file); err != nil {
			b.Fault(path, unreadable, peer, err)
		} else {
			conf.RootCAs.AppendCertsFromPEM(ca)
		}
	}
	for i, cert := range c.ClientCerts {
		at := fmt.Sprintf("%s/client_certs/%d", path, i)
		ok := b.MayName(at+"/certificate", cert.Certificate)
		if !b.MayName(at+"/private_key", cert.PrivateKey) || !ok || elsewhere {
			continue
		}
		if pair, err := b.certs.load(cert.Certificate, cert.PrivateKey, b.leave); err != nil {
			b.Fault(path, unreadable, peer, err)
		} else {
			b.gen.clientCerts = append(b.gen.clientCerts, pair)
			conf.GetClientCertificate = b.gen.clientCerts.forServer
		}
	}
	return conf
}
