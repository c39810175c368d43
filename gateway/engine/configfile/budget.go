package configfile

import (
	"fmt"
	"reflect"
	"regexp"
	"runtime"
	"runtime/metrics"
	"strings"
	"text/template"
	"text/template/parse"
	"time"
)

// A template is a program, and text/template cannot stop one. So each loop, template and assignment first asks
// a budget, and a function whose result can dwarf its arguments first estimates it.

// limits bound one rendering.
type limits struct {
	time time.Duration
	// heap bounds the growth of the live heap, and value each text that a function builds. Both are in bytes.
	heap, value int
}

var renderLimits = limits{time: 20 * time.Second, heap: 512 << 20, value: 64 << 20}

// budgetFunc is the name under which templates call budget.check.
const budgetFunc = "_budget"

type budget struct {
	limits
	began      time.Time
	heapBefore int
}

// bound adds the limits to the functions of one rendering, which begins now.
func (l limits) bound(m template.FuncMap) {
	b := &budget{limits: l, began: time.Now(), heapBefore: heapBytes()}
	m[budgetFunc] = b.check
	for names, estimate := range estimates {
		for name := range strings.FieldsSeq(names) {
			m[name] = l.estimating(m[name], estimate)
		}
	}
}

func (b *budget) check() (string, error) {
	if time.Since(b.began) > b.time {
		return "", fmt.Errorf("the template runs for more than %v: check its loops", b.time)
	}
	if heapBytes()-b.heapBefore <= b.heap {
		return "", nil
	}
	runtime.GC() // Garbage does not count.
	if heapBytes()-b.heapBefore > b.heap {
		return "", fmt.Errorf("the template holds more than %d MiB: check its loops", b.heap>>20)
	}
	return "", nil
}

func heapBytes() int {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}

// askBudget calls budgetFunc at the start of a template or a loop's body, and before each assignment in it.
func askBudget(body *parse.ListNode) {
	askBeforeAssignments(body)
	body.Nodes = append([]parse.Node{budgetCall(body.Pos)}, body.Nodes...)
}

func askBeforeAssignments(lists ...*parse.ListNode) {
	for _, list := range lists {
		if list == nil {
			continue
		}
		var nodes []parse.Node
		for _, node := range list.Nodes {
			switch n := node.(type) {
			case *parse.ActionNode:
				if len(n.Pipe.Decl) > 0 {
					nodes = append(nodes, budgetCall(n.Pos))
				}
			case *parse.IfNode:
				askBeforeAssignments(n.List, n.ElseList)
			case *parse.WithNode:
				askBeforeAssignments(n.List, n.ElseList)
			case *parse.RangeNode:
				askBudget(n.List)
				askBeforeAssignments(n.ElseList)
			}
			nodes = append(nodes, node)
		}
		list.Nodes = nodes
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
	printableFunc + ` print println printf urlquery quote squote cat toString toStrings sortAlpha marshal toJson mustToJson
		toPrettyJson mustToPrettyJson toRawJson mustToRawJson deepCopy mustDeepCopy html js`: func(args []reflect.Value, limit int) float64 {
		return float64(writtenBytes(limit, 0, args...))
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

// estimating returns the function f, which fails if its result would exceed the limit of a value.
func (l limits) estimating(f any, size estimate) any {
	original := reflect.ValueOf(f)
	return reflect.MakeFunc(original.Type(), func(args []reflect.Value) []reflect.Value {
		if size(args, l.value) > float64(l.value) {
			// text/template turns the panic of a function into its error.
			panic(fmt.Errorf("the result would exceed %d MiB: check the arguments, and the loops that build them", l.value>>20))
		}
		if original.Type().IsVariadic() {
			return original.CallSlice(args)
		}
		return original.Call(args)
	}).Interface()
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
