package deploycheck

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// Most commits to a flexible configuration change only its partials, settings or templates. Two files that were
// rendered from the same folders would hide all of those, so this file finds the running file's own.

// folderVariables name the folders that a template is rendered from.
var folderVariables = []string{"FC_SETTINGS", "FC_PARTIALS", "FC_TEMPLATES"}

// IsTemplate reports whether a text has an action of Go's templates.
func IsTemplate(text []byte) bool { return templateAction.Match(text) }

// IsRendered reports whether a text with actions is a whole file of KrakenD Enterprise, whose blocks can hold
// templates of bodies.
func IsRendered(name string, text []byte) bool {
	f, err := Read(name, text)
	return err == nil && effective.HasEnterpriseBlocks(f.File)
}

// OwnTree returns the environment in which the template old is rendered. environ is that of the template name, as
// os.Environ returns it. Each folder lies beside old as it does beside name. The result has no FC_OUT, so that file
// keeps what name renders to. An error says why old has no folders of its own.
func OwnTree(name, old string, environ []string) (own []string, _ error) {
	var missing []string
	var hasFolder bool
	for _, pair := range environ {
		variable, folder, _ := strings.Cut(pair, "=")
		if variable == "FC_OUT" {
			continue
		}
		if folder == "" || !slices.Contains(folderVariables, variable) {
			own = append(own, pair)
			continue
		}
		twin, err := besideOld(folder, name, old)
		if err != nil {
			return nil, fmt.Errorf("find its %s: %w", variable, err)
		}
		found, err := os.Stat(twin)
		if errors.Is(err, os.ErrNotExist) {
			missing = append(missing, twin) // The new version can be the first with that folder.
			continue
		}
		if shared, err := os.Stat(folder); err == nil && os.SameFile(found, shared) {
			return nil, fmt.Errorf("it would be rendered from the same %s as %s, which hides each change in %s", variable, name, folder)
		}
		hasFolder = true
		own = append(own, variable+"="+twin)
	}
	if len(missing) > 0 && !hasFolder {
		return nil, fmt.Errorf("there is no folder %s", missing[0])
	}
	return own, nil
}

// besideOld returns the path that leads from old as a folder's path does from name.
func besideOld(folder, name, old string) (string, error) {
	if name == "-" {
		return "", errors.New("FILE is standard input, and lies in no folder")
	}
	from, errFrom := filepath.Abs(filepath.Dir(name))
	to, errTo := filepath.Abs(folder)
	if err := errors.Join(errFrom, errTo); err != nil {
		return "", err
	}
	way, err := filepath.Rel(from, to)
	return filepath.Join(filepath.Dir(old), way), err
}
