package jsonedit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
)

// patched applies a JSON Patch or, if patch is no array, a merge patch.
func patched(doc, patch string) (string, error) {
	if !strings.HasPrefix(patch, "[") {
		out, err := Merge([]byte(doc), []byte(patch))
		return string(out), err
	}
	ops, err := ParsePatch([]byte(patch))
	if err != nil {
		return "", err
	}
	out, err := Apply([]byte(doc), ops...)
	return string(out), err
}

// equal reports whether two texts are the same JSON value.
func equal(a, b []byte) bool {
	return json.Valid(a) && json.Valid(b) && canonical(string(a)) == canonical(string(b))
}

var layouts = []struct{ name, doc, patch, want string }{
	{"spelling stays", ` {"z" : 1.50, "a":"\u00e9",  "n": 1} `, `{"n":2,"z":1.5,"a":"é"}`, ` {"z" : 1.50, "a":"\u00e9",  "n": 2} `},
	{"long integers", `{"n":9007199254740992}`, `{"n":9007199254740993}`, `{"n":9007199254740993}`},
	{"tabs and CRLF", "{\r\n\t\"a\": 1\r\n}\r\n", `{"b":{"c":[1,2],"d":null}}`, "{\r\n\t\"a\": 1,\r\n\t\"b\": {\r\n\t\t\"c\": [1, 2]\r\n\t}\r\n}\r\n"},
	{"compact", `{"a":1}`, `{"b": {"<": [1, 2]}}`, `{"a":1,"b":{"<":[1,2]}}`},
	{"first key goes", "{\n  \"a\": 1,\n  \"b\": 2,\n\n  \"c\": 3\n}", `{"a":null}`, "{\n  \"b\": 2,\n\n  \"c\": 3\n}"},
	{"only key goes", "{\n  \"a\": 1\n}", `{"a":null}`, "{}"},
	{"a key twice", `{"a":1,"b":2,"a":3}`, `[{"op":"remove","path":"/a"}]`, `{"b":2}`},
	{"empty list", "{\n  \"l\": []\n}", `[{"op":"add","path":"/l/-","value":{"a":1}}]`, "{\n  \"l\": [\n    {\n      \"a\": 1\n    }\n  ]\n}"},
	{"an element a line", "[\n  {\"a\": 1}\n]", `[{"op":"add","path":"/0","value":{"b":[{}]}}]`, "[\n  {\"b\": [{}]},\n  {\"a\": 1}\n]"},
	{"brackets together", "{\n  \"l\": [{\n    \"a\": 1\n  }]\n}", `[{"op":"add","path":"/l/1","value":{"b":2}}]`, "{\n  \"l\": [{\n    \"a\": 1\n  }, {\n    \"b\": 2\n  }]\n}"},
	{"a list is replaced", `{"l": [{"x":0}, { "b":1,"a":2 }, {"c" : 3}]}`, `{"l":[{"a":2,"b":1},{"c":4}]}`, `{"l": [{ "b":1,"a":2 }, {"c" : 4}]}`},
	{"escaped keys", `{"a/b":{"~":1}}`, `[{"op":"move","from":"/a~1b/~0","path":"/"}]`, `{"a/b":{},"":1}`},
}

func TestOnlyTheChangeShows(t *testing.T) {
	for _, c := range layouts {
		if got, err := patched(c.doc, c.patch); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

func TestRefusedPatches(t *testing.T) {
	for patch, want := range map[string]string{
		`[{"op":"remove","path":"/l/01"}]`:                                     "no such value",
		`[{"op":"remove","path":"/l/-"}]`:                                      "no such value",
		`[{"op":"add","path":"/l/3","value":1}]`:                               "no such value",
		`[{"op":"replace","path":"/x","value":1}]`:                             "no such value",
		`[{"op":"add","path":"l","value":1}]`:                                  "JSON pointer",
		`[{"op":"add","path":"/l/0"}]`:                                         `"value" is missing`,
		`[{"op":"move","from":"/l","path":"/l/0"}]`:                            "into itself",
		`[{"op":"remove","path":"/l/0"},{"op":"test","path":"/l","value":[]}]`: "operation 2",
		`[7]`: `"op" must be`,
		`{`:   "not valid UTF-8 JSON",
	} {
		if _, err := patched(`{"l":[1,2]}`, patch); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v; want %q", patch, err, want)
		}
	}
}

func TestGrowthIsBounded(t *testing.T) {
	doubles := "[" + strings.Repeat(`{"op":"copy","from":"","path":"/-"},`, 60) + `{"op":"remove","path":"/0"}]`
	if _, err := patched(`["`+strings.Repeat("x", 1<<16)+`"]`, doubles); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a patch that doubles the document 60 times: got %v; want ErrTooLarge", err)
	}
}

// randomJSON writes a value with irregular spacing, and collects its pointers.
func randomJSON(r *rand.Rand, at string, depth int, pointers *[]string) string {
	*pointers = append(*pointers, at)
	if depth == 0 || at != "" && r.IntN(3) == 0 {
		return []string{"1", "-2.5", "true", `"a"`, `"]\"},\\"`}[r.IntN(5)]
	}
	space := func() string { return []string{"", " ", "\n  ", "\r\n\t"}[r.IntN(4)] }
	object, parts := at == "" || r.IntN(2) == 0, []string{}
	for i, k := range r.Perm(4)[:r.IntN(4)] {
		token, head := fmt.Sprint(i), ""
		if object {
			token = fmt.Sprint("k", k)
			head = `"` + token + `"` + space() + ":" + space()
		}
		parts = append(parts, space()+head+randomJSON(r, at+"/"+token, depth-1, pointers)+space())
	}
	if object {
		return "{" + strings.Join(parts, ",") + "}"
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// The results are those of the library that Kubernetes patches with.
func TestAgainstAnotherImplementation(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var pointers []string
		doc, other := randomJSON(r, "", 4, &pointers), randomJSON(r, "", 3, new([]string))
		want, _ := jsonpatch.MergePatch([]byte(doc), []byte(other))
		if got, err := patched(doc, other); err != nil || !equal([]byte(got), want) {
			t.Fatalf("merge %s into %s: got %s, %v; want %s", other, doc, got, err, want)
		}
		if len(pointers) == 1 {
			continue
		}
		pick := func() string { return pointers[1+r.IntN(len(pointers)-1)] }
		op, from, path := []string{"add", "remove", "replace", "move", "copy"}[r.IntN(5)], pick(), pick()
		if op == "move" && strings.HasPrefix(path, from+"/") { // the library lets some of these pass
			continue
		}
		patch := fmt.Sprintf(`[{"op":%q,"from":%q,"path":%q,"value":%s}]`, op, from, path, other)
		theirs, _ := jsonpatch.DecodePatch([]byte(patch))
		want, wantErr := theirs.Apply([]byte(doc))
		if got, err := patched(doc, patch); (err == nil) != (wantErr == nil) || err == nil && !equal([]byte(got), want) {
			t.Fatalf("apply %s to %s: got %s, %v; want %s, %v", patch, doc, got, err, want, wantErr)
		}
		if got, _ := patched(doc, `[{"op":"add","path":"/new","value":`+other+`},{"op":"remove","path":"/new"}]`); got != doc {
			t.Fatalf("a key that came and went changed %q to %q", doc, got)
		}
	}
}

func FuzzPatch(f *testing.F) {
	for _, c := range layouts {
		f.Add(c.doc, c.patch)
	}
	f.Fuzz(func(t *testing.T, doc, patch string) {
		got, err := patched(doc, patch)
		if err != nil {
			return
		}
		if !json.Valid([]byte(got)) {
			t.Fatalf("the result is not JSON: %q", got)
		}
		if out, err := Apply([]byte(doc), Operation{Op: "replace", Value: []byte(patch)}); err != nil || !equal(out, []byte(patch)) {
			t.Fatalf("replaced by %q: got %q, %v", patch, out, err)
		}
		if same, err := Apply([]byte(doc), Operation{Op: "replace", Value: []byte(canonical(doc))}); err != nil || !bytes.Equal(same, []byte(doc)) {
			t.Fatalf("replaced by its own value: got %q, %v", same, err)
		}
	})
}

func TestWorkIsBounded(t *testing.T) {
	const depth = 90
	ops := make([]Operation, maxOperations)
	for i := range ops {
		ops[i] = Operation{Op: "replace", Path: strings.Repeat("/0", depth), Value: []byte("2")}
	}
	for size, want := range map[int]error{100: nil, 1 << 20: errWork} {
		doc := strings.Repeat("[", depth) + `1,"` + strings.Repeat("x", size) + `"` + strings.Repeat("]", depth)
		if _, err := Apply([]byte(doc), ops...); !errors.Is(err, want) {
			t.Errorf("beside a string of %d bytes: got %v; want %v", size, err, want)
		}
	}
}
