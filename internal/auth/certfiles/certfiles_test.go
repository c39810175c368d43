package certfiles

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"io/fs"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// issue returns a certificate that is valid for a day from notBefore, and its key.
func issue(t testing.TB, serial int64, notBefore time.Time) (cert, key []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(serial), NotBefore: notBefore, NotAfter: notBefore.Add(24 * time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, _ := x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
}

// A lineCounter counts the lines of a log. It is safe for concurrent use.
type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

func TestWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var files sync.Map
		read := func(name string) ([]byte, error) {
			if data, _ := files.Load(name); data.([]byte) != nil {
				return data.([]byte), nil
			}
			return nil, fs.ErrNotExist
		}
		write := func(cert, key []byte) {
			files.Store("cert", cert)
			files.Store("key", key)
		}
		first, firstKey := issue(t, 1, time.Now())
		second, secondKey := issue(t, 2, time.Now())
		early, earlyKey := issue(t, 3, time.Now().Add(time.Hour))
		write(first, firstKey)
		var warnings lineCounter
		p, err := Load("cert", "key", read, slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
		if err != nil {
			t.Fatal(err)
		}
		go p.Watch(t.Context())
		wait := func(d time.Duration) {
			testkit.Step(d)
		}
		serial := func() int64 { return p.Certificate().Leaf.SerialNumber.Int64() }

		for _, step := range []struct {
			cert, key []byte
			serial    int64
			problem   string
		}{
			{second, firstKey, 1, "does not match"},
			{second[:100], secondKey, 1, "failed to find"},
			{second, nil, 1, "does not exist"},
			{slices.Concat(second, first[:100]), secondKey, 1, "incomplete"},
			{first, firstKey, 1, ""},
			{slices.Concat([]byte("\uFEFF"), second, first), []byte(strings.ReplaceAll(string(secondKey), "\n", "\r\n")), 2, ""},
			{early, earlyKey, 2, "valid only from"},
		} {
			warnings.Store(0)
			write(step.cert, step.key)
			wait(5 * WatchInterval)
			problem := p.Problem()
			if serial() != step.serial || (problem == nil) != (step.problem == "") || problem != nil && !strings.Contains(problem.Error(), step.problem) {
				t.Errorf("got certificate %d and %v; want %d and %q", serial(), problem, step.serial, step.problem)
			}
			if n := warnings.Load(); problem != nil && n != 1 {
				t.Errorf("%v was logged %d times", problem, n)
			}
		}
		wait(time.Hour)
		if serial() != 3 {
			t.Error("a certificate is not used once it has become valid")
		}

		write(second, secondKey) // a chain whose second part is still to come
		wait(WatchInterval)
		if serial() != 3 {
			t.Error("files were used at their first reading")
		}
	})
}

func FuzzReload(f *testing.F) {
	cert, key := issue(f, 1, time.Now())
	f.Add(cert, key)
	f.Add(slices.Concat(cert, cert[:50]), key)
	f.Fuzz(func(t *testing.T, newCert, newKey []byte) {
		files := map[string][]byte{"cert": cert, "key": key}
		p, err := Load("cert", "key", func(name string) ([]byte, error) { return files[name], nil }, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		before := p.Certificate()
		files["cert"], files["key"] = newCert, newKey
		p.Reload()
		if p.Certificate().Leaf == nil || p.Problem() != nil && p.Certificate() != before {
			t.Fatalf("bad files replaced the certificate: %v", p.Problem())
		}
	})
}
