//go:build slow && !race

package engine

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// The marked value stands for a secret: in a text, and in an address.
const secret = "heron"

var secrets = []any{secret, "http://ships:" + secret + "@127.0.0.1:9/" + secret + "?key=" + secret, []any{secret}, map[string]any{secret: secret}}

// withSecrets calls try with doc changed in one place at a time: each value
// becomes each of the secrets, and each key is marked.
func withSecrets(doc map[string]any, try func(where string, raw []byte)) {
	shot := func(where string) {
		raw, err := json.Marshal(doc)
		if err != nil {
			panic(err)
		}
		try(where, raw)
	}
	var walk func(at string, v any, set func(any))
	walk = func(at string, v any, set func(any)) {
		for _, s := range secrets {
			set(s)
			shot(fmt.Sprintf("%s = %v", at, s))
		}
		set(v)
		switch v := v.(type) {
		case map[string]any:
			for _, k := range slices.Sorted(maps.Keys(v)) {
				e := v[k]
				delete(v, k)
				v[k+secret] = e
				shot(at + "/" + k + secret)
				delete(v, k+secret)
				v[k] = e
				walk(at+"/"+k, e, func(e any) { v[k] = e })
			}
		case []any:
			for i, e := range v {
				walk(fmt.Sprintf("%s/%d", at, i), e, func(e any) { v[i] = e })
			}
		}
	}
	for _, k := range slices.Sorted(maps.Keys(doc)) {
		walk("/"+k, doc[k], func(v any) { doc[k] = v })
	}
}

// TestSecretsStayInTheFile puts a marked value into every place of every
// configuration of the corpus, and looks for it in all that those see who may not
// read configurations: what is public of faults and warnings, errors and the log.
func TestSecretsStayInTheFile(t *testing.T) {
	// A place has four or five variants, so a sample of every third still reaches each place.
	every := testkit.Bulk(1, 3)
	tried := 0
	for _, raw := range corpusConfigs(t) {
		var doc map[string]any
		if err := json.Unmarshal(raw, &doc); err != nil {
			t.Fatal(err)
		}
		withSecrets(doc, func(where string, raw []byte) {
			tried++
			if tried%every != 0 {
				return
			}
			source, err := krakendfile.NewSource("", raw)
			if err != nil {
				t.Fatal(err)
			}
			var log testkit.Buffer
			f := read(source, krakendfile.ToCheck)
			g, err := build(t.Context(), buildOptions{log: slog.New(slog.NewTextHandler(&log, nil)), dry: true, file: f})
			if err == nil {
				g.release()
			}
			if said := fmt.Sprint(krakendfile.Public(f.Faults), krakendfile.Public(f.Warnings), err, log.String()); strings.Contains(said, secret) {
				t.Errorf("%v: %s: everybody may read %s", doc["name"], where, said)
			}
		})
	}
	if tried < 1000 {
		t.Errorf("%d places; want the corpus", tried)
	}
}
