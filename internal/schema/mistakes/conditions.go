package mistakes

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file compiles the conditions of a file as binnacle-gateway does. KrakenD starts with one that does not compile,
// and goes without it. A syntax error also turns off the others of its block.

func (f *finder) conditions(e *effective.Endpoint) {
	f.conditionsOf(e, e.Settings, "at ")
	for _, c := range e.Calls {
		f.conditionsOf(e, c.Settings, "at a backend of ")
	}
}

// conditionsOf shows no part of an expression, because a template can have put a secret there.
func (f *finder) conditionsOf(e *effective.Endpoint, owner effective.Settings, place string) {
	const failsOpen = ", so requests that it should refuse get in"

	add := func(what any, subject, problem, consequence string) {
		if f.File.Gateway == effective.Binnacle {
			consequence = doesNotStart
		}
		p := changes.Phrase{Before: "has " + subject + " " + place, After: " that " + problem + consequence}
		f.broken(e, owner.PointerTo(effective.ConditionsBlock), fmt.Sprint(effective.ConditionsBlock, what), p)
	}
	block := owner.Blocks[effective.ConditionsBlock]
	list, isList := block.([]any)
	if !isList && !krakendfile.MeansOff(block) && !effective.HasReference(block) {
		add(nil, "a "+effective.ConditionsBlock, "is no list", failsOpen)
	}
	for i, item := range list {
		subject := fmt.Sprintf("a condition (number %d of %s)", i+1, effective.ConditionsBlock)
		expression, isMeant := expressionOf(item)
		if !isMeant || effective.HasReference(item) {
			continue
		}
		if expression == "" {
			add(item, subject, "has no text in check_expr", failsOpen)
			continue
		}
		err := f.Compile(expression)
		if _, isNoBoolean := errors.AsType[krakendfile.Known](err); isNoBoolean {
			add(expression, subject, "is no boolean", ", so no request can meet it")
		} else if err != nil {
			position, _, _ := strings.Cut(err.Error(), ": ")
			add(expression, subject, "does not compile ("+position+")", failsOpen)
		}
	}
}

// expressionOf returns the check_expr of an item. isMeant is false for an item that is not meant to check anything.
func expressionOf(item any) (expression string, isMeant bool) {
	settings, isObject := item.(map[string]any)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		switch {
		case strings.EqualFold(key, "check_expr"):
			text, isText := settings[key].(string)
			return text, !isText || text != ""
		case !blocks.IsComment(key) && key != "mod_expr":
			isMeant = true
		}
	}
	return "", isMeant || (!isObject && item != nil)
}
