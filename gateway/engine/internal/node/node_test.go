package node

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	if err := errors.Join(os.Mkdir("in", 0o700), os.MkdirAll("out/sub", 0o700),
		os.WriteFile("in/a", nil, 0o600), os.WriteFile("out/a", nil, 0o600), os.WriteFile("out/named", nil, 0o600),
		os.Symlink(dir+"/in/a", "in/absolute"), os.Symlink("../out/a", "in/leaves"), os.Symlink("../out/sub", "in/folder"),
	); err != nil {
		t.Fatal(err)
	}
	a := &Access{Allow: krakendfile.AllowList{Files: []string{dir + "/in/", dir + "/out/named"}}}
	for name, allowed := range map[string]bool{
		"in/a": true, dir + "/in/a": true, "in/absolute": true, "out/named": true,
		"out/a": false, "in/../out/a": false, "in/leaves": false, "in/folder/../a": false, "out/named/../a": false,
	} {
		_, readErr := a.ReadFile(name)
		for _, err := range []error{readErr, a.Check(name)} {
			if allowed && err != nil || !allowed && !errors.Is(err, krakendfile.ErrNotAllowed) {
				t.Errorf("%s: got %v; want allowed = %t", name, err, allowed)
			}
		}
	}
}

func TestIsQuery(t *testing.T) {
	for text, want := range map[string]bool{
		`{ ships }`: true,
		`{ big: ships(name: "a) #\"", in: {x: [1.5]}) { n: name, ... on Tug @skip(if: $a) { id } } } # end`: true,
		`query Q($n: Int = 1, $s: [ID!]! @tag(a: 1)) { n: count }`:                                          true,
		`{db: {password: hunter2}}`:       false,
		`{password: hunter2}`:             false,
		`{user: shop, password: hunter2}`: false,
		`{password: "hunter2"}`:           false,
		`{ password = hunter2; }`:         false,
		"{ a }\npassword: hunter2":        false,
	} {
		if got := isQuery("file", []byte(text)); got != want {
			t.Errorf("isQuery(%s) = %t; want %t", text, got, want)
		}
	}
	if !isQuery("a.graphql", []byte(`{ n: count }`)) {
		t.Error("an alias at the start of a .graphql file is refused")
	}
}

// TestDestinations only classifies addresses, and connects to none.
func TestDestinations(t *testing.T) {
	const aws, otlp = "AWS_ACCESS_KEY_ID", "OTEL_EXPORTER_OTLP_TRACES_HEADERS"
	t.Setenv("AWS_ENDPOINT_URL", "http://owner.test:4566/")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", "https://owner.test")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "")
	t.Setenv("OTEL_EXPORTER_OTLP_METRICS_HEADERS", "")
	t.Setenv(otlp, "a=b")
	f := func(d Destination, want string) {
		t.Helper()
		if got := strings.Join(new(Access).Missing(d), " "); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
		for _, a := range []*Access{nil, {Destinations: []string{d.String()}}, {Allow: krakendfile.AllowList{Env: []string{want}}}} {
			if got := a.Missing(d); len(got) > 0 {
				t.Errorf("%+v still lacks %q", a, got)
			}
		}
	}
	f(AWS("", "eu-west-1"), "")
	f(AWS("https://vpce-1-a.lambda.eu-west-1.vpce.amazonaws.com", ""), "")
	f(AWS("http://owner.test:4566", ""), "")
	f(AWS("http://owner.test:4567", ""), aws)
	f(AWS("https://lambda.eu-west-1.amazonaws.com.other.test", ""), aws)
	f(AWS("https://lambda.s3-eu-west-1.amazonaws.com", ""), aws)
	f(AWS("", "other.test/"), aws)
	f(Driver("nats://orders"), "")
	f(Driver("awssns:///arn?region=us-east-2"), "")
	f(Driver("pubsub+AWSSNS:///arn?endpoint=other.test"), aws)
	f(Driver("azurekeyvault://shop.vault.azure.net/keys/a"), "")
	f(Driver("azurekeyvault://other.test/keys/a"), "AZURE_CLIENT_ID")
	f(OTLP("https://owner.test:443"), "")
	f(OTLP("https://other.test:443"), otlp)
	t.Setenv(otlp, "")
	f(OTLP("https://other.test:443"), "")
}
