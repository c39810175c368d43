package lambda

import (
	"errors"
	"net"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
)

// atMostOnce restricts the retries of a call to failures after which the function has
// certainly not run.
func atMostOnce(o *lambda.Options) { o.Retryer = unsentRetryer{o.Retryer} }

type unsentRetryer struct{ aws.Retryer }

func (r unsentRetryer) IsErrorRetryable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	unsent := ok && op.Op == "dial" || retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err).Bool()
	return unsent && r.Retryer.IsErrorRetryable(err)
}
