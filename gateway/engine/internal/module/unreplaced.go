package module

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Text that was meant to be replaced, such as ${SHOP_KEY}, is no secret. This file keeps it from
// being an API key. In code it may be meant, so it only gets advice there, except for noValue.

const (
	// noValue is what a template writes for a missing setting.
	noValue = "<no value>"
	// unreplacedForms are the variables of shells, templates and deployment tools.
	unreplacedForms = `\$\{[^{}]+\}|\$?\{\{.+?\}\}|\$\([A-Za-z_]\w*\)|#\{\w+\}#?|` + noValue
	// bareForms could also occur within a random key, so they count only as a whole text.
	bareForms = `\$[A-Z][A-Z0-9_]+|%[A-Z][A-Z0-9_]+%|__[A-Z][A-Z0-9_]+__|<[\w -]+>|\{(?:env|file)[:.][^{}]+\}`
)

var (
	unreplacedKey = regexp.MustCompile(unreplacedForms + `|^(?:` + bareForms + `)$`)
	// unreplacedOperand matches such a text in a comparison of a condition or a script, on either side.
	unreplacedOperand = regexp.MustCompile(`(?:[=!~]=|\bin\s*\[)\s*` + unreplacedLiteral + `|` + unreplacedLiteral + `\s*(?:[=!~]=|in\b)`)
)

const unreplacedLiteral = `['"](?:Bearer |Basic )?(` + unreplacedForms + `|\$[A-Z][A-Z0-9_]+)['"]`

// unreplacedIn returns the parts of a text in a block that a client could send as a credential.
// pointer leads to the text.
func unreplacedIn(n *Namespace, pointer, text string) (found []string) {
	if n.Auth != nil && strings.EqualFold(lastKey(pointer), "key") {
		return unreplacedKey.FindAllString(text, -1)
	}
	if n.Is(ReadsQuery) {
		for _, match := range unreplacedOperand.FindAllStringSubmatch(text, -1) {
			found = append(found, match[1]+match[2])
		}
	}
	return found
}

func lastKey(pointer string) string { return pointer[strings.LastIndexByte(pointer, '/')+1:] }

// voidKey makes the stand-ins unguessable, and equal within a process.
var voidKey = rand.Text()

func standIn(text string) string {
	sum := sha256.Sum256([]byte(voidKey + text))
	return fmt.Sprintf("unresolved-%x", sum[:16])
}

// VoidUnreplaced puts random words in the place of unreplaced text, in the blocks of extra that can
// decide who may call. It logs each block that therefore refuses some clients.
func (env *Env) VoidUnreplaced(extra config.ExtraConfig) {
	for n, block := range env.Table.Blocks(extra, AnyLevel) {
		if !n.Is(Restricts | ReadsQuery) {
			continue
		}
		extra[n.Key()] = editTexts("", block, func(pointer, written string) string {
			text := written
			if env.Revision == 0 { // a node has filled in all references of a revision
				text = krakendfile.ReplaceReferences(text, standIn)
			}
			for _, part := range unreplacedIn(n, pointer, text) {
				if n.Auth != nil || part == noValue {
					text = strings.ReplaceAll(text, part, standIn(part))
				}
			}
			if void := text != written || krakendfile.HadEmptyReference(text); void && env.First("void text in "+n.Name) {
				env.Log.Warn("a check has an empty reference or an unreplaced variable, which nothing matches; give it a value", "namespace", n.Name)
			}
			return text
		})
	}
}

// reportUnreplaced names the credentials of a block that were meant to be replaced.
func (s *Survey) reportUnreplaced(path string, n *Namespace, block any) {
	editTexts(path, block, func(pointer, text string) string {
		const remedy = krakendfile.Known("write a reference as ${env:NAME}, or render the template with FC_ENABLE=1 and all its settings")
		switch found := unreplacedIn(n, pointer, text); {
		case found != nil && n.Auth == nil && !slices.Contains(found, noValue):
			s.Advise(pointer, "this code compares with a text that looks like a placeholder, and any client can send that text; if it stands for a secret, %s", remedy)
		case found != nil:
			s.Warn(pointer, "this credential looks like a placeholder that was not replaced, so it authenticates nobody; %s", remedy)
		case slices.Contains(n.Secrets, lastKey(pointer)) && unreplacedKey.MatchString(text):
			s.Advise(pointer, "this secret looks like a placeholder that was not replaced; %s", remedy)
		}
		return text
	})
}

// reportMissingSettings names each text in which a template has left noValue.
func (s *Survey) reportMissingSettings() {
	if !bytes.Contains(s.Source.JSON, []byte("no value")) { // JSON may have escaped the brackets
		return
	}
	editTexts("", s.Document, func(pointer, text string) string {
		if strings.Contains(text, noValue) {
			s.Advise(pointer, "a template has written %s here; add the setting that it lacks, or correct its name", krakendfile.Known(noValue))
		}
		return text
	})
}

// editTexts replaces each string in a decoded value by what edit returns, in place. It skips comments.
func editTexts(pointer string, v any, edit func(pointer, text string) string) any {
	switch v := v.(type) {
	case string:
		return edit(pointer, v)
	case []any:
		for i := range v {
			v[i] = editTexts(pointer+"/"+strconv.Itoa(i), v[i], edit)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if !krakendfile.IsComment(key) {
				v[key] = editTexts(pointer+"/"+krakendfile.EscapePointer(key), v[key], edit)
			}
		}
	}
	return v
}
