package agent

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// mark sets every text of v to text, also those behind pointers and in lists.
func mark(v reflect.Value, text string) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(text)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		mark(v.Elem(), text)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		mark(v.Index(0), text)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && !slices.Contains(unredactedFields, f.Name) {
				mark(v.Field(i), text)
			}
		}
	}
}

// TestNoValueInReports has a value of the node in every text of an account and of
// the log, in all the ways in which errors write one.
func TestNoValueInReports(t *testing.T) {
	secrets := map[string]string{
		"PLAIN": "marked-1", "URL": "https://user:marked%2F2@10.0.0.7:8080/", "QUOTED": `marked "3" \ <b>`, "LINES": "-- begin\nmarked-4\nmarked-5\n",
	}
	allow := krakendfile.AllowList{}
	for name, value := range secrets {
		t.Setenv("BINNACLE_TEST_"+name, value)
		allow.Env = append(allow.Env, "BINNACLE_TEST_"+name)
	}
	v := new(redactor)
	if _, _, err := v.resolve([]byte(`{"a": ["${env:`+strings.Join(allow.Env, `}", "${env:`)+`}"]}`), allow, krakendfile.ResolveBy); err != nil {
		t.Fatal(err)
	}
	_, badURL := url.Parse(secrets["URL"] + "\x7f")
	quoted, err := json.Marshal(secrets["QUOTED"])
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		"marked-1", "host " + secrets["URL"], badURL.Error(), "password marked/2 and marked%2F2", "user:marked%2F2@10.0.0.7:8080",
		secrets["QUOTED"], string(quoted), secrets["LINES"], "line 2: marked-4", "marked-5",
	} {
		var log bytes.Buffer
		r := &reporter{a: &Agent{redactor: v}, wake: make(chan struct{}, 1)}
		var s api.Status
		mark(reflect.ValueOf(&s).Elem(), "it says "+text+".")
		r.set(s)
		sent, err := json.Marshal(r.get())
		if err != nil {
			t.Fatal(err)
		}
		v.logTo(slog.New(slog.NewJSONHandler(&log, nil))).With("part", "x").Info(text, "err", errors.New(text), "text", text)
		for where, got := range map[string]string{"account": string(sent), "log": log.String()} {
			if strings.Contains(got, "marked") || !strings.Contains(got, "${env:BINNACLE_TEST_") {
				t.Errorf("%q in the %s: %s", text, where, got)
			}
		}
	}
}

func TestEmptyReferencesAreLogged(t *testing.T) {
	t.Setenv("SHOP_EMPTY", "")
	t.Setenv("SHOP_SET", "a")
	var log strings.Builder
	v := new(redactor)
	v.log = v.logTo(slog.New(slog.NewTextHandler(&log, nil)))
	_, _, err := v.resolve([]byte(`{"a": "${env:SHOP_EMPTY}${env:SHOP_SET}"}`), krakendfile.AllowList{Env: []string{"SHOP_*"}}, krakendfile.ResolveBy)
	if got := log.String(); err != nil || !strings.Contains(got, "SHOP_EMPTY") || strings.Contains(got, "SHOP_SET") {
		t.Errorf("got %q, %v; want only the empty reference", got, err)
	}
}
