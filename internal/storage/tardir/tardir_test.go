package tardir

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

func FuzzExtract(f *testing.F) {
	for _, names := range [][]string{{"a", endOfCopy}, {"a"}, {"../a", endOfCopy}} {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for _, name := range names {
			if err := w.WriteHeader(&tar.Header{Name: name}); err != nil {
				f.Fatal(err)
			}
		}
		f.Add(b.Bytes())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		if _, err := Extract(bytes.NewReader(b), dir); err == nil && !bytes.Contains(b, []byte(endOfCopy)) {
			t.Error("a copy without its end was taken")
		}
		if beside, _ := os.ReadDir(filepath.Dir(dir)); len(beside) != 1 {
			t.Errorf("files outside of the folder: %v", beside)
		}
	})
}
