package configfile

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"text/template"
	"text/template/parse"

	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// The numbers of settings are float64, as in KrakenD, because templates compare and format them as
// such. Go would print 20240017 as 2.0240017e+07, so this file changes how they are printed.

// decodeSettings decodes a file of settings. A number that a float64 would round stays a json.Number.
func decodeSettings(text []byte) (settings map[string]any, err error) {
	err = exactjson.Unmarshal(text, &settings)
	exactjson.Narrow(settings)
	return settings, err
}

// A printedNumber is a number in its decimal notation.
type printedNumber struct {
	digits string
	value  float64
}

// String returns the digits.
func (n printedNumber) String() string { return n.digits }

// Format implements fmt.Formatter. A format that asks for rounding or an exponent gets it.
func (n printedNumber) Format(s fmt.State, verb rune) {
	format := fmt.FormatString(s, verb)
	wholeNumber := (format == "%.0f" || format == "%.f" || format == "%d") && !strings.Contains(n.digits, ".")
	if format == "%v" || format == "%s" || wholeNumber {
		fmt.Fprint(s, n.digits)
		return
	}
	fmt.Fprintf(s, format, n.value)
}

// printable returns v in a form that prints all its digits, if it is a number or a list with numbers.
func printable(v any) any {
	switch v := v.(type) {
	case float64:
		if digits := strconv.FormatFloat(v, 'f', -1, 64); digits != fmt.Sprint(v) {
			return printedNumber{digits, v}
		}
	case json.Number:
		value, _ := exactjson.Float(v)
		return printedNumber{string(v), value}
	case []any:
		return printables(v)
	}
	return v
}

func printables(values []any) []any {
	out := make([]any, len(values))
	for i, v := range values {
		out[i] = printable(v)
	}
	return out
}

// printableFunc is the name under which templates call printable.
const printableFunc = "_printable"

// printDigitsInFunctions changes the functions that turn values into text.
func printDigitsInFunctions(m template.FuncMap) {
	m[printableFunc] = printable
	m["print"], m["println"], m["urlquery"] = fmt.Sprint, fmt.Sprintln, template.URLQueryEscaper
	for _, name := range []string{"print", "println", "urlquery", "quote", "squote", "cat"} {
		original := m[name].(func(...any) string)
		m[name] = func(values ...any) string { return original(printables(values)...) }
	}
	toString := m["toString"].(func(any) string)
	toStrings := m["toStrings"].(func(any) []string)
	join := m["join"].(func(string, any) string)
	m["toString"] = func(v any) string { return toString(printable(v)) }
	m["toStrings"] = func(v any) []string { return toStrings(printable(v)) }
	m["join"] = func(separator string, v any) string { return join(separator, printable(v)) }
	m["printf"] = func(format string, values ...any) string { return fmt.Sprintf(format, printables(values)...) }
}

// printDigitsInActions ends the pipeline of each action that prints its value with printable.
func printDigitsInActions(lists ...*parse.ListNode) {
	for _, list := range lists {
		if list == nil {
			continue
		}
		for _, node := range list.Nodes {
			switch n := node.(type) {
			case *parse.ActionNode:
				if len(n.Pipe.Decl) == 0 {
					call := parse.NewIdentifier(printableFunc).SetPos(n.Pos)
					n.Pipe.Cmds = append(n.Pipe.Cmds, &parse.CommandNode{NodeType: parse.NodeCommand, Pos: n.Pos, Args: []parse.Node{call}})
				}
			case *parse.IfNode:
				printDigitsInActions(n.List, n.ElseList)
			case *parse.RangeNode:
				printDigitsInActions(n.List, n.ElseList)
			case *parse.WithNode:
				printDigitsInActions(n.List, n.ElseList)
			}
		}
	}
}
