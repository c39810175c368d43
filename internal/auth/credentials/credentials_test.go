package credentials

import (
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func token(claim, value string, expires time.Time) api.Credential {
	return api.Credential{Kind: api.CredentialToken, Field: claim, Value: value, Revoked: true, Changed: 10, Expires: expires.Unix()}
}

func issued(secret string) api.Credential {
	return api.Credential{Kind: api.CredentialKey, Value: Digest(secret), Changed: 10, Key: &api.KeyDetails{Name: secret}}
}

func revokedClaim(t *testing.T, l *List, payload string) string {
	t.Helper()
	var claims map[string]any
	if err := json.Unmarshal([]byte(payload), &claims); err != nil {
		t.Fatal(err)
	}
	return l.RevokedClaim(claims, func() []byte { return []byte(payload) }, time.Now())
}

func TestRevokedClaim(t *testing.T) {
	var l List
	end := time.Now().Add(time.Hour)
	l.Update([]api.Credential{
		token("jti", "a", end), token("aud", "shop", end), token("uid", "42", end), token("uid", "9007199254740993", end),
		token("org.id", "o1", end), token("https://example.org/id", "u", end),
	})
	for payload, want := range map[string]string{
		`{"jti": "a"}`: "jti", `{"jti": "A"}`: "", `{"sub": "a"}`: "", `{"jti": null}`: "",
		`{"aud": ["bank", "shop"]}`: "aud", `{"uid": 42}`: "uid", `{"uid": "42"}`: "uid",
		`{"uid": 9007199254740993}`: "uid", `{"uid": 9007199254740992}`: "",
		`{"org": {"id": "o1"}}`: "org.id", `{"https://example.org/id": "u"}`: "https://example.org/id",
	} {
		if got := revokedClaim(t, &l, payload); got != want {
			t.Errorf("RevokedClaim(%s): got %q; want %q", payload, got, want)
		}
	}
}

func TestEntriesExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l List
		end := time.Now().Add(time.Hour)
		key := issued("k")
		key.Expires = end.Unix()
		l.Update([]api.Credential{token("sub", "a", end), key, Local([]byte("jti-x"), time.Now(), time.Hour)})
		testkit.Step(time.Hour)
		if revokedClaim(t, &l, fmt.Sprintf(`{"sub": "a", "exp": %d}`, end.Unix())) == "" {
			t.Error("a revoked token can pass within the leeway after its exp")
		}
		if revokedClaim(t, &l, fmt.Sprintf(`{"sub": "a", "exp": %d}`, end.Unix()+1)) != "" {
			t.Error("a later token is refused after the revocation has expired")
		}
		if details, _, _ := l.FindKey("k", time.Now()); details != nil || l.RevokedLocally([]byte("jti-x"), time.Now()) {
			t.Error("a key or a local revocation outlives its expiry")
		}
		testkit.Step(Retention)
		l.Update(nil)
		if l.Len() != 0 {
			t.Errorf("%d entries are left after their retention", l.Len())
		}
	})
}

func TestLaterChangeWins(t *testing.T) {
	revoked := issued("k")
	revoked.Revoked, revoked.Changed = true, 11
	for _, order := range [][]api.Credential{{issued("k"), revoked}, {revoked, issued("k")}} {
		var l List
		l.Update(order)
		if _, _, got := l.FindKey("k", time.Now()); !got {
			t.Errorf("after %v the key is not revoked", order)
		}
	}
}

func TestLocalEntriesAreBounded(t *testing.T) {
	var l List
	entries := make([]api.Credential, Limit+1)
	for i := range entries {
		entries[i] = api.Credential{Kind: api.CredentialLocal, Value: fmt.Sprint(i), Revoked: true}
	}
	if taken := l.Update(entries); len(taken) != Limit || len(l.Update(entries[:1])) != 1 {
		t.Errorf("took %d of %d entries, or refused to renew one", len(taken), len(entries))
	}
}

func TestRestoredListAdmitsNoMore(t *testing.T) {
	end := time.Now().Add(time.Hour)
	lifted, fromPeer := token("jti", "lifted", end), token("jti", "peer", end)
	lifted.Revoked, lifted.Changed, fromPeer.Changed = false, 11, 0
	var l List
	l.Update([]api.Credential{issued("old"), issued("lost"), token("jti", "lost", end), lifted, fromPeer})
	restored := []api.Credential{issued("old"), token("jti", "lifted", end)}
	l.Update(append(restored, l.Corrections(restored)...))
	for jti, want := range map[string]string{"lost": "jti", "lifted": "jti", "peer": ""} {
		if got := revokedClaim(t, &l, `{"jti": "`+jti+`"}`); got != want {
			t.Errorf("token %s: got %q; want %q", jti, got, want)
		}
	}
	for secret, want := range map[string]bool{"old": true, "lost": false} {
		if details, _, _ := l.FindKey(secret, time.Now()); (details != nil) != want {
			t.Errorf("key %s: got %v; want valid = %t", secret, details, want)
		}
	}
}

func TestPeerCannotAddKeys(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	good, promoted, foreign := issued("good"), issued("promoted"), issued("foreign")
	good.Key.Signature, promoted.Key.Signature, foreign.Key.Signature = Sign(private, "edge", good), Sign(private, "edge", promoted), Sign(private, "other", foreign)
	promoted.Key.Roles = []string{"admin"}
	revocation := token("jti", "a", time.Now())
	got := FromPeer([]api.Credential{good, promoted, foreign, issued("unsigned"), {Kind: api.CredentialKey}, revocation, Local(nil, time.Now(), time.Hour)}, public, "edge")
	good.Changed, revocation.Changed = 0, 0
	if want := []api.Credential{good, revocation}; !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func readJournal(path string) (*List, api.CredentialPosition, error) {
	l := new(List)
	at, err := (&Journal{Path: path}).Read(func(entries []api.Credential) { l.Update(entries) })
	return l, at, err
}

func TestJournalNeverClaimsWhatItLost(t *testing.T) {
	j := Journal{Path: filepath.Join(t.TempDir(), "list")}
	var l List
	sizes := map[uint64]int{}
	for serial, n := range []int{1, PageSize + 1, 1} {
		var change []api.Credential
		for range n {
			change = append(change, token("jti", fmt.Sprint(serial, len(change)), time.Now()))
		}
		l.Update(change)
		sizes[uint64(serial+1)] = l.Len()
		if err := j.Save(change, api.CredentialPosition{List: "l", Serial: uint64(serial + 1)}, l.Len(), l.Entries); err != nil {
			t.Fatal(err)
		}
	}
	if got, at, err := readJournal(j.Path); err != nil || got.Len() != l.Len() || at.Serial != 3 {
		t.Fatalf("read %d of %d entries up to %v: %v", got.Len(), l.Len(), at, err)
	}
	whole, _ := os.ReadFile(j.Path)
	end := 0
	for line := range strings.Lines(string(whole)) {
		end += len(line)
		flipped := slices.Clone(whole)
		flipped[end-20] ^= 1
		for _, damaged := range [][]byte{whole[:end], whole[:end-5], flipped} {
			if err := os.WriteFile(j.Path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if got, at, _ := readJournal(j.Path); got.Len() < sizes[at.Serial] {
				t.Errorf("damaged near byte %d: serial %d with %d entries; want %d", end, at.Serial, got.Len(), sizes[at.Serial])
			}
		}
	}
}

func TestJournalIsRewritten(t *testing.T) {
	j := Journal{Path: filepath.Join(t.TempDir(), "list")}
	one := []api.Credential{issued("k")}
	for range 10 {
		if err := j.Save(slices.Repeat(one, PageSize/2), api.CredentialPosition{}, 1, func() []api.Credential { return one }); err != nil {
			t.Fatal(err)
		}
	}
	if text, _ := os.ReadFile(j.Path); strings.Count(string(text), "kind") > PageSize+2 {
		t.Errorf("a list of one entry has %d on disk", strings.Count(string(text), "kind"))
	}
}

func FuzzJournal(f *testing.F) {
	f.Add([]byte(`{"position":{"list":"l","serial":1},"items":[{"kind":"key","value":"v"}]}` + "\n"))
	path := filepath.Join(f.TempDir(), "list")
	f.Fuzz(func(t *testing.T, body []byte) {
		if err := os.WriteFile(path, append([]byte(checksum(body)+" "), body...), 0o600); err != nil {
			t.Fatal(err)
		}
		l, at, err := readJournal(path)
		if err != nil && at.Serial != 0 {
			t.Errorf("serial %d after the error %v", at.Serial, err)
		}
		l.FindKey("v", time.Now())
	})
}

func readKeys(block string) (FileKeys, []Fault) {
	var object map[string]any
	_ = json.Unmarshal([]byte(block), &object)
	return ReadKeys(object, func(key string) bool { return strings.HasPrefix(key, "$") })
}

func TestReadKeys(t *testing.T) {
	// The hashes are those of "abc" in the algorithms' specifications.
	for hash, digest := range map[string]string{
		"sha256": "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
		"sha1":   "A9993E364706816ABA3E25717850C26C9CD0D89D",
		"fnv128": "a68bb2a4348b5822836dbc78c6aee73b",
		"plain":  "bc",
	} {
		keys, faults := readKeys(fmt.Sprintf(`{"hash": %q, "salt": "a", "keys": [{"key": %q, "@description": "Acme"}, {"key": "$1"}, {"key": "$1"}]}`, hash, digest))
		if key := keys.ByDigest[keys.Scheme.Digest("bc")]; key == nil || key.Name != "Acme" || len(faults) > 0 || len(keys.Unresolved) != 2 {
			t.Errorf("%s: got %v with faults %v", hash, keys, faults)
		}
	}
	for block, path := range map[string]string{
		`{"hash": "md5"}`: "/hash", `{"keys": "s3cret"}`: "/keys", `{"keys": ["s3cret"]}`: "/keys/0", `{"keys": [{"key": ""}]}`: "/keys/0",
		`{"keys": [{"key": "s3cret", "roles": "a"}]}`: "/keys/0/roles", `{"hash": "sha1", "keys": [{"key": "s3cret"}]}`: "/keys/0/key",
		`{"keys": [{"key": "s3cret"}, {"key": "s3cret"}]}`: "/keys/1/key",
	} {
		if _, faults := readKeys(block); len(faults) != 1 || faults[0].Path != path || strings.Contains(faults[0].Text, "s3cret") {
			t.Errorf("%s: got %v; want one fault at %s", block, faults, path)
		}
	}
	if keys, _ := readKeys(`{"keys": [{"key": "s3cret", "@name": "was s3cret"}]}`); keys.ByDigest[Digest("s3cret")].Name != DefaultName(Digest("s3cret")) {
		t.Error("a name that holds the key is used")
	}
}

func TestMaskSecrets(t *testing.T) {
	for _, text := range []string{
		`{"auth/client-credentials": {"client_id": "shown", "client_secret": "s3cret"}}`,
		`{"redis": {"connection_pools": [{"name": "shown", "password": "s3cret"}]}}`,
		`{"auth/validator": {"alg": "shown", "cypher_key": "s3cret"}}`,
		`{"auth/basic": {"htpasswd_path": "shown", "users": {"a": "s3cret"}}}`,
		`{"_auth/api-keys": {"keys": [{"@name": "shown", "key": "s3cret"}]}}`,
		`{"host": ["amqp://guest:s3cret@shown"], "value": "Bearer s3cret-of-martian"}`,
		`{"$2b$04$s3cret` + strings.Repeat("x", 47) + `": "amqp://guest:${env:shown}@host"}`,
	} {
		if got := MaskSecrets(text); strings.Contains(got, "s3cret") || !strings.Contains(got, "shown") {
			t.Errorf("got %s", got)
		}
	}
}

func FuzzMaskSecrets(f *testing.F) {
	f.Add("plain", "a")
	f.Add(`"]} \`, "key")
	f.Fuzz(func(t *testing.T, key, role string) {
		type object = map[string]any
		text, _ := json.MarshalIndent(object{
			Namespace: object{"keys": []object{{"@name": role, "key": "s3cret" + key, "roles": []string{role}}}},
			"limit":   object{"a": object{"b": object{"key": "X-Client"}}},
		}, "", " ")
		masked := MaskSecrets(string(text))
		if strings.Contains(masked, `"key": "s3cret`) || !strings.Contains(masked, "X-Client") || !json.Valid([]byte(masked)) {
			t.Errorf("got %s", masked)
		}
	})
}

// BenchmarkRevokedClaim is what a full list adds to a request with a valid token.
func BenchmarkRevokedClaim(b *testing.B) {
	var l List
	for i := range Limit {
		l.Update([]api.Credential{token("jti", fmt.Sprintf("%036d", i), time.Now().Add(time.Hour))})
	}
	claims := map[string]any{"jti": strings.Repeat("x", 36)}
	b.ReportAllocs()
	for b.Loop() {
		l.RevokedClaim(claims, nil, time.Now())
	}
}
