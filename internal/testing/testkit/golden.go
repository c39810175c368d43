package testkit

import (
	"os"
	"testing"
)

// Golden fails the test unless a generated file has the content want. With update it
// writes the file instead.
func Golden(t testing.TB, file, want string, update bool) {
	t.Helper()
	if update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); err != nil {
		t.Error(err)
	} else if string(got) != want {
		t.Errorf("%s is out of date: run make reference and review the change", file)
	}
}
