package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestValuesOfAFile(t *testing.T) {
	f := func(text, column, want string) {
		t.Helper()
		values, err := valuesOf(text, column)
		got := fmt.Sprintf("%q", values)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q with the column %q: got %s; want %s", text, column, got, want)
		}
	}
	f("a\r\n\r\n auth0|b \r\n", "", `["a" "auth0|b"]`)
	for _, row := range []string{"7,a", "7;a", "7\ta", `"a"`} {
		f("a\n"+row+"\n", "", "line 2 looks like a row of a CSV file: name the column with --column")
	}
	f("id,sub\r\n7,\"cn=a,o=b\"\r\n8,\r\n9, c\r\n", "Sub", `["cn=a,o=b" "c"]`)
	f("a\rb\r", "", `["a" "b"]`)
	f("id;sub\n7;a,b\n", "sub", `["a,b"]`)
	f("id\tsub\n\ta\n", "sub", `["a"]`)
	f("7,a\n8,b\n", "2", `["a" "b"]`)
	f("sub\n\"a\"\n", "sub", `["a"]`)
	f(" \t\nid,sub\n7,a\n   \n8,b\n ", "sub", `["a" "b"]`)
	f("sep=;\r\nid,name;sub\r\n7,x;a\r\n", "sub", `["a"]`)
	f("\"sep=,\"\n7,a\n", "2", `["a"]`)
	f("id,sub\n7,a\n", "user", `it has no column "user"`)
	f("id,sub\n7,a\n", "3", `it has no column "3"`)
	f("id,sub\n7\n", "sub", "line 2: wrong number of fields")
	f("id,sub\n", "sub", "has no values")
}

func FuzzValuesOf(f *testing.F) {
	f.Add("id,sub\n7,\"a\"\n", "sub")
	f.Add("a\n", "")
	f.Fuzz(func(t *testing.T, text, column string) {
		values, _ := valuesOf(text, column)
		for _, value := range values {
			if value == "" || value != strings.TrimSpace(value) {
				t.Errorf("got the value %q", value)
			}
		}
	})
}

func TestAnEmptyTokenFileIsAnError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\xef\xbb\xbf\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, code := runAt(t, responses{}, "whoami", "--token-file", file); code != exitUsage || !strings.Contains(out, "is empty") {
		t.Errorf("got the exit code %d and %q; want an error of usage", code, out)
	}
}
