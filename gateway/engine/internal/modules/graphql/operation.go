package graphql

import (
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/luraproject/lura/v2/config"
	"github.com/luraproject/lura/v2/proxy"
	"github.com/luraproject/lura/v2/transport/http/client/graphql"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
)

// This file makes the same calls as Lura's middleware, which would round long numbers.

// sendingOperation turns each call of a GraphQL backend into its operation.
func sendingOperation(_ *module.Env, remote *config.Backend, next proxy.Proxy) proxy.Proxy {
	o, err := graphql.GetOptions(remote.ExtraConfig)
	if err != nil || o.Type != graphql.OperationQuery && o.Type != graphql.OperationMutation {
		return next // the survey reports a block that is ignored
	}
	o.Variables = exactVariables(remote.ExtraConfig[graphql.Namespace])
	return func(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
		operation, err := operationOf(o, r)
		if err != nil {
			return nil, err
		}
		var body string
		if o.Method == graphql.MethodGet {
			r.Query = withOperation(r.Query, operation)
		} else {
			body = module.JSONText(operation)
		}
		r.Method, r.Body = string(o.Method), io.NopCloser(strings.NewReader(body))
		r.Headers = proxy.CloneRequestHeaders(r.Headers) // the backends of an endpoint can share them
		r.Headers["Content-Length"] = []string{strconv.Itoa(len(body))}
		r.Headers["Content-Type"] = []string{"application/json"}
		return next(ctx, r)
	}
}

// exactVariables returns the variables of a valid block with all their digits.
func exactVariables(block any) map[string]any {
	var o graphql.Options
	_ = exactjson.Unmarshal([]byte(module.JSONText(block)), &o) // it has been decoded before
	return o.Variables
}

// operationOf fills in the variables: those of a query from the parameters, and those of a mutation
// from the client's body.
func operationOf(o *graphql.Options, r *proxy.Request) (graphql.GraphQLRequest, error) {
	operation := o.GraphQLRequest
	operation.Variables = map[string]any{}
	maps.Copy(operation.Variables, o.Variables)
	if o.Type == graphql.OperationMutation {
		sent, err := readVariables(r.Body)
		maps.Copy(operation.Variables, sent)
		return operation, err
	}
	for name, value := range o.Variables {
		if key, ok := parameterKey(value); ok {
			operation.Variables[name] = r.Params[key]
		}
	}
	return operation, nil
}

// parameterKey returns Lura's name for the parameter in a variable such as "{id}".
func parameterKey(variable any) (key string, ok bool) {
	text, _ := variable.(string)
	if len(text) <= len("{}") || text[0] != '{' || text[len(text)-1] != '}' {
		return "", false
	}
	return strings.ToUpper(text[1:2]) + text[2:len(text)-1], true
}

func readVariables(body io.ReadCloser) (variables map[string]any, _ error) {
	if body == nil {
		body = http.NoBody
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err == nil {
		err = exactjson.Unmarshal(text, &variables)
	}
	if err != nil {
		return nil, failure.Mark(reason.BadRequest, err)
	}
	exactjson.Narrow(variables) // as in KrakenD, 1.0 becomes 1, which is valid for an Int
	return variables, nil
}

// withOperation returns query with the pairs of an operation. As in KrakenD, the URL is complete by
// now, so only a script can send them.
func withOperation(query url.Values, operation graphql.GraphQLRequest) url.Values {
	query = proxy.CloneRequestHeaders(query)
	query.Add("query", operation.Query)
	if operation.OperationName != "" {
		query.Add("operationName", operation.OperationName)
	}
	if len(operation.Variables) > 0 {
		query.Add("variables", module.JSONText(operation.Variables))
	}
	return query
}
