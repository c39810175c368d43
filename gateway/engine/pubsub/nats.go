package pubsub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"gocloud.dev/pubsub"
	"gocloud.dev/pubsub/natspubsub"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/failure"
	"github.com/binnacle-project/binnacle/internal/counts/reason"
)

const (
	// natsReconnectWait is short, because requests fail until the next attempt.
	natsReconnectWait = 250 * time.Millisecond
	// natsPingInterval finds a silent server within 30 s. The default takes six minutes.
	natsPingInterval = 10 * time.Second
)

var errNATSAway = failure.Mark(reason.ConnectionLost, errors.New("the connection to the NATS server is lost"))

// dialNATS opens a connection that reconnects for ever, and buffers no message meanwhile.
// The driver's own connection is dialed once in the life of the process.
func dialNATS(u *url.URL) (opener, func(), error) {
	server := os.Getenv("NATS_SERVER_URL")
	if server == "" {
		return nil, nil, errors.New("set NATS_SERVER_URL to the address of the server, such as nats://host:4222")
	}
	o := &natspubsub.URLOpener{}
	var err error
	if q := u.Query(); q.Has("natsv2") {
		if o.UseV2, err = strconv.ParseBool(cmp.Or(q.Get("natsv2"), "true")); err != nil {
			return nil, nil, errors.New("the parameter natsv2 must be true, false or empty")
		}
	}
	o.Connection, err = nats.Connect(server,
		nats.MaxReconnects(-1), nats.ReconnectWait(natsReconnectWait), nats.ReconnectBufSize(-1),
		nats.PingInterval(natsPingInterval), nats.FlusherTimeout(openTimeout), nats.PermissionErrOnSubscribe(true),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // requests get these errors; the default prints them
	if _, ok := errors.AsType[*url.Error](err); ok { // it would quote the password
		return nil, nil, errors.New("NATS_SERVER_URL is not an address such as nats://host:4222")
	}
	if err != nil {
		return nil, nil, failure.Mark(cmp.Or(failure.Of(err), reason.ConnectionRefused), fmt.Errorf("connect to NATS_SERVER_URL: %w", err))
	}
	return o, o.Connection.Close, nil
}

// sendNATS returns nil once the server has accepted m. NATS does not acknowledge messages,
// but it handles the commands of a connection in order: the response to a ping follows
// the message, and any error about it.
func sendNATS(ctx context.Context, conn *nats.Conn, topic *pubsub.Topic, m *pubsub.Message) error {
	reconnects := conn.Stats().Reconnects
	if !conn.IsConnected() {
		return errNATSAway
	}
	if err := topic.Send(ctx, m); err != nil {
		return err
	}
	if err := conn.FlushWithContext(ctx); err != nil {
		return err
	}
	if err := conn.LastError(); err != nil {
		conn.Close() // it would report this error for later messages too
		return err
	}
	if conn.Stats().Reconnects != reconnects { // the ping may have used another connection
		return errNATSAway
	}
	return nil
}
