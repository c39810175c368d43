package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
)

// loginTime is how long a person may take to log in.
const loginTime = 10 * time.Minute

func newLoginSSO(conn *connection) *cobra.Command {
	var device bool
	cmd := &cobra.Command{
		Use: "sso", Short: "Log in with single sign-on", Args: noArgs,
		Long: `Sso opens the page of your identity provider in a browser, and saves the token for the current context,
or for a new one. The token expires with your session at the provider. With --device you confirm on any
other machine or phone. The manager must have --oidc-issuer.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), loginTime)
			defer cancel()
			t, err := conn.target()
			if err != nil {
				return err
			}
			client, err := conn.connect(t, "") // the old token may have ended
			if err != nil {
				return err
			}
			base, err := conn.managers.choose(ctx, conn.managers.managers)
			if err != nil {
				return err
			}
			login := loginByBrowser
			if device {
				login = loginByDevice
			}
			token, err := login(ctx, client, base.String(), cmd.ErrOrStderr())
			if err != nil {
				return err
			}
			file, err := conn.keepToken(t, token.Secret)
			if err != nil {
				return err
			}
			return conn.done(cmd, result{"name": token.Name, "role": token.Role, "rights": token.Rights, "token_file": file}, "logged in as %s, with the role %s; the token is in %s\n", token.Name, may(token.Role, token.Rights), file)
		},
	}
	cmd.Flags().BoolVar(&device, "device", false, "show a code to type on another device, for machines without a browser")
	return cmd
}

// newVerifier returns a secret and the challenge that stands for it.
func newVerifier() (verifier, challenge string) {
	verifier = rand.Text() + rand.Text()
	sum := sha256.Sum256([]byte(verifier))
	return verifier, base64.RawURLEncoding.EncodeToString(sum[:])
}

// loginByBrowser opens the manager's login in a browser of this machine, which
// comes back to a port of ours with the code that collects the token.
func loginByBrowser(ctx context.Context, c *api.Client, manager string, prompts io.Writer) (api.CreatedToken, error) {
	ln, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return api.CreatedToken{}, fmt.Errorf("wait for the browser: %w", err)
	}
	verifier, challenge := newVerifier()
	codes := make(chan string, 1)
	s := &http.Server{ReadHeaderTimeout: 5 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		code := r.URL.Query().Get("code")
		if code == "" {
			http.NotFound(w, r)
			return
		}
		fmt.Fprintln(w, "You are logged in. Go back to the terminal; this tab can be closed.")
		select {
		case codes <- code:
		default:
		}
	})}
	go func() { _ = s.Serve(ln) }()
	defer func() {
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = s.Shutdown(stop) // the answer to the browser goes out first
	}()
	page := fmt.Sprintf("%s/login/sso?port=%d&challenge=%s", strings.TrimSuffix(manager, "/"), ln.Addr().(*net.TCPAddr).Port, url.QueryEscape(challenge))
	printf(prompts, "Log in with your browser: %s\n", page)
	openBrowser(page)
	select {
	case <-ctx.Done():
		return api.CreatedToken{}, errors.New("the login timed out after ten minutes: try again, or use --device")
	case code := <-codes:
		return collect(ctx, c, code, verifier)
	}
}

// openBrowser tries to open the desktop's default browser. Where there is none, people
// open the address that was printed.
func openBrowser(page string) {
	name, args := "xdg-open", []string{page}
	switch runtime.GOOS {
	case "darwin":
		name = "open"
	case "windows":
		name, args = "rundll32", []string{"url.dll,FileProtocolHandler", page}
	}
	if cmd := exec.Command(name, args...); cmd.Start() == nil {
		go func() { _ = cmd.Wait() }()
	}
}

// loginByDevice runs the device flow, in which the user confirms the login on any
// device.
func loginByDevice(ctx context.Context, c *api.Client, _ string, prompts io.Writer) (api.CreatedToken, error) {
	verifier, challenge := newVerifier()
	d, err := c.BeginDeviceLogin(ctx, api.BeginLogin{Challenge: challenge})
	if err != nil {
		return api.CreatedToken{}, err
	}
	printf(prompts, "Open %s on any device and type %s\n", d.URL, d.UserCode)
	return collect(ctx, c, d.Code, verifier)
}

// collect asks for the token until the person has confirmed.
func collect(ctx context.Context, c *api.Client, code, verifier string) (api.CreatedToken, error) {
	for {
		t, err := c.CollectLogin(ctx, api.CollectLogin{Code: code, Verifier: verifier})
		if err != nil || t.Secret != "" {
			return t, err
		}
	}
}

// keepToken writes the token into the context's token file. A login without a
// context makes one by the manager's name.
func (c *connection) keepToken(t target, secret string) (string, error) {
	all, err := readContexts()
	if err != nil {
		return "", err
	}
	name := cmp.Or(c.context, os.Getenv("BINNACLE_CONTEXT"), all.Current)
	if all.Contexts[name].Manager != t.Manager {
		u, err := url.Parse(splitManagers(t.Manager)[0])
		if err != nil {
			return "", usageError{fmt.Errorf("--manager: %w", err)}
		}
		name = strings.ReplaceAll(u.Hostname(), ":", "-")
	}
	at, err := contextsFile()
	if err != nil {
		return "", err
	}
	file := filepath.Join(filepath.Dir(at), name+".sso.token")
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return "", fmt.Errorf("save the token: %w", err)
	}
	if err := atomicfile.Write(file, []byte(secret+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("save the token: %w", err)
	}
	t.TokenFile = file
	all.Contexts[name], all.Current = t, name
	return file, all.write()
}
