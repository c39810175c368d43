package program

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// changedByHand returns the file's content and whether somebody else wrote it.
func (pr *Program) changedByHand() (b []byte, changed bool, err error) {
	f, err := os.Open(pr.file)
	if err != nil {
		return nil, false, fmt.Errorf("read the configuration: %w", err)
	}
	defer f.Close()
	if b, err = io.ReadAll(io.LimitReader(f, maxProgramConfig+1)); err != nil {
		return nil, false, fmt.Errorf("read the configuration: %w", err)
	}
	if len(b) > maxProgramConfig {
		return nil, false, fmt.Errorf("read the configuration %s: it has more than %d bytes", pr.file, maxProgramConfig)
	}
	hash := hashOf(b)
	for _, w := range pr.written {
		if w == hash {
			return b, false, nil
		}
	}
	return b, true, nil
}

// install makes b the program's configuration file, atomically, with the mode and
// the owner of the previous file.
func (pr *Program) install(b []byte) error {
	hash := hashOf(b)
	if len(pr.written) == 0 || pr.written[0] != hash {
		// Record the hash first, and keep the previous one in case of a crash.
		pr.written = append([]string{hash}, pr.written[:min(len(pr.written), 3)]...)
		if err := pr.saveJSON(fileWritten, pr.written); err != nil {
			return err
		}
	}
	if err := pr.writeBeside(pr.file+".new", b); err != nil {
		return err
	}
	if err := atomicfile.Rename(pr.file+".new", pr.file); err != nil {
		return fmt.Errorf("put the configuration in place (its folder must be writable; mount the folder, not the file): %w", err)
	}
	return nil
}

// writeBeside writes b to path like the program's configuration file. Once that has
// held values of this node, nobody may read it but its user, and a group that the
// file's owner has chosen instead of everybody.
func (pr *Program) writeBeside(path string, b []byte) error {
	if err := atomicfile.WriteSynced(path, b); err != nil {
		return fmt.Errorf("write the configuration: %w", err)
	}
	fi, err := os.Stat(pr.file)
	if err != nil {
		return nil // the first one: for us alone
	}
	if st, ok := fi.Sys().(*syscall.Stat_t); ok {
		os.Chown(path, int(st.Uid), int(st.Gid)) //nolint:errcheck // only root can; others own it anyway
	}
	mode := fi.Mode().Perm()
	if pr.secret && mode&0o007 != 0 {
		pr.log.Info("the configuration contains values from this node, so the file is now readable only by its owner; if the program runs as another user, give the file a group and mode 0640", "file", pr.file)
		mode &= 0o700
	}
	if err := os.Chmod(path, mode); err != nil {
		return fmt.Errorf("write the configuration: %w", err)
	}
	return nil
}

// textReference matches a reference in a text of any format.
var textReference = regexp.MustCompile(`\$?\$\{(?:env|file|relay):[^{}"\\\n]*\}`)

// relayPort is the reference to the port for telemetry.
var relayPort = []byte("${relay:port}")

// Fill replaces the references in a text of any format with the values of lookup. From
// then on the program's files are no longer world-readable.
func (pr *Program) Fill(raw []byte, lookup func(kind, name string) (string, error)) ([]byte, error) {
	var errs []error
	secret := false
	out := textReference.ReplaceAllFunc(raw, func(ref []byte) []byte {
		switch {
		case bytes.Equal(ref, relayPort):
			_, port, _ := strings.Cut(strings.TrimPrefix(pr.relayPort.URL, "http://"), ":")
			return []byte(port)
		case bytes.HasPrefix(ref, []byte("$$")):
			return ref[1:]
		case bytes.HasPrefix(ref, []byte("${relay:")):
			errs = append(errs, fmt.Errorf("%s: want %s, the port on this machine that receives the program's telemetry", ref, relayPort))
			return ref
		}
		secret = true
		doc, err := json.Marshal(map[string]string{"v": string(ref)})
		if err == nil {
			doc, err = krakendfile.ResolveBy(doc, lookup)
		}
		var v struct {
			V string `json:"v"`
		}
		if err == nil {
			err = json.Unmarshal(doc, &v)
		}
		if err != nil {
			errs = append(errs, err)
			return ref
		}
		return []byte(v.V)
	})
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("fill in the node's own values: %w", err)
	}
	pr.secret = pr.secret || secret
	return out, nil
}
