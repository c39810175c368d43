package deploycheck

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine/condition"
	"github.com/binnacle-project/binnacle/internal/schema/blocks"
	"github.com/binnacle-project/binnacle/internal/schema/effective"
	"github.com/binnacle-project/binnacle/internal/schema/effective/changes"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// This file compiles the conditions of a file as binnacle-gateway does. KrakenD starts with one that does not compile,
// and goes without it. A syntax error also turns off the others of its block.

func conditionFaults(e *effective.Endpoint, g effective.Gateway) []fault {
	found := faultsOfBlock(e, e.Blocks[effective.ConditionsBlock], "at ", g)
	for _, c := range e.Calls {
		found = append(found, faultsOfBlock(e, c.Blocks[effective.ConditionsBlock], "at a backend of ", g)...)
	}
	return found
}

// faultsOfBlock shows no part of an expression, because a template can have put a secret there.
func faultsOfBlock(e *effective.Endpoint, block any, place string, g effective.Gateway) (found []fault) {
	const failsOpen = ", so requests that it should refuse get in"

	add := func(what any, subject, problem, consequence string) {
		if g == effective.Binnacle {
			consequence = doesNotStart
		}
		p := changes.Phrase{Before: "has " + subject + " " + place, After: " that " + problem + consequence}
		found = append(found, fault{e, fmt.Sprint(effective.ConditionsBlock, what), p})
	}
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
		err := new(condition.Set).Add(expression)
		if _, isNoBoolean := errors.AsType[krakendfile.Known](err); isNoBoolean {
			add(expression, subject, "is no boolean", ", so no request can meet it")
		} else if err != nil {
			position, _, _ := strings.Cut(err.Error(), ": ")
			add(expression, subject, "does not compile ("+position+")", failsOpen)
		}
	}
	return found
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
