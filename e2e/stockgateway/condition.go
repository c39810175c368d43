package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"cel.dev/cel-go/cel"
	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/logging"
	"github.com/luraproject/lura/v2/proxy"
)

// The module krakend-cel is not among the dependencies, so this file emulates the conditions of a backend. What
// matters for telemetry is their place among the layers, and the text of their error.

const conditionKey = "validation/cel"

// withConditions checks the conditions of each backend. As in KrakenD, a backend whose conditions do not compile has none.
func withConditions(next proxy.BackendFactory, log logging.Logger) proxy.BackendFactory {
	return func(backend *config.Backend) proxy.Proxy {
		call := next(backend)
		before, after, err := compileConditions(backend.ExtraConfig[conditionKey])
		if err != nil {
			log.Warning("ignoring the conditions of the backend", backend.URLPattern+":", err.Error())
			return call
		}
		if len(before)+len(after) == 0 {
			return call
		}
		return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
			request := map[string]any{"req_method": r.Method, "req_path": r.Path, "req_params": r.Params, "req_headers": r.Headers, "req_querystring": r.Query}
			if err := before.check(request); err != nil {
				return nil, err
			}
			response, err := call(ctx, r)
			if err != nil {
				return response, err
			}
			if err := after.check(map[string]any{"resp_completed": response.IsComplete, "resp_data": response.Data}); err != nil {
				return nil, err
			}
			return response, nil
		}
	}
}

type conditions []cel.Program

func (all conditions) check(variables map[string]any) error {
	for i, condition := range all {
		if result, _, err := condition.Eval(variables); err != nil || result.Value() != true {
			return fmt.Errorf("request aborted by evaluator #%d", i) // KrakenD's words, which its spans have
		}
	}
	return nil
}

// compileConditions returns the conditions of a block on the request, and those on the response.
func compileConditions(block any) (before, after conditions, _ error) {
	var list []struct {
		Expression string `json:"check_expr"`
	}
	text, err := json.Marshal(block)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err != nil || len(list) == 0 {
		return nil, nil, err
	}
	var variables []cel.EnvOption
	for name := range strings.FieldsSeq("req_method req_path req_params req_headers req_querystring resp_completed resp_data") {
		variables = append(variables, cel.Variable(name, cel.DynType))
	}
	language, err := cel.NewEnv(variables...)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range list {
		tree, issues := language.Compile(c.Expression)
		if issues.Err() != nil {
			return nil, nil, issues.Err()
		}
		program, err := language.Program(tree)
		if err != nil {
			return nil, nil, err
		}
		if strings.Contains(c.Expression, "resp_") {
			after = append(after, program)
		} else {
			before = append(before, program)
		}
	}
	return before, after, nil
}
