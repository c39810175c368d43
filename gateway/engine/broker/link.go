// Package broker connects a gateway with RabbitMQ over AMQP 0-9-1: backends that
// publish requests or answer with messages, and agents that pass messages on to
// backends, as krakend-amqp does. It belongs to package engine, which reads the
// configuration and says when to begin and to end.
package broker

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/luraproject/lura/v2/backoff"
	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/node"
)

const (
	// dialTimeout bounds connecting and logging in.
	dialTimeout = 10 * time.Second
	// closeTimeout bounds closing a connection, which a blocked broker never confirms.
	closeTimeout = 2 * time.Second
	// maxBackoffSteps is how often the pause between attempts grows.
	maxBackoffSteps = 5
)

// Queue are the keys that all blocks have.
type Queue struct {
	Name      string `json:"name"`
	Exchange  string `json:"exchange"`
	Durable   bool   `json:"durable"`
	Delete    bool   `json:"delete"`
	Exclusive bool   `json:"exclusive"`
	NoWait    bool   `json:"no_wait"`
}

// CheckHost says what is wrong with a broker's address, and never the address:
// it holds a password.
func CheckHost(host string) error {
	if _, err := amqp.ParseURI(host); err != nil {
		return errors.New("want the address of a message broker, such as amqp://user:password@host:5672/")
	}
	return nil
}

// Files returns the certificates and keys that a broker's address names.
func Files(host string) []string {
	uri, err := amqp.ParseURI(host)
	if err != nil {
		return nil
	}
	return []string{uri.CACertFile, uri.CertFile, uri.KeyFile}
}

// link keeps a channel to a broker open.
type link struct {
	host       string
	pause      backoff.TimeToWaitBeforeRetry
	maxRetries int // in a row; 0 or less is no limit
	log        *slog.Logger
	access     *node.Access            // to the certificates that host names
	channel    atomic.Pointer[session] // nil while there is none
	tried      chan struct{}           // closed once the first attempt has ended
	markTried  func()
	demand     chan struct{} // run receives from it after it has given up
	failures   int           // in a row; for run only
}

// session is a connection with its first channel. Closing that channel ends both.
type session struct {
	*amqp.Channel
	conn *amqp.Connection
}

func newLink(host, strategy string, maxRetries int, log *slog.Logger) *link {
	uri, _ := amqp.ParseURI(host) // see CheckHost
	l := &link{
		host: host, pause: backoff.GetByName(strategy), maxRetries: maxRetries,
		log:   log.With("broker", net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))),
		tried: make(chan struct{}), demand: make(chan struct{}),
	}
	l.markTried = sync.OnceFunc(func() { close(l.tried) })
	return l
}

// run calls use with one channel after another until ctx ends. use returns when its
// channel is lost. After maxRetries failed retries, run waits for a request.
func (l *link) run(ctx context.Context, use func(context.Context, *session) error) {
	for ctx.Err() == nil {
		err := l.once(ctx, use)
		l.markTried()
		if ctx.Err() != nil {
			return
		}
		if l.failures++; l.failures == 1 {
			l.log.Warn("the message broker is unreachable; retrying", "err", err)
		}
		if l.maxRetries > 0 && l.failures > l.maxRetries {
			l.log.Error("stopped reconnecting to the message broker; a backend retries at its next request, and an async agent at the next revision or restart",
				"max_retries", l.maxRetries, "err", err)
			l.failures = 0
			select {
			case <-ctx.Done():
			case <-l.demand:
			}
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(l.pause(min(l.failures, maxBackoffSteps))):
		}
	}
}

// resume starts another round of attempts if the link has given up.
func (l *link) resume() {
	select {
	case l.demand <- struct{}{}:
	default:
	}
}

// tlsConfig reads the certificates that the address names. It returns nil without TLS.
func (l *link) tlsConfig() (*tls.Config, error) {
	uri, _ := amqp.ParseURI(l.host) // see CheckHost
	if uri.Scheme != "amqps" {
		return nil, nil
	}
	c := &tls.Config{ServerName: uri.ServerName, MinVersion: tls.VersionTLS12}
	if uri.CACertFile != "" {
		ca, err := l.access.ReadFile(uri.CACertFile)
		if err != nil {
			return nil, fmt.Errorf("read cacertfile: %w", err)
		}
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(ca)
	}
	if uri.CertFile != "" && uri.KeyFile != "" {
		pair, err := l.access.KeyPair(uri.CertFile, uri.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("read certfile and keyfile: %w", err)
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

func (l *link) once(ctx context.Context, use func(context.Context, *session) error) error {
	tlsConfig, err := l.tlsConfig()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conn, err := amqp.DialConfig(l.host, amqp.Config{TLSClientConfig: tlsConfig, Dial: func(network, addr string) (net.Conn, error) {
		d := net.Dialer{Timeout: dialTimeout}
		c, err := d.DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		// Only closing the socket ends the library's calls to a broker that does not read.
		context.AfterFunc(ctx, func() { time.AfterFunc(closeTimeout, func() { c.Close() }) })
		return c, c.SetDeadline(time.Now().Add(dialTimeout)) // the library clears it after the login
	}})
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer func() {
		cancel()
		conn.Close()
	}()
	ch, err := conn.Channel()
	if err != nil {
		return fmt.Errorf("open a channel: %w", err)
	}
	defer l.channel.Store(nil)
	return use(ctx, &session{ch, conn})
}

// open makes ch the one that others use. It is called within run.
func (l *link) open(ch *session) {
	l.channel.Store(ch)
	l.markTried()
	if l.failures > 0 {
		l.failures = 0
		l.log.Info("reconnected to the message broker")
	}
}

// current returns the channel; nil while the broker is away. The first requests
// after a start wait until that is known.
func (l *link) current(ctx context.Context) *session {
	l.resume()
	select {
	case <-l.tried:
	case <-ctx.Done():
	}
	return l.channel.Load()
}

// declare makes the exchange of q if it is not there.
func declare(ch *session, q Queue) error {
	if err := ch.ExchangeDeclare(q.Exchange, amqp.ExchangeTopic, q.Durable, q.Delete, q.Exclusive, q.NoWait, nil); err != nil {
		return fmt.Errorf("declare exchange %s: %w", q.Exchange, err)
	}
	return nil
}

// lost waits until ch is closed.
func lost(ctx context.Context, ch *session) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-ch.NotifyClose(make(chan *amqp.Error, 1)):
		if err == nil {
			return amqp.ErrClosed
		}
		return err
	}
}
