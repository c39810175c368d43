package keyset

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"filippo.io/age"
)

func TestUnreadableKeyIsAnError(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "ca"), 0o700), os.Symlink("key.pem", filepath.Join(dir, "ca", "key.pem"))); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(dir); err == nil {
		t.Errorf("a link to itself: got %q; want an error", got)
	}
}

func TestRoundTrip(t *testing.T) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ParseRecipients([]string{identity.String()}); err == nil || strings.Contains(err.Error(), identity.String()) {
		t.Errorf("a private key as recipient: got %v; want an error that does not quote it", err)
	}
	recipients, err := ParseRecipients([]string{identity.Recipient().String()})
	if err != nil {
		t.Fatal(err)
	}
	want := Set{"ca": {"key.pem": []byte("secret")}, "tls": {"ca.pem": []byte("page")}}
	encrypted, err := want.Encrypt(recipients)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "identity")
	if err := os.WriteFile(file, []byte("\ufeff# saved on Windows\r\n"+identity.String()+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	decrypted, err := Decrypt(encrypted, file)
	if err != nil {
		t.Fatal(err)
	}
	undo, err := decrypted.Write(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Read(dir); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	if err := undo(); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(dir); err != nil || len(got) > 0 {
		t.Errorf("after undo: got %q, %v; want nothing", got, err)
	}
}

// FuzzDecode checks that no file of an accepted set lies outside its folder.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{`{"ca":{"key.pem":""}}`, `{"ca":{"../x":""}}`, `{"ca":{"..":""}}`, `{"..":{"x":""}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s, _ := decode(b)
		for folder, files := range s {
			for name := range files {
				if !strings.HasPrefix(filepath.Join("/data", folder, name), "/data/"+folder) {
					t.Errorf("accepted %q in %q", name, folder)
				}
			}
		}
	})
}
