package sso

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/oauth2"
)

// DeviceLogin is a login that a person confirms on another machine.
type DeviceLogin struct {
	// URL is where the person goes, Code what they type there. FullURL holds
	// both, where the provider has one.
	URL, Code, FullURL string
	Expires            time.Time

	provider *Provider
	asked    *oauth2.DeviceAuthResponse
}

// ErrNoDevices is returned when the provider has no device flow.
var ErrNoDevices = errors.New("the identity provider does not support device codes: log in through the browser")

// BeginDevice asks the provider for a code.
func (p *Provider) BeginDevice(ctx context.Context) (*DeviceLogin, error) {
	known, err := p.discovered()
	if err != nil {
		return nil, err
	}
	if known.Endpoint().DeviceAuthURL == "" {
		return nil, ErrNoDevices
	}
	asked, err := p.config(known, "").DeviceAuth(p.context(ctx))
	if err != nil {
		if err = explain(err); !errors.Is(err, ErrUnavailable) {
			err = fmt.Errorf("%w once the client may use the device grant, or log in through the browser", err)
		}
		return nil, err
	}
	return &DeviceLogin{
		URL: asked.VerificationURI, Code: asked.UserCode, FullURL: asked.VerificationURIComplete, Expires: asked.Expiry,
		provider: p, asked: asked,
	}, nil
}

// Wait polls the provider until someone confirms the login or ctx ends, and returns
// that person.
func (d *DeviceLogin) Wait(ctx context.Context) (Person, error) {
	known, err := d.provider.discovered()
	if err != nil {
		return Person{}, err
	}
	ctx = d.provider.context(ctx)
	for { // DeviceAccessToken waits for the provider's interval before each request
		t, err := d.provider.config(known, "").DeviceAccessToken(ctx, d.asked)
		if err == nil {
			return d.provider.person(ctx, known, t, "", Person{})
		}
		expired := ctx.Err() != nil || !d.Expires.IsZero() && !time.Now().Before(d.Expires)
		if err = explain(err); expired || !errors.Is(err, ErrUnavailable) {
			return Person{}, err
		}
	}
}
