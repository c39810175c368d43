// Package describe turns the table of modules into the files that others read: the JSON Schema, the
// data of package blocks, and tables of the manual. TestReference of the engine writes them.
package describe

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/modules"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Blocks returns what package blocks and the page know of the table.
func Blocks() []byte {
	var all []blocks.Block
	for _, n := range modules.Table.Namespaces {
		b := blocks.Block{Name: n.Name, Aliases: n.Names()[1:], Secrets: n.Secrets, Restricts: n.Is(module.Restricts)}
		b.Guards, b.AtBackend = n.Is(module.Guards), n.Levels&module.AtBackend != 0
		b.ServesFiles, b.ForBrowsers = n.Is(module.ServesFiles), n.Is(module.ForBrowsers)
		b.ChargesQuota = n.Is(module.ChargesQuota)
		b.LimitsTiers = n.Is(module.LimitsTiers)
		if n.Auth != nil {
			b.Credential, b.Reasons, b.Neutral = n.Auth.Credential, n.Auth.Reasons, n.Auth.Neutral
		}
		if n.Support == module.Supported && (!krakendfile.IsComment(n.Name) || n.Secrets != nil) {
			all = append(all, b)
		}
	}
	return indented(all)
}

func indented(v any) []byte {
	text, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		panic("BUG: the table cannot be encoded: " + err.Error())
	}
	return append(text, '\n')
}

var pageTable = regexp.MustCompile(`(?s)(## (Community|Enterprise) Edition\n.*?\n)\| namespace.*?\n\n`)

// Compatibility returns docs/reference/compatibility.md with current tables.
func Compatibility(page []byte) []byte {
	return pageTable.ReplaceAllFunc(page, func(section []byte) []byte {
		m := pageTable.FindSubmatch(section)
		return []byte(string(m[1]) + compatibilityTable(string(m[2]) == "Enterprise") + "\n")
	})
}

// compatibilityTable lists the namespaces of one edition. Those that differ only in name share a row.
func compatibilityTable(enterprise bool) string {
	var rows []string // each without its first cell
	names := map[string][]string{}
	for _, n := range slices.SortedFunc(slices.Values(modules.Table.Namespaces), func(a, b *module.Namespace) int { return strings.Compare(a.Name, b.Name) }) {
		if n.Enterprise != enterprise || krakendfile.IsComment(n.Name) {
			continue
		}
		note := n.Note
		if n.Support == module.Refused {
			note = "without it " + note
		}
		for _, u := range n.Unread {
			note += fmt.Sprintf(". `%s`: %s, because %s%s", strings.Join(u.Keys, "`, `"), u.Support, map[module.Support]string{module.Refused: "without it "}[u.Support], u.Note)
		}
		row := fmt.Sprintf("%s | %s | %s", n.Levels, n.Support, note)
		if names[row] == nil {
			rows = append(rows, row)
		}
		names[row] = append(names[row], n.Name)
	}

	var out strings.Builder
	out.WriteString("| namespace | where | here | notes |\n|---|---|---|---|\n")
	for _, row := range rows {
		fmt.Fprintf(&out, "| `%s` | %s |\n", strings.Join(names[row], "`, `"), row)
	}
	return out.String()
}

// OwnKeys returns docs/reference/own-keys.md.
func OwnKeys() []byte {
	page := []byte(`# Binnacle's own keys

Made from the table of the gateway's modules by ` + "`make reference`" + `; do not edit.

These keys of a gateway's configuration begin with @, so KrakenD takes them for comments. Anywhere else they have no effect.
A check, a push and the editor warn of a key in a wrong place, and of a near miss. That is advice, so ` + "`check --lint`" + ` does not fail for it.

| Key | Belongs in | Does |
|---|---|---|
`)
	for _, k := range slices.SortedFunc(slices.Values(modules.Table.OwnKeys), func(a, b module.OwnKey) int { return strings.Compare(a.Name, b.Name) }) {
		page = fmt.Appendf(page, "| `%s` | %s | %s |\n", k.Name, strings.ReplaceAll(k.Where(), `"`, "`"), k.Help)
	}
	return page
}
