package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// Flexible is KrakenD's flexible configuration: a file that is a Go template,
// with settings, partials and further templates beside it. All folders may be
// empty.
//
// Source: krakend-flexibleconfig, template.go. Unlike it, a partial that cannot
// be read and settings that are no JSON are errors.
type Flexible struct {
	// Settings is a folder; each NAME.json in it is .NAME.
	Settings string
	// Partials is a folder that include reads files of.
	Partials string
	// Templates is a folder; each *.tmpl in it is a template by its file name.
	Templates string
	// Out is a file that takes the result, too.
	Out string
	// Env answers the function env; nil answers nothing.
	Env func(name string) string
}

// errTooLarge ends a template that renders without end.
var errTooLarge = fmt.Errorf("the rendered configuration exceeds %d MiB: check its loops", maxBytes>>20)

// maxFolderBytes bounds the files that are read from a folder of settings or templates.
const maxFolderBytes = 64 << 20

// Render returns what file renders to, and what it has read: the file, the
// settings, the templates, and those partials and variables that were asked for.
func (f Flexible) Render(file string) ([]byte, api.Sources, error) {
	s := api.Sources{Main: filepath.Base(file), Files: map[string]string{}, Env: map[string]string{}}
	if err := readFolder(s.Files, f.Settings, api.SettingsFolder, ".json"); err != nil {
		return nil, s, fmt.Errorf("flexible configuration: settings: %w", err)
	}
	if err := readFolder(s.Files, f.Templates, api.TemplatesFolder, ".tmpl"); err != nil {
		return nil, s, fmt.Errorf("flexible configuration: templates: %w", err)
	}
	raw, err := readFile(file)
	if err != nil {
		return nil, s, fmt.Errorf("flexible configuration: %w", err)
	}
	s.Files[s.Main] = decoded(raw)
	include := func(name string) (string, error) {
		text, err := f.include(name)
		s.Files[partialName(name)] = text
		return text, err
	}
	env := func(name string) (value string, _ error) {
		if f.Env != nil {
			value = f.Env(name)
		}
		s.Env[name] = value
		return value, nil
	}
	out, err := render(s, functions(include, env), renderLimits)
	if err != nil {
		return nil, s, fmt.Errorf("flexible configuration: %w", err)
	}
	if f.Out != "" {
		if err := os.WriteFile(f.Out, out, 0o600); err != nil {
			return nil, s, fmt.Errorf("flexible configuration: write the result (FC_OUT): %w", err)
		}
	}
	return out, s, nil
}

// bounded is a buffer that does not grow without end.
type bounded struct{ bytes.Buffer }

// Write fails with errTooLarge.
func (b *bounded) Write(p []byte) (int, error) {
	if b.Len()+len(p) > maxBytes {
		return 0, errTooLarge
	}
	return b.Buffer.Write(p)
}

// readFolder adds the files of dir that end in suffix to files, below prefix.
func readFolder(files map[string]string, dir, prefix, suffix string) error {
	if dir == "" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	size := 0
	for _, e := range entries {
		if e.IsDir() || !strings.HasSuffix(e.Name(), suffix) {
			continue
		}
		raw, err := readFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		size += len(raw)
		if size > maxFolderBytes {
			return fmt.Errorf("the %s files in %s have more than %d MiB: check that it is the right folder", suffix, dir, maxFolderBytes>>20)
		}
		files[prefix+e.Name()] = decoded(raw)
	}
	return nil
}

// include returns a partial as it is. It stays inside the folder.
func (f Flexible) include(name string) (string, error) {
	if f.Partials == "" {
		return "", errors.New("no partials directory is set (FC_PARTIALS)")
	}
	root, err := os.OpenRoot(f.Partials)
	if err != nil {
		return "", err
	}
	defer root.Close()
	file, err := root.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	raw, err := textfile.ReadAll(file, name, maxBytes)
	return decoded(raw), err
}

// decoded returns a source file in UTF-8 without a byte order mark, which would
// otherwise end up in the middle of the rendered text.
func decoded(raw []byte) string {
	text, _ := krakendfile.Written(raw)
	return string(text)
}
