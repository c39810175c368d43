package main

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/binnacle-project/binnacle/internal/healthfile"
	"github.com/binnacle-project/binnacle/manager"
)

// publishHealth tells the health check of a container where the manager listens.
func publishHealth(m *manager.Manager, log *slog.Logger) {
	page, _, _ := m.PageURL()
	healthfile.Publish(healthfile.Endpoint{Addr: m.HTTPAddr(), TLS: strings.HasPrefix(page, "https:"), Path: "/readyz"}, log)
}

// announce tells a person where things are.
func announce(w io.Writer, o manager.Options, m *manager.Manager) {
	dir := o.TokensDir
	if dir == "" {
		dir = filepath.Join(o.DataDir, "tokens")
	}
	base, ca, sum := m.PageURL()
	present := tokensIn(dir)
	tokens := fmt.Sprintf("%s (%s)", dir, cmp.Or(strings.Join(present, ", "), "none"))
	admin := filepath.Join(dir, "admin.token")
	if len(o.CredentialsDirs) > 0 {
		tokens, admin = "declared in "+strings.Join(o.CredentialsDirs, ", "), "FILE"
	} else if m.Joined() {
		tokens, admin = "use the tokens of the other managers", "admin.token"
	} else if !slices.Contains(present, "admin") {
		admin = "FILE"
	}
	fmt.Fprintf(w, "page and API   %s\nnodes          https://%s\n", base, m.NodeAddr())
	fmt.Fprintf(w, "OTLP           %s (HTTP), %s (gRPC)\ntokens         %s\n", cmp.Or(m.OTLPHTTPAddr(), "off"), cmp.Or(m.OTLPGRPCAddr(), "off"), tokens)
	if ca != "" {
		fmt.Fprintf(w, "authority      %s (SHA-256 %s): add it to the trusted CAs of browsers and clients\n", ca, sum)
	}
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintf(w, "one-time login %s/login?code=%s\n", base, m.LoginCode())
		return
	}
	// Logs are read by more people than may be admin.
	fmt.Fprintf(w, "login          binnacle login --manager %s --token-file %s prints a link\n", base, admin)
	if admin == "FILE" {
		fmt.Fprintln(w, "               without an admin's token, start the manager in a terminal, where it prints the link")
	}
}

// tokensIn returns the names of the first tokens whose files exist. No backup has these files.
func tokensIn(dir string) []string {
	return slices.DeleteFunc([]string{"join", "admin", "reader", "otlp"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name+".token"))
		return err != nil
	})
}
