package configfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
)

func TestRenderSourcesReadsNothingElse(t *testing.T) {
	t.Setenv("OF_THE_MACHINE", "private")
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("private"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, call := range []string{`env "OF_THE_MACHINE"`, `expandenv "$OF_THE_MACHINE"`, `include "` + file + `"`, `include "../main"`} {
		out, fault := RenderSources(api.Sources{Main: "main", Files: map[string]string{"main": "{{ " + call + " }}"}})
		if fault == nil || !strings.Contains(fault.Detail, "not among the stored sources") {
			t.Errorf("%s: got %q, %v; want a refusal", call, out, fault)
		}
	}
}

func TestRenderSourcesNamesThePlace(t *testing.T) {
	for file, text := range map[string]string{"main": "\n{{ s3cret }}", "templates/a.tmpl": "\n{{ fail `s3cret` }}", "settings/a.json": "{\ns3cret"} {
		s := api.Sources{Main: "main", Files: map[string]string{"main": `{{ template "a.tmpl" }}`}}
		s.Files[file] = text
		if _, f := RenderSources(s); f == nil || f.File != file || f.Line != 2 || strings.Contains(f.Message, "s3cret") {
			t.Errorf("got %+v; want line 2 of %s, and a message without its text", f, file)
		}
	}
}
