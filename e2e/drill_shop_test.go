//go:build drill

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

const shopSecret = "the-key-of-the-shop-in-the-drill"

// A resource is one endpoint of the shop as it is meant to be.
type resource struct {
	n int
	// protected needs a token. allows uses allow in place of deny, and renames shows name as title.
	write, protected, allows, renames bool
}

func (r resource) method() string { return map[bool]string{false: "GET", true: "POST"}[r.write] }
func (r resource) title() string  { return map[bool]string{false: "name", true: "title"}[r.renames] }

// A shop has lively backends, and clients that know what they should get.
type shop struct {
	drillFleet
	resources                          []resource
	live, mirror, staging, dead, token string

	// broken is the resource that the running revision is known to fail, or -1.
	broken atomic.Int64
	// harmed counts wrong responses, and repeated the writes that arrived twice or from no client.
	sent, harmed, repeated atomic.Int64
	pending                sync.Map // the keys of writes that are under way
}

func newShop(t *testing.T, f drillFleet, random *mathrand.Rand) *shop {
	s := &shop{drillFleet: f, dead: "http://" + testkit.FreeAddr(t)}
	for n := range f.endpoints {
		s.resources = append(s.resources, drawResource(random, n))
	}
	serve := func(brand string) string {
		server := httptest.NewServer(s.backend(brand))
		t.Cleanup(server.Close)
		return server.URL
	}
	s.live, s.mirror, s.staging = serve("lamp"), serve("lamp"), serve("test")
	token := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"iss": "login", "aud": "shop", "roles": []string{"customer"}, "exp": time.Now().Add(2 * time.Hour).Unix()})
	token.Header["kid"] = "1"
	s.token = must(token.SignedString([]byte(shopSecret)))
	return s
}

// drawResource alternates reads and writes, because half of real changes are to writes.
func drawResource(random *mathrand.Rand, n int) resource {
	return resource{n, n%2 == 1, random.IntN(2) == 0, random.IntN(2) == 0, random.IntN(2) == 0}
}

// backend has random ids, an optional field and a list that runs empty. It refuses some requests
// by chance, with 409, except those for the item 1 that examples ask for.
func (s *shop) backend(brand string) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /keys", respondWith(`{"keys": [{"kty": "oct", "kid": "1", "alg": "HS256", "k": "`+base64.RawURLEncoding.EncodeToString([]byte(shopSecret))+`"}]}`))
	mux.HandleFunc("/v1/{resource}/{id}", func(w http.ResponseWriter, r *http.Request) {
		key, _ := io.ReadAll(r.Body)
		if r.Method != http.MethodGet {
			if _, ok := s.pending.LoadAndDelete(string(key)); !ok {
				s.repeated.Add(1)
			}
		}
		time.Sleep(15 * time.Millisecond) // the latency that a short timeout runs into
		item := shopItem(brand, r.PathValue("id"), r.URL.Query().Get("page"))
		item["ref"], item["at"], item["offers"] = rand.Text(), time.Now(), []object{{"sku": rand.Text()}, {"sku": rand.Text(), "sale": true}}[:mathrand.IntN(3)]
		if mathrand.IntN(2) == 0 {
			item["discount"] = 5
		}
		switch {
		case r.Header.Get("X-Tenant") == "":
			w.WriteHeader(http.StatusBadRequest)
		case r.PathValue("id") != "1" && mathrand.Float64() < s.refused:
			w.WriteHeader(http.StatusConflict)
		default:
			respondWith(string(must(json.Marshal(object{"data": item}))))(w, r)
		}
	})
	return mux
}

func shopItem(brand, id, page string) object {
	return object{"name": brand + " " + id, "price": 1990, "cost": 700, "page": page}
}

// endpoint returns the correct configuration of r.
func (s *shop) endpoint(r resource) object {
	backend := object{
		"host": []string{s.live}, "url_pattern": fmt.Sprintf("/v1/r%d/{id}", r.n), "target": "data", "deny": []string{"cost"},
		"extra_config": object{"backend/http": object{"return_error_code": true}},
	}
	if r.allows {
		delete(backend, "deny")
		backend["allow"] = []string{"name", "price", "page", "ref", "offers", "discount"}
	}
	if r.renames {
		backend["mapping"] = object{"name": "title"}
	}
	extra := object{}
	if r.protected {
		extra["auth/validator"] = object{
			"alg": "HS256", "jwk_url": s.live + "/keys", "disable_jwk_security": true, "cache": true,
			"issuer": "login", "audience": []string{"shop"}, "roles_key": "roles", "roles": []string{"customer"},
		}
	}
	return object{
		"endpoint": fmt.Sprintf("/r%d/{id}", r.n), "method": r.method(), "backend": []object{backend}, "extra_config": extra,
		"input_headers": []string{"X-Tenant", "Content-Type"}, "input_query_strings": []string{"page"},
	}
}

// example returns the example that the author of r would write. A write needs a given response.
func (s *shop) example(r resource) object {
	x := object{
		"request": object{"path": fmt.Sprintf("/r%d/1?page=2", r.n), "headers": object{"Authorization": "Bearer " + s.token, "X-Tenant": "a"}},
		"expect":  object{"status": 200, "fields": object{r.title(): "lamp 1", "price": 1990, "page": "2"}, "absent": []string{"cost"}},
	}
	if r.write {
		x["backend"] = []object{{
			"expect":   object{"path": fmt.Sprintf("/v1/r%d/1?page=2", r.n), "headers": object{"X-Tenant": "a"}},
			"response": object{"status": 200, "body": object{"data": shopItem("lamp", "1", "2")}},
		}}
	}
	return x
}

// popular draws a resource as clients do, by Zipf's law.
func (s *shop) popular(random *mathrand.Rand) resource {
	return s.resources[mathrand.NewZipf(random, 1.1, 8, uint64(len(s.resources)-1)).Uint64()]
}

// open sends requests to random nodes until the test ends. Nothing is retried.
func (s *shop) open(t *testing.T, nodes []*node) {
	ctx, cancel := context.WithCancel(context.Background())
	client := &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 16}}
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait(); client.CloseIdleConnections() })
	wg.Go(func() {
		random, tick := mathrand.New(mathrand.NewPCG(1, 2)), time.Tick(time.Second/time.Duration(s.rate))
		for ; ctx.Err() == nil; <-tick {
			addr, r, id := nodes[random.IntN(len(nodes))].addr, s.popular(random), 2+random.IntN(100)
			wg.Go(func() {
				excused := s.broken.Load() == int64(r.n)
				s.sent.Add(1)
				if !s.ask(ctx, client, addr, r, id) && !excused {
					s.harmed.Add(1)
				}
			})
		}
	})
}

// ask reports whether a request gets the right response.
func (s *shop) ask(ctx context.Context, client *http.Client, addr string, r resource, id int) bool {
	var body io.Reader
	if r.write {
		key := fmt.Sprintf(`{"key": %q}`, rand.Text())
		s.pending.Store(key, true)
		body = strings.NewReader(key)
	}
	req := must(http.NewRequestWithContext(ctx, r.method(), fmt.Sprintf("http://%s/r%d/%d?page=3", addr, r.n, id), body))
	req.Header = http.Header{"Authorization": {"Bearer " + s.token}, "X-Tenant": {"a"}, "X-Trace": {rand.Text()}, "Content-Type": {"application/json"}}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	var got object
	_ = json.NewDecoder(resp.Body).Decode(&got) // the fields are then missing
	return resp.StatusCode == http.StatusConflict || got[r.title()] == fmt.Sprint("lamp ", id) && got["price"] == 1990.0 && got["page"] == "3" && got["cost"] == nil
}
