package declared

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNames(t *testing.T) {
	for file, want := range map[string]string{
		"admin": "admin ", "admin.ci.token": "admin ", "reader.token": "reader ", "otlp.shop": "otlp ",
		"join": "join default", "join.token": "join default", "join.old": "join default", "join.eu.edge": "join eu.edge",
		"join.edge.new.token": "join edge", "join-short-lived.edge.old": "join-short-lived edge",
		"secret": "", "admin~": "", "Admin": "", "join..edge": "", "administrator": "",
	} {
		got := ""
		if c, err := parseName(file); err == nil {
			got = string(c.Kind) + " " + string(c.Group)
		}
		if got != want {
			t.Errorf("parseName(%q): got %q; want %q", file, got, want)
		}
	}
}

func FuzzParseSecret(f *testing.F) {
	f.Add("0123456789abcdeffedcba9876543210")
	f.Add("j-0123456789.abc")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := ParseSecret(text); err == nil && (len(s) < minLength || strings.TrimSpace(text) != string(s)) {
			t.Fatalf("accepted %q", text)
		}
	})
}

func TestFolders(t *testing.T) {
	dir := t.TempDir()
	secret := func() string { return rand.Text() + rand.Text() }
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	first, second, managers := secret(), secret(), secret()
	write("admin", "\ufeff"+first+"\r\n")
	f, set, err := Open([]string{dir}, managers)
	if err != nil {
		t.Fatal(err)
	}
	check := func(problem string, want ...string) {
		t.Helper()
		var got []string
		for _, c := range set.Credentials {
			got = append(got, string(c.Secret))
		}
		err := errors.Join(set.Problems...)
		if strings.Join(got, " ") != strings.Join(want, " ") || (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
			t.Fatalf("got %q, %v; want %q, %q", got, err, want, problem)
		}
	}
	reload := func(problem string, want ...string) {
		t.Helper()
		if _, changed := f.Reload(); changed {
			t.Fatal("a change counted at its first reading")
		}
		set, _ = f.Reload()
		check(problem, want...)
	}
	check("", first)

	write("admin", second[:40]) // a write in progress
	f.Reload()
	write("admin", second)
	write("admin.old", first)
	reload("", second, first)

	for text, problem := range map[string]string{
		"": "is empty", "short": "only 5", strings.Repeat("0", 64): "not random", strings.Repeat("change-me-", 5): "not random",
		first + "\n" + second: "several lines", "j-0123456789." + first: "join token", managers: "cluster key",
	} {
		write("admin", text)
		reload(problem, second, first)
	}

	write("admin", second)
	write("join", first)
	reload("same secret", second)

	if err := os.Rename(dir, dir+".away"); err != nil {
		t.Fatal(err)
	}
	reload("no such file", second)
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	reload("")
}
