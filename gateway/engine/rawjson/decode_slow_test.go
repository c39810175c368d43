//go:build slow && !race

package rawjson

import (
	"strings"
	"testing"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/encoding"
)

func TestDeepAndHugeDocuments(t *testing.T) {
	huge := strings.Repeat("k", maxPooledBytes/2)
	docs := []string{`{"a":{"` + huge + `":1,"b":2,"` + huge + `":3}}`}
	for _, depth := range []int{maxDepth - 1, maxDepth, maxDepth + 1, 9999, 10_000, 10_001} { // encoding/json stops at 10,000
		docs = append(docs, strings.Repeat(`{"b":0,"a":`, depth)+"1"+strings.Repeat("}", depth),
			`{"a":`+strings.Repeat("[", depth-1)+strings.Repeat("]", depth-1)+"}")
	}
	for _, doc := range docs {
		compare(t, &config.Backend{Decoder: encoding.JSONDecoder}, doc)
		compare(t, &config.Backend{Decoder: encoding.JSONDecoder, AllowList: []string{"b"}}, doc)
		compare(t, &config.Backend{Decoder: encoding.JSONDecoder, DenyList: []string{"b"}}, doc)
	}
}
