package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"

	"github.com/binnacle-project/binnacle/internal/schema/yamlsize"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// decodeSettings decodes the file of --config. Each scalar is the text that the file has, or nil if it is blank.
func decodeSettings(text []byte) (map[string]any, error) {
	if err := yamlsize.Check(text, textfile.MaxSettingsBytes); err != nil {
		return nil, err
	}
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		return nil, err
	}
	var typed map[string]any
	if err := root.Decode(&typed); err != nil {
		return nil, err
	}
	tagAsText(&root)
	values := map[string]any{}
	if err := root.Decode(&values); err != nil {
		return nil, err
	}
	keepFormerFolders(values, typed)
	return values, nil
}

func tagAsText(n *yaml.Node) {
	switch n.Tag {
	case "!!int", "!!float", "!!bool", "!!timestamp":
		n.Tag = "!!str"
	}
	for _, inner := range n.Content {
		tagAsText(inner)
	}
}

// blankFolder is the folder that versions up to 0.5.0 made of a blank key.
const blankFolder = "<nil>"

// keepFormerFolders keeps the folders in which versions up to 0.5.0 have stored data. They printed
// the typed value of a key, so a blank one was blankFolder, and 1.10 was 1.1.
func keepFormerFolders(values, typed map[string]any) {
	for key, content := range map[string]string{"data-dir": "ca", "tokens-dir": "admin.token"} {
		value, isSet := typed[key]
		former := fmt.Sprint(value)
		if _, err := os.Stat(filepath.Join(former, content)); isSet && err == nil {
			values[key] = former
		}
	}
}

// closedIfBlank are the ports that are open by default, and that an empty value closes.
// Any other blank key leaves the default.
var closedIfBlank = []string{"otlp-grpc-addr", "otlp-http-addr"}

// setFromFile sets a flag to a value of the file. A flag that may be repeated takes a list, too.
func setFromFile(f *pflag.Flag, value any) error {
	switch v := value.(type) {
	case nil:
		if slices.Contains(closedIfBlank, f.Name) {
			return f.Value.Set("")
		}
		return nil
	case []any:
		many, ok := f.Value.(pflag.SliceValue)
		if !ok {
			return errors.New("is a list; want one value")
		}
		var texts []string
		for _, item := range v {
			if item != nil {
				texts = append(texts, fmt.Sprint(item))
			}
		}
		return many.Replace(texts)
	}
	text := fmt.Sprint(value)
	if !strings.HasPrefix(f.Value.Type(), "string") {
		text = plainNumber(text)
	}
	return f.Value.Set(text)
}

// plainNumber rewrites a number of YAML, such as 1e3 or 1_000, as flags take it. Other text stays.
func plainNumber(text string) string {
	var number any
	_ = (&yaml.Node{Kind: yaml.ScalarNode, Value: text}).Decode(&number) // a scalar without a tag always decodes
	switch number.(type) {
	case int, float64:
		return fmt.Sprint(number)
	}
	return text
}
