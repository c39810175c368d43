package krakendfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle/api"
)

// maxSourcesBytes bounds the sources of a revision, as JSON. They are stored like
// a configuration, which has the same bound.
const maxSourcesBytes = 8 << 20

// CheckSources says why the sources of a flexible configuration cannot be kept
// with a revision. The names of sources that pass stay inside any folder that
// they are written to.
func CheckSources(s api.Sources) error {
	if _, ok := s.Files[s.Main]; !ok || strings.Contains(s.Main, "/") {
		return errors.New(`"main" must name one of the files, outside of the folders`)
	}
	folders := []string{api.SettingsFolder, api.PartialsFolder, api.TemplatesFolder}
	for name, text := range s.Files {
		inFolder := slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(name, f) })
		if !fs.ValidPath(name) || strings.Contains(name, `\`) || !inFolder && name != s.Main {
			return fmt.Errorf("the file %.100q must be in one of %s", name, strings.Join(folders, ", "))
		}
		if !utf8.ValidString(text) {
			return fmt.Errorf("the file %.100q is not UTF-8 text", name)
		}
	}
	if b, _ := json.Marshal(s); len(b) > maxSourcesBytes { // strings always encode
		return fmt.Errorf("they total %d bytes; the limit is %d", len(b), maxSourcesBytes)
	}
	return nil
}

// Written returns text in UTF-8 without a byte order mark, and the language that
// it is written in: json, yaml or toml. Bytes that are no text stay as they are.
func Written(text []byte) (decoded []byte, language string) {
	if decoded, fault := toUTF8(text); fault == nil {
		text = decoded
	}
	return text, form("", text)
}
