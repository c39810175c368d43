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

	"github.com/binnacle-project/binnacle/krakendfile"
)

// Config is the block of backend/lambda.
type Config struct {
	FunctionName string `json:"function_name"`
	// FunctionParam names the parameter of the endpoint that holds the
	// function's name; the default is "function".
	FunctionParam string `json:"function_param_name"`
	Region        string `json:"region"`
	Endpoint      string `json:"endpoint"`
	// MaxRetries is how often a failed call is retried; the default is 3.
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
		return nil, fmt.Errorf("read the settings for AWS: %w", err)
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
	result, err := f.client.Invoke(ctx, &lambda.InvokeInput{FunctionName: aws.String(name), Payload: payload})
	if err != nil {
		return nil, err
	}
	if result.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the function answered with status %d", result.StatusCode)
	}
	data := map[string]any{}
	if err := json.Unmarshal(result.Payload, &data); err != nil {
		return nil, errors.New("the function's response is not a JSON object")
	}
	headers := map[string][]string{}
	if v := result.ExecutedVersion; v != nil {
		headers["X-Amz-Executed-Version"] = []string{*v}
	}
	resp := f.format.Format(proxy.Response{Data: data, IsComplete: true, Metadata: proxy.Metadata{StatusCode: http.StatusOK, Headers: headers}})
	return &resp, nil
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
