package notify

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/binnacle-project/binnacle/internal/auth/secreturl"
)

const (
	// mailPause spreads the mails of many alerts, because servers limit their rate.
	mailPause = 500 * time.Millisecond
	// maxSMTPErrorBytes bounds what is shown of a server's response.
	maxSMTPErrorBytes = 300
)

// errMailRejected means that a server has refused the content of one mail. It may take others.
var errMailRejected = errors.New("the server rejected the mail")

// A mailSession is a connection that is ready for a mail.
type mailSession struct {
	client   *mail.Client
	conn     *smtp.Client
	password string
	// hidesReplies keeps the words of the server out of errors.
	hidesReplies bool
}

// send delivers a message with one notice. Viewers read its errors, so they hold no password.
func (b mailbox) send(ctx context.Context, m message, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var s mailSession
	err := b.login.attempt(ctx, func(password string) (err error) {
		s, err = b.connect(ctx, password)
		return err
	})
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the server has not taken the mail within %v: check the port, and use smtps:// if it expects TLS from the start", timeout)
	}
	if err != nil {
		return err
	}
	msg := m.email(b.from, b.to)
	err = s.client.SendWithSMTPClient(s.conn, msg)
	timedOut := ctx.Err() != nil
	_ = s.client.CloseWithSMTPClient(s.conn) // A session that ends badly must not send the mail twice.
	if err == nil || msg.IsDelivered() {
		return nil
	}
	if timedOut {
		return timeoutError(timeout)
	}
	if failed, ok := errors.AsType[*mail.SendError](err); ok && failed.Reason == mail.ErrSMTPDataClose && failed.ErrorCode() >= 500 {
		return fmt.Errorf("%w: %s", errMailRejected, s.describe(err))
	}
	return errors.New(s.describe(err))
}

// describe returns the text of an error without the password, which a server may quote.
func (s mailSession) describe(err error) string {
	if advice := loginAdvice(err); advice != "" {
		return advice
	}
	if s.hidesReplies {
		return withoutReply(err)
	}
	text := err.Error()
	if password := strings.TrimSpace(s.password); password != "" {
		text = strings.ReplaceAll(text, password, "…")
	}
	return clip(text, maxSMTPErrorBytes)
}

// loginAdvice says that a server has no login that can be used, or wants one. It returns "" for other errors.
func loginAdvice(err error) string {
	const loginRequired = 530

	failed, isOfMail := errors.AsType[*mail.SendError](err)
	switch {
	case strings.Contains(err.Error(), "does not support SMTP AUTH"): // The library has no value for it.
		return "the server offers no login with this port and encryption: remove the user, or choose another port"
	case errors.Is(err, mail.ErrNoSupportedAuthDiscovered), errors.Is(err, mail.ErrPlainAuthNotSupported):
		return "the server offers no login with a password, only others such as OAuth: allow passwords for SMTP, or use another relay"
	case isOfMail && failed.ErrorCode() == loginRequired:
		return "the server wants a login or encryption first (530): give a user and a password, and choose an encryption"
	}
	return ""
}

// withoutReply says what has failed, in words that do not come from the server.
func withoutReply(err error) string {
	reply, isReply := errors.AsType[*textproto.Error](err)
	failed, isOfMail := errors.AsType[*mail.SendError](err)
	_, isOfCertificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case isOfMail && failed.ErrorCode() != 0:
		return fmt.Sprintf("%s failed with the code %d", failed.Reason, failed.ErrorCode())
	case isReply:
		return fmt.Sprintf("the server responded with the code %d", reply.Code)
	case isOfCertificate:
		return "the server's certificate is not valid for its name, has expired, or is of an unknown authority"
	case strings.Contains(err.Error(), "does not support STARTTLS"):
		return "the server does not offer STARTTLS: choose another encryption or port"
	}
	return "the server does not respond as a mail server with this encryption does: check the port and the encryption"
}

// isPublicService reports whether the server is a known one on the internet, as its certificate must prove.
func (b mailbox) isPublicService() bool {
	return b.server.Scheme != schemeInsecure && secreturl.HasDomain(&b.server,
		"smtp.gmail.com", "smtp-relay.gmail.com", "smtp.office365.com", "mail.protection.outlook.com", "smtp.mail.me.com",
		"smtp.fastmail.com", "smtp.sendgrid.net", "mailgun.org", "smtp.postmarkapp.com", "smtp-relay.brevo.com")
}

// connect greets the server and logs in. The connection is closed when ctx ends. The library's own would
// outlast both the context and a failed login.
func (b mailbox) connect(ctx context.Context, password string) (s mailSession, err error) {
	s.password = password
	s.hidesReplies = b.isStored && !b.isPublicService()
	dial := new(net.Dialer).DialContext
	if b.isStored {
		dial = guard.DialContext
	}
	conn, err := dial(ctx, "tcp", b.server.Host)
	if err != nil {
		return s, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	s.client, err = mail.NewClient(b.server.Hostname(), b.clientOptions(conn, password)...)
	if err != nil {
		return s, err
	}
	s.conn, err = s.client.DialToSMTPClientWithContext(ctx)
	if isLoginRefusal(err) {
		return s, fmt.Errorf("%w: %s", errLoginRefused, s.describe(errors.Unwrap(err)))
	}
	if err != nil {
		return s, errors.New(s.describe(err))
	}
	return s, nil
}

// isLoginRefusal reports whether a server has responded to AUTH with a permanent failure. The library
// names the failed command only in the text of its error.
func isLoginRefusal(err error) bool {
	reply, ok := errors.AsType[*textproto.Error](err)
	return ok && reply.Code >= 500 && strings.HasPrefix(err.Error(), "SMTP AUTH failed")
}

func (b mailbox) clientOptions(conn net.Conn, password string) []mail.Option {
	if b.server.Scheme == schemeTLS {
		conn = tls.Client(conn, &tls.Config{ServerName: b.server.Hostname()})
	}
	startTLS := mail.NoTLS
	if b.server.Scheme == schemeSTARTTLS {
		startTLS = mail.TLSMandatory
	}
	host, _ := os.Hostname() // heloName passes over an empty one
	options := []mail.Option{
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
		mail.WithHELO(b.heloName(host, conn.LocalAddr())),
		mail.WithTLSPolicy(startTLS),
		mail.WithTimeout(2 * maxTimeout), // The context ends first.
	}
	// A relay may bounce a mail that asks for SMTPUTF8, if the next server lacks it.
	needsUTF8 := strings.ContainsFunc(b.from.Address+b.to.Address, func(r rune) bool { return r > unicode.MaxASCII })
	if !needsUTF8 {
		options = append(options, mail.WithoutSMTPUTF8())
	}
	if b.login != nil {
		// Many servers offer further mechanisms that their accounts cannot use.
		preferred := mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin)
		options = append(options, preferred, mail.WithUsername(b.login.user), mail.WithPassword(password))
	}
	return options
}
