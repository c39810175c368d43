// Package condition checks requests, responses and tokens with the Common Expression
// Language, like KrakenD's validation/cel. Package engine reads the configuration
// and wraps its proxies in the checks.
package condition

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/ext"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/paths/spelling"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Set holds the conditions of one block, grouped by subject. The zero value lets
// everything pass. It is safe for concurrent use.
type Set struct {
	request, answer, token []cel.Program
}

// language declares the variables and functions that conditions may use.
var language = sync.OnceValues(func() (*cel.Env, error) {
	texts := cel.MapType(cel.StringType, cel.ListType(cel.StringType))
	values := cel.MapType(cel.StringType, cel.DynType)
	return cel.NewEnv(
		ext.Strings(), // split, replace, lowerAscii …
		cel.CustomTypeAdapter(adapter{types.DefaultTypeAdapter}),
		cel.Variable("now", cel.StringType),
		cel.Variable("req_method", cel.StringType),
		cel.Variable("req_path", cel.StringType),
		cel.Variable("req_params", cel.MapType(cel.StringType, cel.StringType)),
		cel.Variable("req_headers", texts),
		cel.Variable("req_querystring", texts),
		cel.Variable("resp_completed", cel.BoolType),
		cel.Variable("resp_metadata_status", cel.IntType),
		cel.Variable("resp_metadata_headers", texts),
		cel.Variable("resp_data", values),
		cel.Variable("JWT", values),
	)
})

// adapter presents the numbers of a response as strings, as
// KrakenD does: files say int(resp_data.id) == 7 or resp_data.id == '7'.
type adapter struct{ types.Adapter }

// NativeToValue converts each value that a condition reads.
func (a adapter) NativeToValue(value any) ref.Val {
	switch v := value.(type) {
	case Number:
		return v.value()
	case json.Number:
		return types.String(v)
	case map[string]any:
		return types.NewStringInterfaceMap(a, v)
	case []any:
		return types.NewDynamicList(a, v)
	}
	return a.Adapter.NativeToValue(value)
}

// A Number is a claim with all its digits.
type Number string

// MarshalJSON implements json.Marshaler.
func (n Number) MarshalJSON() ([]byte, error) { return []byte(n), nil }

// value is a double like any other claim, unless that would make two ids equal.
func (n Number) value() ref.Val {
	f, _ := strconv.ParseFloat(string(n), 64)
	if math.Abs(f) < 1<<53 {
		return types.Double(f)
	} else if i, err := strconv.ParseInt(string(n), 10, 64); err == nil {
		return types.Int(i)
	} else if u, err := strconv.ParseUint(string(n), 10, 64); err == nil {
		return types.Uint(u)
	}
	return types.Double(f)
}

// interruptEvery is the number of loop steps between checks for a canceled request.
const interruptEvery = 1000

// Check returns the error that Add would.
func Check(text string) error { return new(Set).Add(text) }

// Add compiles a condition. Its variables decide whether it is evaluated on the
// request, the response or the token. A condition that uses two of these is evaluated
// twice, each time without the other's values. One that uses none is never evaluated.
// An error has the position in the text.
func (s *Set) Add(text string) error {
	env, err := language()
	if err != nil {
		return fmt.Errorf("set up CEL: %w", err)
	}
	ast, program, err := compile(env, text, cel.InterruptCheckFrequency(interruptEvery))
	if err != nil {
		return err
	}
	var request, answer, token bool
	for _, r := range ast.NativeRep().ReferenceMap() {
		request = request || strings.HasPrefix(r.Name, "req_")
		answer = answer || strings.HasPrefix(r.Name, "resp_")
		token = token || r.Name == "JWT"
	}
	if request {
		s.request = append(s.request, program)
	}
	if answer {
		s.answer = append(s.answer, program)
	}
	if token {
		s.token = append(s.token, program)
	}
	return nil
}

func compile(env *cel.Env, text string, options ...cel.ProgramOption) (*cel.Ast, cel.Program, error) {
	ast, issues := env.Compile(text)
	if errs := issues.Errors(); len(errs) > 0 {
		at := errs[0].Location
		return nil, nil, fmt.Errorf("line %d column %d of the expression: %s", at.Line(), at.Column()+1, strings.Join(strings.Fields(errs[0].Message), " "))
	}
	if t := ast.OutputType(); !t.IsExactType(cel.BoolType) && !t.IsExactType(cel.DynType) {
		return nil, nil, krakendfile.Known(fmt.Sprintf("the condition must be a boolean, but its type is %s", t))
	}
	program, err := env.Program(ast, options...)
	return ast, program, err
}

var valueLanguage = sync.OnceValues(func() (*cel.Env, error) { return cel.NewEnv(ext.Strings(), cel.Variable("value", cel.StringType)) })

// OfValue compiles a condition over the string value. One that cannot be decided does not hold.
func OfValue(text string) (holds func(value string) bool, err error) {
	env, err := valueLanguage()
	if err != nil {
		return nil, fmt.Errorf("set up CEL: %w", err)
	}
	_, program, err := compile(env, text, cel.EvalOptions(cel.OptOptimize)) // compiles regular expressions once
	return func(value string) bool {
		result, _, err := program.Eval(map[string]any{"value": value})
		return err == nil && result.Value() == true
	}, err
}

// Proxy checks the requests to next and its responses. Its backends are known to take some spellings of a path literally.
func (s *Set) Proxy(known spelling.Kept, next proxy.Proxy) proxy.Proxy {
	if len(s.request)+len(s.answer) == 0 {
		return next
	}
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		if len(s.request) > 0 {
			if err := s.passRequest(ctx, r, known); err != nil {
				return nil, failure.Mark(reason.Denied, err)
			}
		}
		resp, err := next(ctx, r)
		if err != nil || len(s.answer) == 0 {
			return resp, err
		}
		if resp == nil {
			return nil, errors.New("there is no response to check")
		}
		if err := pass(ctx, s.answer, map[string]any{
			"resp_completed": resp.IsComplete, "resp_metadata_status": resp.Metadata.StatusCode,
			"resp_metadata_headers": resp.Metadata.Headers, "resp_data": resp.Data,
		}); err != nil {
			return nil, failure.Mark(reason.Denied, err)
		}
		return resp, nil
	}
}

// passRequest judges a request by its path as it is spelled, and in each of its readings.
func (s *Set) passRequest(ctx context.Context, r *proxy.Request, known spelling.Kept) error {
	values := map[string]any{
		"req_method": r.Method, "req_path": r.Path, "req_params": r.Params, "req_headers": r.Headers,
		"req_querystring": map[string][]string(r.Query),
	}
	err := pass(ctx, s.request, values)
	for _, reading := range spelling.Readings(r.Path, known) {
		if err == nil && reading != r.Path {
			values["req_path"] = reading
			err = pass(ctx, s.request, values)
		}
	}
	return err
}

// Len counts each condition once for each subject that it uses.
func (s *Set) Len() int { return len(s.request) + len(s.answer) + len(s.token) }

// AsksToken reports whether a condition is about the token.
func (s *Set) AsksToken() bool { return len(s.token) > 0 }

// Reject reports whether a token with these claims is refused.
func (s *Set) Reject(claims map[string]any) bool {
	return s.AsksToken() && pass(context.Background(), s.token, map[string]any{"JWT": claims}) != nil
}

// pass says which of the conditions does not hold. One that cannot be decided,
// for instance because a value is missing, does not.
func pass(ctx context.Context, conditions []cel.Program, values map[string]any) error {
	values["now"] = time.Now().Format(time.RFC3339)
	for i, c := range conditions {
		if result, _, err := c.ContextEval(ctx, values); err != nil || result.Value() != true {
			return fmt.Errorf("request aborted by evaluator #%d", i) // KrakenD's words, which clients may see
		}
	}
	return nil
}
