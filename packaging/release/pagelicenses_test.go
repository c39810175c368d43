package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

var update = flag.Bool("update", false, "rewrite page-licenses.txt from web/node_modules")

// TestPageLicenses checks the file that lets the Dockerfile ship the licenses of the committed page without Node.js.
func TestPageLicenses(t *testing.T) {
	const name = "page-licenses.txt"
	r := &release{source: "../.."}
	page, err := r.pagePackages()
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		writePageLicenses(t, name, page)
	}
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range page {
		if !bytes.Contains(text, fmt.Appendf(nil, "==== %s@%s: ", p.name, p.version)) {
			t.Errorf("%s lacks %s %s: run make page-licenses", name, p.name, p.version)
		}
	}
}

func writePageLicenses(t *testing.T, name string, page []npmPackage) {
	var text []byte
	files := newTree()
	for _, p := range page {
		dir := filepath.Join("../../web", p.dir)
		for _, e := range files.list(dir) {
			if licenseName.MatchString(e.Name()) {
				text = fmt.Appendf(text, "==== %s@%s: %s\n\n%s\n", p.name, p.version, e.Name(), files.read(dir, e.Name()))
			}
		}
	}
	if files.err != nil {
		t.Fatal(files.err)
	}
	if err := os.WriteFile(name, text, 0o644); err != nil {
		t.Fatal(err)
	}
}
