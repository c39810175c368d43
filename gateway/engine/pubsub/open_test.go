package pubsub

import (
	"strings"
	"testing"

	"github.com/luraproject/lura/v2/proxy"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func TestErrorsHoldNoPassword(t *testing.T) {
	closed := testkit.FreeAddr(t)
	for _, c := range []struct{ topic, variable, server string }{
		{"rabbit://t", "RABBIT_SERVER_URL", "amqp://shop:hunter2@" + closed},
		{"rabbit://t", "RABBIT_SERVER_URL", "amqp://shop:hunter2/x@" + closed},
		{"nats://t", "NATS_SERVER_URL", "nats://shop:hunter2@" + closed},
	} {
		t.Setenv(c.variable, c.server)
		_, err := NewPublisher(c.topic).Publish(t.Context(), &proxy.Request{})
		if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), c.variable) {
			t.Errorf("%s: got %v; want an error that names the variable and not the password", c.server, err)
		}
	}
}
