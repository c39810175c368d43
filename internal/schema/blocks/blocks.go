// Package blocks tells the manager and the command line about the blocks of extra_config, without
// the libraries of the gateway. Its data is generated from the table of the gateway's modules.
package blocks

import (
	_ "embed"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

//go:embed blocks.json
var table []byte

// Block is one supported namespace of extra_config.
type Block struct {
	Name string `json:"name"`
	// Aliases are its names in KrakenD 1.
	Aliases []string `json:"aliases,omitempty"`
	// Secrets are the keys whose values, with all that they contain, no diff shows.
	Secrets []string `json:"secrets,omitempty"`
	// Credential is what a client needs, and Reasons are those of its rejection. Both are empty
	// unless the block authenticates.
	Credential string          `json:"credential,omitempty"`
	Reasons    []reason.Reason `json:"reasons,omitempty"`
	// Guards is set if the block can refuse a request.
	Guards bool `json:"guards,omitempty"`
	// AtBackend is set if it can stand in a backend.
	AtBackend bool `json:"at_backend,omitempty"`
	// ServesFiles is set if it serves a folder, and ForBrowsers if it says which origins are allowed.
	ServesFiles bool `json:"serves_files,omitempty"`
	ForBrowsers bool `json:"for_browsers,omitempty"`
	// ChargesQuota is set if it charges a quota, and LimitsTiers if it has rate limits by tier.
	ChargesQuota bool `json:"charges_quota,omitempty"`
	LimitsTiers  bool `json:"limits_tiers,omitempty"`
	// Restricts is set if the block decides who may call. Its Neutral keys have no part in that.
	Restricts bool     `json:"restricts,omitempty"`
	Neutral   []string `json:"neutral,omitempty"`
}

// All returns the blocks in the order of their modules. Callers must not change them.
var All = sync.OnceValue(func() (all []Block) {
	if err := json.Unmarshal(table, &all); err != nil {
		panic("BUG: blocks.json is invalid: " + err.Error())
	}
	return all
})

// Find returns the block with any of its names, or the zero value.
func Find(name string) Block {
	return byName()[name]
}

// byName has each block under its name and its aliases. The first of All wins.
var byName = sync.OnceValue(func() map[string]Block {
	all := map[string]Block{}
	for _, b := range slices.Backward(All()) {
		for _, name := range append([]string{b.Name}, b.Aliases...) {
			all[name] = b
		}
	}
	return all
})

// Such returns the first block that matches, or the zero value.
func Such(matches func(Block) bool) Block {
	if i := slices.IndexFunc(All(), matches); i >= 0 {
		return All()[i]
	}
	return Block{}
}

// In returns the block of an extra_config, under any of its names, or nil.
func (b Block) In(extra map[string]any) any {
	for _, name := range append([]string{b.Name}, b.Aliases...) {
		if extra[name] != nil {
			return extra[name]
		}
	}
	return nil
}

// Implies reports whether the value own of b asks at least as much of a request as other does.
func (b Block) Implies(own, other any) bool {
	has, ok := own.(map[string]any)
	asks, alike := other.(map[string]any)
	if !ok || !alike {
		return reflect.DeepEqual(own, other)
	}
	for key, value := range asks {
		switch {
		case IsComment(key), slices.Contains(b.Neutral, key):
		case key == "roles":
			accepted, _ := value.([]any)
			held, _ := has[key].([]any)
			foreign := func(role any) bool {
				return !slices.ContainsFunc(accepted, func(a any) bool { return reflect.DeepEqual(a, role) })
			}
			if len(accepted) > 0 && (len(held) == 0 || slices.ContainsFunc(held, foreign)) {
				return false
			}
		case !reflect.DeepEqual(value, has[key]):
			return false
		}
	}
	return true
}

// IsComment reports whether KrakenD takes a key for a comment.
func IsComment(key string) bool { return key != "" && strings.IndexByte("@$_#", key[0]) >= 0 }

// Rejects reports whether an authenticator rejects clients for that reason.
func Rejects(r reason.Reason) bool {
	return slices.ContainsFunc(All(), func(b Block) bool { return slices.Contains(b.Reasons, r) })
}
