package redact

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

const written = `{"endpoints": [
	{"endpoint": "/customers/{id}/prod", "backend": [{"host": ["http://127.0.0.1:81"], "url_pattern": "/v1/customers/{id}"}]},
	{"endpoint": "/hook/${env:PIN}", "backend": [{"host": ["${env:LOCAL}", "${env:URL}"], "url_pattern": "/bot${env:TOKEN}/send?c=${env:PIN}&id={id}"}]},
	{"endpoint": "${env:ROUTE}"}, {"endpoint": "${env:BASE}/items/{id}"},
	{"endpoint": "/${env:V}/users", "backend": [{"host": ["https://${env:TENANT}.shop.test", "${env:DB}:5432", "queue:${env:PORT}"], "url_pattern": "x${env:STAGE}/{id}"}]}
], "more": ["${env:TABLE}", "${env:ODD}", "${file:/keys/signing_key_of_2026_a}", "$${env:TEXT}", "error('no pre${env:STAGE} here')"]}`

var values = map[string]string{
	"${env:TOKEN}": "7301-plum-harbor", "${env:PIN}": "q7z", "${env:V}": "v1", "${env:STAGE}": "prod", "${env:TABLE}": "customers",
	"${env:LOCAL}": "http://127.0.0.1:82", "${env:URL}": "https://ann:p%2Fw0rd@vault.test/base/path", "${env:TENANT}": "eu", "${env:DB}": "db",
	"${env:PORT}": "5672", "${env:ODD}": `a "b" \ <é>+50%`, "${file:/keys/signing_key_of_2026_a}": "first line\nsecond line\n",
	"${env:ROUTE}": "/hooks-heron/{id}", "${env:BASE}": "/egret", "${env:HEADER}": "x-WREN",
	"${env:LOGIN}": "id:sesame@login.test:81/avocet/token?k=dunlin",
}

const (
	jwt    = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln-_x"
	issued = "bnk_abcdefghijklmnopqrstuvwxyz234567"
	same   = "the same"
)

func testMasker() Masker {
	return New(Secrets{
		References: Substitutions([]byte(written), values), Keys: []string{"plain/key=", "users"}, Params: []string{"who"},
		IsKey: func(word string) bool {
			return slices.Contains([]string{"hashed key", "lantern", "okapi+plus/slash==", "SG.first.second", "a1-b2-c3"}, word)
		},
	})
}

// TestMask is the table of all rules. A * in a result stands for REDACTED.
func TestMask(t *testing.T) {
	m := testMasker()
	f := func(mask func(string) string, text, want string) {
		t.Helper()
		if want = strings.ReplaceAll(want, "*", Redacted); want == same {
			want = text
		}
		if got := mask(text); got != want {
			t.Errorf("%q:\ngot  %q\nwant %q", text, got, want)
		}
	}
	line := func(text string) string { return m.Line(text, 512) }
	// Each kind of text masks what the kinds before it do.
	text := func(in, want string) { t.Helper(); f(m.Text, in, want); f(line, in, want) }
	path := func(in, want string) { t.Helper(); f(m.Path, in, want); f(m.Header, in, want); text(in, want) }
	name := func(in, want string) { t.Helper(); f(m.Name, in, want); f(m.Name, want, same); path(in, want) }

	// References, also escaped.
	name("/bot7301-plum-harbor/send", "/bot${env:TOKEN}/send")
	name("x7301-plum-harborx", "x${env:TOKEN}x")
	name("/a%2F7301%2dplum%252Dharbor%2Fb", "/a%2F${env:TOKEN}%2Fb")
	name(`got "a \"b\" \\ \u003c\u00e9\u003e+50%" here`, `got "${env:ODD}" here`)
	name("/a+%22b%22%20%5C%20%3C%C3%A9%3E%2B50%25/", "/${env:ODD}/")
	name(`read "first line\nsecond line\n"`, `read "${file:/keys/signing_key_of_2026_a}"`)
	name("at second line", "at ${file:/keys/signing_key_of_2026_a}")
	name("https://vault.test/x: lookup vault.test", "https://${env:URL}/x: lookup ${env:URL}")
	name("wrong: p/w0rd", "wrong: ${env:URL}")
	name("dial 127.0.0.1:82, then 127.0.0.1:81", "dial ${env:LOCAL}:82, then 127.0.0.1:81")
	name(`invalid value for "X-Wren" or x-wren`, `invalid value for "${env:HEADER}" or ${env:HEADER}`)
	name("http://login.test:81/avocet/token", "http://${env:LOGIN}")
	text(`Post "http://id:***@login.test:81/avocet/token?k=dunlin": EOF`, `Post "http://*@${env:LOGIN}": EOF`)
	// Short values.
	name("q7z", "${env:PIN}")
	name("http://b/hook/q7z", "http://b/hook/${env:PIN}")
	name("http://b/xprod/7", "http://b/x${env:STAGE}/7")
	name("no preprod there", "no pre${env:STAGE} there")
	name("in prod now", "in ${env:STAGE} now")
	name("the product v1 has q7z in a db", same)
	name("/hook/q7zz", same)
	// What the file spells out stays.
	name("/customers/{id}/prod", same)
	name("http://127.0.0.1:81/v1/customers/7", same)
	name("no table customers", "no table ${env:TABLE}")
	f(m.Name, "/v1/users", "/${env:V}/users")
	name("${env:TEXT}", same)
	f(m.Route, "/hooks-heron/{id}", "/${env:ROUTE}")
	f(m.Route, "/egret/items/{id}", "/${env:BASE}/items/{id}")
	f(m.Route, "/v1/users", "/${env:V}/users")
	f(m.Route, "", same)

	// Keys and tokens.
	path("/a/"+issued+"/b", "/a/bnk_*/b")
	path("/bot"+issued, "/botbnk_*")
	path("/a/"+jwt+"/b", "/a/*/b")
	path("/a/t"+jwt, "/a/t*")
	path("/botplain/key=/a", "/bot*/a")
	path("/plain%2Fkey%3D", "/*")
	path("/a/lantern/hashed%20key", "/a/*/*")
	path("/u/lantern.json", "/u/*.json")
	path("app/1 (lantern) [a1-b2-c3]", "app/1 (*) [*]")
	path("/u/bot-lantern/k=a1-b2-c3", "/u/bot-*/k=*")
	path("/u/SG.first.second/a", "/u/*/a")
	path("hashed key", "*")
	path("okapi+plus/slash==", "*")
	path("/u/okapi%2Bplus%2Fslash%3D%3D/a", "/u/*/a")
	path("/u/okapi+plus/slash==.json", "/u/*.json")
	path("app/1 (okapi+plus/slash==)", "app/1 (*)")
	path("/u/botlantern", same)
	f(m.Path, strings.Repeat("/lantern", 5000), strings.Repeat("/*", 1023)+"…")
	path("/surveyJavascriptPage.html", same)
	f(m.Path, "/orders/507f1f77bcf86cd799439011", same)

	f(m.Query, "page=2&q=red+shoes&flag&token=", same)
	f(m.Query, "day=2026-01-31&id=12345678&v=v2", same)
	f(m.Query, "API_Key=a&X-Amz-Signature=b&x=1&who=c", "API_Key=*&X-Amz-Signature=*&x=1&who=*")
	f(m.Query, "%74oken=a&b=%zz", "%74oken=*&b=*")
	f(m.Query, "t=0123456789abcdef01234567", "t=*")
	f(m.Query, "MDEyMzQ1Njc4OWFiY2RlZg==", "*")
	f(m.Query, "a=1;pw=2&next=%2F%3Fkey%3D1", "a=*&next=*")
	f(m.Query, "k=a81Bc93kLm0Pq7Zx&u=bob:hunter", "k=*&u=*")
	f(m.Query, "n=4111-1111-1111-1111&mfa=123456", "n=*&mfa=*")
	f(m.Query, "a=lantern&id=1&c=q7z&token=7301-plum-harbor", "a=*&id=1&c=${env:PIN}&token=${env:TOKEN}")
	f(m.Template, "/bot7301-plum-harbor/send?c=q7z&id={id}", "/bot${env:TOKEN}/send?c=${env:PIN}&id={id}")
	f(m.Template, "/a/{id}?key={key}&sig=abc&page=1", "/a/{id}?key={key}&sig=*&page=1")
	f(m.Header, "https://ann:pw@app/back?page=1&who=a#access_token=abc", "https://*@app/back?page=1&who=*#access_token=*")
	f(m.Header, "</a?sig=abc>; rel=next", "</a?sig=*>; rel=next")
	f(m.Header, "?1", same)

	text(`dial amqp://guest:s3@cret@broker:5673/ failed`, `dial amqp://*@broker:5673/ failed`)
	text(`parse "https://user:a/b@host/x": invalid port`, `parse "https://*@host/x": invalid port`)
	text(`Get "http://b/x?key=abc&page=2#access_token=z": EOF`, `Get "http://b/x?key=*&page=*#access_token=*": EOF`)
	text(`Get "http://b/x?c=q7z&token=7301-plum-harbor": EOF`, `Get "http://b/x?c=${env:PIN}&token=${env:TOKEN}": EOF`)
	text(`Get "http://b/x?MDEyMzQ1Ng==": EOF`, `Get "http://b/x?*": EOF`)
	text(`map[Authorization:[Digest user=a] Accept:[a/b]]`, `map[Authorization:[*] Accept:[a/b]]`)
	text(`{"X-Api-Key":"k1","Cookie": "a=1; b=2"}`, `{"X-Api-Key":"*","Cookie": "*"}`)
	text(`Cookie: sid=marmalade`, `Cookie: *`)
	text(`bad header: Bearer abc.def, try again`, `bad header: Bearer *, try again`)
	text(`body {"client_secret": "a \"b\" c", "user": "ann"}`, `body {"client_secret": "*", "user": "ann"}`)
	text(`body "{\"refresh_token\": \"abc\"}"`, `body "{\"refresh_token\": \"*\"}"`)
	text(`host=a password=hunter2 api_key="a b" pwd=hunterTwo key=k`, `host=a password=* api_key="*" pwd=* key=*`)
	text(`login with Password='hunter2' failed`, `login with Password=* failed`)
	text(`secret: tangerine`, `secret: *`)
	text(`t-abcd2345.abcdefghijklmnopqrstuvwxyz234567 expired`, `t-abcd2345.* expired`)
	text(`GET /hooks/T0a1B2c3-D4e5F6g7-H8i9J0k1 failed`, `GET /hooks/* failed`)
	text(`no account for sk_live_4eC39HqLyjWDarjtT1 or 4bf92f3577b34da6a3ce929d0e0e4736`, `no account for * or *`)
	text("-----BEGIN EC PRIVATE KEY-----\nabc\n-----END", "-----BEGIN EC PRIVATE KEY-----*-----END")
	text(`[ENDPOINT: /a][JWTValidator] The token is refused: token is expired (exp)`, same)
	text(`read the join token: open /etc/join.token: no such file`, same)
	text(`Get "http://orders-api-7d9f8b6c5d-abcde.shop:8080/u/ann@example.com": dial tcp 10.0.0.1:8080: connection refused`, same)
	text(`attempt to index a non-table object(nil) with key 'net' (post-script:L1)`, same)
	text(`trace_id=4bf92f3577b34da6a3ce929d0e0e4736 keys=3`, same)
	f(func(s string) string { return m.Member("sha256", s) }, "4bf92f3577b34da6a3ce929d0e0e4736", same)
	f(func(s string) string { return m.Member("message", s) }, "4bf92f3577b34da6a3ce929d0e0e4736", "*")
	f(line, "two\nlines\x1b[0m", "two lines [0m")
	f(line, strings.Repeat("a ", 250)+"http://ada:hunter2@orders", strings.Repeat("a ", 249)+"a…")
	f(line, strings.Repeat("a ", 252)+"first line", strings.Repeat("a ", 251)+"a…")

	for address, want := range map[string]string{
		"127.0.0.1 81": "127.0.0.1", "127.0.0.1 82": "${env:LOCAL}", "127.0.0.1 83": "127.0.0.1", "vault.test 443": "${env:URL}", "vault.test 0": "${env:URL}",
		"eu.shop.test 443": "${env:TENANT}.shop.test", "db 5432": "${env:DB}", "queue 5672": "queue", "other 80": "other",
	} {
		host, digits, _ := strings.Cut(address, " ")
		port, _ := strconv.Atoi(digits)
		f(func(host string) string { return m.Address(host, port) }, host, want)
	}
}

// TestEscapedValues hides random values under up to two layers of escapes.
func TestEscapedValues(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	escapes := []func(string) string{
		func(s string) string { return s }, url.QueryEscape, url.PathEscape, strconv.Quote, strconv.QuoteToASCII,
		func(s string) string { return (&url.URL{Path: s}).EscapedPath() },
		func(s string) string { b, _ := json.Marshal(s); return string(b) },
	}
	alphabet := []rune(`an0u25 +%/\"<&é` + "\n")
	for range 5000 {
		value := "plum"
		for range 4 + r.IntN(8) {
			value += string(alphabet[r.IntN(len(alphabet))])
		}
		value += "pear"
		m := New(Secrets{References: Substitutions(nil, map[string]string{"${env:A}": value})})
		text := escapes[r.IntN(len(escapes))](escapes[r.IntN(len(escapes))]("a: " + value + ": b"))
		if got := m.Name(text); strings.Contains(got, "plum") || strings.Contains(got, "pear") {
			t.Fatalf("the value %q in %q: got %q", value, text, got)
		}
	}
}

func TestCleanPathsCostNothing(t *testing.T) {
	many := map[string]string{}
	for i := range 1000 {
		many[fmt.Sprintf("${env:K%d}", i)] = fmt.Sprint("secret-", i)
	}
	m := New(Secrets{References: Substitutions(nil, many), Keys: []string{"some-key"}})
	if n := testing.AllocsPerRun(100, func() { m.Path("http://orders:8080/shops/7/secrets") }); n > 0 {
		t.Errorf("got %v allocations; want none", n)
	}
}

func FuzzMask(f *testing.F) {
	f.Add("Get \"http://a:b@c/?token=d\": \xff\n", `%5C\ud83d\ude00`)
	f.Add(strings.Repeat("key=é&", 400), "%")
	m := testMasker()
	f.Fuzz(func(t *testing.T, before, after string) {
		if got := m.Line(before, 512); len(got) > 512+len("…") || !utf8.ValidString(got) || strings.ContainsFunc(got, unicode.IsControl) {
			t.Errorf("Line(%q): got %q; want a short line of valid text", before, got)
		}
		const secret = "hunter2"
		got := m.Query(before + "&password=" + secret + after)
		if len(got) > 2*maxQuery+100 || strings.Contains(got, secret) && !strings.Contains(before+after, secret) {
			t.Errorf("Query: got %d bytes: %q", len(got), got)
		}
		doc, _ := json.Marshal(map[string]string{"host": before + "${env:A}", "endpoint": "${env:A}" + before})
		New(Secrets{References: Substitutions(doc, map[string]string{"${env:A}": after})}).Text(before + after)
	})
}

func TestMapsOfOtherLanguages(t *testing.T) {
	for _, text := range []string{
		`{'api_key': b'open sesame', 'user': 'kept'}`,
		`{'token': 'open sesame', 'user': 'kept'}`,
		`{'secret': b"open's sesame", 'user': 'kept'}`,
		`{"password"=>"open sesame", "user"=>"kept"}`,
		`['password' => 'open sesame', 'user' => 'kept']`,
		`{ password: 'open sesame', user: 'kept' }`,
	} {
		if got := (Masker{}).Text(text); strings.Contains(got, "open") || strings.Contains(got, "sesame") || !strings.Contains(got, "kept") {
			t.Errorf("got %s; want %s without its secret", got, text)
		}
	}
}
