package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"golang.org/x/text/encoding/unicode"
)

func TestStandardInputIsDecodedAsAFileIs(t *testing.T) {
	const secret = "https://chat.example/hooks/größe"
	fromPowerShell, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(secret + "\r\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, input := range []string{secret, "\ufeff" + secret + "\r\n", fromPowerShell} {
		cmd := &cobra.Command{}
		cmd.Flags().String("url-file", "", "")
		if err := cmd.ParseFlags([]string{"--url-file", "-"}); err != nil {
			t.Fatal(err)
		}
		cmd.SetIn(strings.NewReader(input))
		var got string
		if err := readSecretFlag(cmd, "url-file", &got); err != nil || got != secret {
			t.Errorf("%q as a secret: got %q, %v; want %q", input, got, err, secret)
		}
		cmd.SetIn(strings.NewReader(input))
		if lines, err := readLines(cmd, "-"); err != nil || len(lines) != 1 || lines[0] != secret {
			t.Errorf("%q as a list: got %q, %v; want %q", input, lines, err, secret)
		}
	}
}
