// Package lambda invokes AWS Lambda functions as backends, like krakend-lambda.
// Package engine reads the configuration. Credentials come from the default chain
// of the AWS SDK.
package lambda

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/budget"
	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
	"github.com/binnacle-project/binnacle/internal/schema/exactjson"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// Config is the block of backend/lambda.
type Config struct {
	FunctionName string `json:"function_name"`
	// FunctionParam names the parameter of the endpoint that holds the
	// function's name; the default is "function".
	FunctionParam string `json:"function_param_name"`
	Region        string `json:"region"`
	Endpoint      string `json:"endpoint"`
	// MaxRetries is how often a failed call is retried. If it is not set, there are
	// 3 retries, but only a GET is repeated after the function may have run.
	MaxRetries *int `json:"max_retries"`
}

// Function is a backend that invokes a Lambda function.
type Function struct {
	conf   Config
	client *lambda.Client
	format proxy.EntityFormatter
}

// New reads this machine's AWS settings and returns a backend. Credentials are
// fetched with the first call.
func New(ctx context.Context, c Config, format proxy.EntityFormatter) (*Function, error) {
	retries := 3
	if c.MaxRetries != nil {
		retries = max(0, *c.MaxRetries)
	}
	o := []func(*awsconfig.LoadOptions) error{awsconfig.WithRetryMaxAttempts(retries + 1)}
	if c.Region != "" {
		o = append(o, awsconfig.WithRegion(c.Region))
	}
	if c.Endpoint != "" {
		o = append(o, awsconfig.WithBaseEndpoint(c.Endpoint))
	}
	settings, err := awsconfig.LoadDefaultConfig(ctx, o...)
	if err != nil {
		return nil, fmt.Errorf("read the AWS settings: %w", err)
	}
	if settings.Region == "" {
		return nil, krakendfile.Known("region is missing; set it in the block or in AWS_REGION")
	}
	if c.FunctionParam == "" {
		c.FunctionParam = "function"
	}
	// Lura capitalizes the first letter of each parameter.
	c.FunctionParam = strings.ToUpper(c.FunctionParam[:1]) + c.FunctionParam[1:]
	return &Function{conf: c, client: lambda.NewFromConfig(settings), format: format}, nil
}

// Call invokes the function. The payload is the endpoint's parameters for a GET
// request, and the request body for any other method.
func (f *Function) Call(ctx context.Context, r *proxy.Request) (*proxy.Response, error) {
	name := f.conf.FunctionName
	if name == "" {
		name = r.Params[f.conf.FunctionParam]
	}
	payload, err := payloadOf(r)
	if err != nil {
		return nil, err
	}
	var options []func(*lambda.Options)
	if f.conf.MaxRetries == nil && r.Method != http.MethodGet {
		options = append(options, atMostOnce)
	}
	result, err := f.client.Invoke(ctx, &lambda.InvokeInput{FunctionName: aws.String(name), Payload: payload}, options...)
	if err != nil {
		return nil, err
	}
	if result.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the function responded with status %d", result.StatusCode)
	}
	if kind := aws.ToString(result.FunctionError); kind != "" { // the payload is a stack trace, which clients must not see
		return nil, fmt.Errorf("the function failed (%s); see its log for the cause", kind)
	}
	if err := budget.Await(ctx, result.Payload); err != nil {
		return nil, err
	}
	data, err := decode(result.Payload)
	if err != nil {
		return nil, err
	}
	headers := map[string][]string{}
	if v := result.ExecutedVersion; v != nil {
		headers["X-Amz-Executed-Version"] = []string{*v}
	}
	resp := f.format.Format(proxy.Response{Data: data, IsComplete: true, Metadata: proxy.Metadata{StatusCode: http.StatusOK, Headers: headers}})
	return &resp, nil
}

// decode reads a function's response.
func decode(payload []byte) (map[string]any, error) {
	data := map[string]any{}
	if exactjson.Unmarshal(payload, &data) != nil {
		return nil, failure.Mark(reason.Undecodable, errors.New("the function's response is not a JSON object"))
	}
	exactjson.Narrow(data) // conditions and scripts of Lambda backends rely on float64
	return data, nil
}

func payloadOf(r *proxy.Request) ([]byte, error) {
	if r.Method == http.MethodGet {
		params := make(map[string]string, len(r.Params))
		for k, v := range r.Params {
			params[strings.ToLower(k)] = v
		}
		return json.Marshal(params)
	}
	if r.Body == nil {
		return nil, nil
	}
	return io.ReadAll(r.Body)
}
