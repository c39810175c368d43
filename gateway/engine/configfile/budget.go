package configfile

import (
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
	"time"
)

// A template is a program, and text/template cannot stop one. So each loop, template and function first asks
// a budget, and a function whose result can dwarf its arguments also estimates it.

// limits bound one rendering.
type limits struct {
	time time.Duration
	// heap bounds the growth of the live heap, and value each text that a function builds. Both are in bytes.
	heap, value int
}

var renderLimits = limits{time: 20 * time.Second, heap: 512 << 20, value: 64 << 20}

// budgetFunc names a function that does nothing but to check the budget.
const budgetFunc = "_budget"

type budget struct {
	limits
	began      time.Time
	heapBefore int
}

// bound adds the limits to the functions of one rendering, which begins now.
func (l limits) bound(m template.FuncMap) {
	b := &budget{limits: l, began: time.Now(), heapBefore: heapBytes()}
	sizes := map[string]estimate{}
	for names, size := range estimates {
		for name := range strings.FieldsSeq(names) {
			sizes[name] = size
		}
	}
	m[budgetFunc] = func() string { return "" }
	for name, f := range m {
		m[name] = b.guard(f, sizes[name])
	}
}

// guard returns the function f, which first checks the budget. size may be nil.
func (b *budget) guard(f any, size estimate) any {
	original := reflect.ValueOf(f)
	return reflect.MakeFunc(original.Type(), func(args []reflect.Value) []reflect.Value {
		if err := b.check(args, size); err != nil {
			panic(err) // text/template makes it the error of the call.
		}
		if original.Type().IsVariadic() {
			return original.CallSlice(args)
		}
		return original.Call(args)
	}).Interface()
}

func (b *budget) check(args []reflect.Value, size estimate) error {
	if time.Since(b.began) > b.time {
		return fmt.Errorf("the template runs for more than %v: check its loops", b.time)
	}
	isLargeText := func(v reflect.Value) bool { return v.Kind() == reflect.String && v.Len() > b.value }
	if slices.ContainsFunc(args, isLargeText) || size != nil && size(args, b.value) > float64(b.value) {
		return fmt.Errorf("the result would exceed %d MiB: check the arguments, and the loops that build them", b.value>>20)
	}
	if heapBytes()-b.heapBefore <= b.heap {
		return nil
	}
	runtime.GC() // Garbage does not count.
	if heapBytes()-b.heapBefore > b.heap {
		return fmt.Errorf("the template holds more than %d MiB: check its loops", b.heap>>20)
	}
	return nil
}

func heapBytes() int {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// askBudget calls budgetFunc at the start of a template, and of the body of each loop in it.
func askBudget(body *parse.ListNode) {
	askInLoops(body)
	body.Nodes = append([]parse.Node{budgetCall(body.Pos)}, body.Nodes...)
}

func askInLoops(lists ...*parse.ListNode) {
	for _, list := range lists {
		if list == nil {
			continue
		}
		for _, node := range list.Nodes {
			switch n := node.(type) {
			case *parse.IfNode:
				askInLoops(n.List, n.ElseList)
			case *parse.WithNode:
				askInLoops(n.List, n.ElseList)
			case *parse.RangeNode:
				askBudget(n.List)
				askInLoops(n.ElseList)
			}
		}
	}
}

func budgetCall(at parse.Pos) parse.Node {
	call := &parse.CommandNode{NodeType: parse.NodeCommand, Pos: at, Args: []parse.Node{parse.NewIdentifier(budgetFunc).SetPos(at)}}
	pipe := &parse.PipeNode{NodeType: parse.NodePipe, Pos: at, Cmds: []*parse.CommandNode{call}}
	return &parse.ActionNode{NodeType: parse.NodeAction, Pos: at, Pipe: pipe}
}

// An estimate returns about the bytes of a function's result. It may stop counting beyond limit. The result is a
// float, so that no product overflows.
type estimate func(args []reflect.Value, limit int) float64

// estimates has the functions, separated by spaces, whose results can be far larger than the memory of their arguments.
var estimates = map[string]estimate{
	// A list or a dict can hold the same value many times, or itself.
	printableFunc + ` print println urlquery quote squote cat toString toStrings sortAlpha marshal toJson mustToJson
		toPrettyJson mustToPrettyJson toRawJson mustToRawJson deepCopy mustDeepCopy html js`: func(args []reflect.Value, limit int) float64 {
		return float64(writtenBytes(limit, 0, args...))
	},
	"printf": func(args []reflect.Value, limit int) float64 {
		repeats := strings.Count(args[0].String(), "%[") // as in %[1]s
		return float64(writtenBytes(limit, 0, args[1])) * float64(1+repeats)
	},
	"join": func(args []reflect.Value, limit int) float64 {
		return float64(writtenBytes(limit, 0, args[1])) + float64(args[0].Len())*float64(lengthOf(args[1]))
	},
	"indent nindent": func(args []reflect.Value, _ int) float64 {
		return float64(args[0].Int()) * float64(1+strings.Count(args[1].String(), "\n"))
	},
	"randAlpha randAlphaNum randAscii randNumeric randBytes": func(args []reflect.Value, _ int) float64 {
		const slowness = 100 // Each character is drawn by itself, so time is the tighter bound.
		return slowness * float64(args[0].Int())
	},
	"replace": func(args []reflect.Value, _ int) float64 {
		return float64(strings.Count(args[2].String(), args[0].String())) * float64(args[1].Len())
	},
	"wrapWith": func(args []reflect.Value, _ int) float64 {
		return float64(args[2].Len()) / float64(max(args[0].Int(), 1)) * float64(args[1].Len())
	},
	"regexReplaceAll mustRegexReplaceAll regexReplaceAllLiteral mustRegexReplaceAllLiteral": func(args []reflect.Value, limit int) float64 {
		pattern, err := regexp.Compile(args[0].String())
		if err != nil {
			return 0 // The function reports it.
		}
		replacement := max(args[2].Len(), 1)
		return float64(len(pattern.FindAllStringIndex(args[1].String(), limit/replacement+1))) * float64(replacement)
	},
}

func lengthOf(v reflect.Value) int {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() != reflect.Slice {
		return 1
	}
	return v.Len()
}

// writtenBytes returns about the size of some values as indented text, or any greater number if that exceeds limit.
func writtenBytes(limit, depth int, values ...reflect.Value) (size int) {
	for _, v := range values {
		if v.Kind() == reflect.Interface {
			v = v.Elem()
		}
		size += 1 + depth
		switch v.Kind() {
		case reflect.String:
			size += v.Len()
		case reflect.Slice:
			for i := 0; i < v.Len() && size <= limit; i++ {
				size += writtenBytes(limit-size, depth+1, v.Index(i))
			}
		case reflect.Map:
			for entries := v.MapRange(); size <= limit && entries.Next(); {
				size += writtenBytes(limit-size, depth+1, entries.Key(), entries.Value())
			}
		}
	}
	return size
}
