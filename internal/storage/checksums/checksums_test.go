package checksums

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func listed(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"a", "keys/b c", "apart/d"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(name), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := Write(dir, "apart"); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestVerifyNamesTheFile(t *testing.T) {
	f := func(name string, change func(path string) error, want string) {
		t.Helper()
		dir := listed(t)
		if err := change(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		err := Verify(dir)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v; want %q", name, err, want)
		}
	}
	cutTo := func(size int) func(string) error {
		return func(path string) error { return os.Truncate(path, int64(size)) }
	}
	const firstLine = 64 + len("  a\n")

	f("apart/d", os.Remove, "")
	f("keys/b c", cutTo(1), "keys/b c is cut or altered")
	f("a", os.Remove, "a: no such file")
	f(File, os.Remove, File+": no such file")
	f(File, cutTo(firstLine), File+" is cut or altered")
	f(File, cutTo(0), File+" is cut or altered")
}

func TestRenewHidesNoOtherDamage(t *testing.T) {
	dir := listed(t)
	if err := errors.Join(os.Truncate(filepath.Join(dir, "a"), 0), Renew(dir, "a"), Verify(dir)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.Truncate(filepath.Join(dir, "keys/b c"), 0), Renew(dir, "a")); err != nil {
		t.Fatal(err)
	}
	if Verify(dir) == nil {
		t.Error("got no error for the file that was not renewed")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode([]entry{{"00", "a"}, {"11", "keys/b c"}}))
	f.Add(encode([]entry{{"00", "../a"}}))
	f.Fuzz(func(t *testing.T, text []byte) {
		list, ok := decode(text)
		if ok && !bytes.Equal(encode(list), text) {
			t.Errorf("%q is read as %q", text, list)
		}
	})
}
