package engine

import (
	"fmt"
	"path/filepath"

	"github.com/binnacle-project/binnacle/gateway/engine/script"
	"github.com/binnacle-project/binnacle/krakendfile"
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
}

// permits returns nil if l allows the file or folder. A nil Leave allows everything.
func (l *Leave) permits(file string) error {
	if l == nil || file == "" {
		return nil
	}
	abs, err := filepath.Abs(file)
	if err == nil {
		_, err = krakendfile.AllowList{Files: l.Files}.FindFile(abs)
	}
	return err
}

// mayName reports whether the configuration may name the file or folder, and
// records a fault at path if not. A check for other machines only warns, because
// their owners decide.
func (b *builder) mayName(path, file string) bool {
	if b.dry && !b.here && file != "" {
		b.file.Warn(path, "nodes run this only if they have the file, and name it in allow.files of their cluster block: found %q", file)
	}
	err := b.leave.permits(file)
	if err != nil {
		b.fault(path, "a file is named that nodes do not open for revisions (allow.files of the cluster block): %s: %v", file, err)
	}
	return err == nil
}

// mayNameKeys applies mayName to the files of a token validator or signer.
func (b *builder) mayNameKeys(path, keys, authority string) bool {
	ok := b.mayName(path+"/jwk_local_path", keys)
	return b.mayName(path+"/jwk_local_ca", authority) && ok
}

// mayNameCertificates applies mayName to the client certificates and CAs used for
// backends.
func (b *builder) mayNameCertificates() bool {
	c := b.cfg.ClientTLS
	if c == nil {
		return true
	}
	ok := true
	for i, file := range c.CaCerts {
		ok = b.mayName(fmt.Sprintf("/client_tls/ca_certs/%d", i), file) && ok
	}
	for i, cert := range c.ClientCerts {
		at := fmt.Sprintf("/client_tls/client_certs/%d", i)
		ok = b.mayName(at+"/certificate", cert.Certificate) && ok
		ok = b.mayName(at+"/private_key", cert.PrivateKey) && ok
	}
	return ok
}

// scripts are the limits of the configuration's Lua scripts.
func (b *builder) scripts() script.Limits {
	return script.Limits{Libs: b.leave == nil || b.leave.LuaLibs, Responses: b.scriptResponses}
}
