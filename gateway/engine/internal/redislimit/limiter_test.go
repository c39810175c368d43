package redislimit

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

func daily(n uint64) Bucket { return Bucket{Rate: float64(n) / 86400, Capacity: n} }

// serverAt has a timeout that a busy machine does not reach.
func serverAt(addresses ...string) Server {
	return Server{Addresses: addresses, Settings: Settings{Timeout: Duration(testkit.Timeout)}}
}

func open(t *testing.T, s Server) *Conn {
	c := Open(s, nil, testkit.Log(t))
	t.Cleanup(c.Close)
	return c
}

func clientOf(c *Conn) redis.UniversalClient { return c.client.(redis.UniversalClient) }

func expect(t *testing.T, l *Limiter, namespace, client string, want ...Verdict) {
	t.Helper()
	for i, w := range want {
		if got, err := l.Take(namespace, client); err != nil || got != w {
			t.Fatalf("request %d of %s to %s in %s: got %v, %v; want %v", i+1, client, l.name, namespace, got, err, w)
		}
	}
}

func TestNodesTakeExactlyTheLimit(t *testing.T) {
	t.Parallel()
	server := serverAt(testkit.StartRedis(t).Addr)
	var allowed atomic.Int64
	var wg sync.WaitGroup
	for range 3 {
		l := open(t, server).Limiter("GET /a", daily(100), Bucket{})
		for range 10 {
			wg.Go(func() {
				for range 10 {
					if v, err := l.Take("shop", ""); err != nil {
						t.Error(err)
					} else if v == Allowed {
						allowed.Add(1)
					}
				}
			})
		}
	}
	wg.Wait()
	if allowed.Load() != 100 {
		t.Errorf("%d of 300 requests were allowed; want 100", allowed.Load())
	}
}

func TestBuckets(t *testing.T) {
	t.Parallel()
	c := open(t, serverAt(testkit.StartRedis(t).Addr))
	l := c.Limiter("GET /a", daily(3), daily(2))
	expect(t, l, "shop", "secret-1", Allowed, Allowed, OverClientRate, OverClientRate)
	expect(t, l, "shop", "secret-2", Allowed, OverTotalRate, OverTotalRate)
	expect(t, c.Limiter("GET /a", Bucket{}, daily(2)), "shop", "secret-2", Allowed, OverClientRate) // refusals took no token
	expect(t, l, "other", "secret-1", Allowed, Allowed, OverClientRate)
	expect(t, c.Limiter("POST /a", daily(3), daily(2)), "shop", "secret-1", Allowed, Allowed, OverClientRate)

	keys := clientOf(c).Keys(t.Context(), "*").Val()
	if len(keys) != 7 {
		t.Errorf("got the keys %q; want 7", keys)
	}
	for _, key := range keys {
		if ttl := clientOf(c).PTTL(t.Context(), key).Val(); ttl <= 0 || ttl > 25*time.Hour || strings.Contains(key, "secret") {
			t.Errorf("key %s expires in %v; want a hash that expires within a day", key, ttl)
		}
	}

	quick := c.Limiter("GET /quick", Bucket{Rate: 20, Capacity: 1000}, Bucket{})
	key := "binnacle:ratelimit:{" + digest("shop", quick.name) + "}"
	anHourAgo := clientOf(c).Time(t.Context()).Val().Add(-time.Hour).UnixMicro()
	clientOf(c).Set(t.Context(), key, fmt.Sprint("0.5 ", anHourAgo), 0)
	expect(t, c.Limiter(quick.name, daily(60), Bucket{}), "shop", "", Allowed, Allowed, Allowed, OverTotalRate) // 2.5 tokens an hour
	testkit.WaitFor(t, "a raised rate refills the bucket", func() bool {
		v, err := quick.Take("shop", "")
		return err == nil && v == Allowed
	})
}

func TestFailureAndRecovery(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string][2]func(*testkit.Redis){
		"killed":  {(*testkit.Redis).Kill, (*testkit.Redis).Start},
		"hanging": {(*testkit.Redis).Hang, (*testkit.Redis).Resume},
	} {
		for _, cluster := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " cluster=", cluster), func(t *testing.T) {
				t.Parallel()
				var r *testkit.Redis
				if cluster {
					r = startCluster(t, 1)[0]
				} else {
					r = testkit.StartRedis(t)
				}
				l := open(t, Server{Addresses: []string{r.Addr}, IsCluster: cluster}).Limiter("GET /a", daily(1000), Bucket{})
				works := func() error {
					_, err := l.Take("shop", "")
					return err
				}
				testkit.WaitFor(t, "Redis works", works)
				fault[0](r)
				testkit.WaitFor(t, "requests no longer wait for Redis", func() bool {
					start := time.Now()
					err := works()
					testkit.Target(t, "a request without Redis", time.Since(start), 2*defaultTimeout)
					return errors.Is(err, errPaused)
				})
				fault[1](r)
				testkit.WaitFor(t, "Redis works again", works)
			})
		}
	}
}

func TestUserAndDatabase(t *testing.T) {
	t.Parallel()
	server := serverAt(testkit.StartRedis(t, "--user", "default", "off",
		"--user", "gateway", "on", ">right", "~binnacle:ratelimit:*", "+eval", "+evalsha", "+get", "+set", "+time", "+select").Addr)
	server.UserName, server.Password, server.ClientName = "gateway", "wrong-secret", "not-permitted"
	if _, err := open(t, server).Limiter("GET /a", daily(1), Bucket{}).Take("shop", ""); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("with a wrong password: got %v; want an error without it", err)
	}
	for server.Password = "right"; server.DB < 2; server.DB++ {
		expect(t, open(t, server).Limiter("GET /a", daily(1), Bucket{}), "shop", "", Allowed, OverTotalRate)
	}
}

func TestClientName(t *testing.T) {
	t.Parallel()
	server := serverAt(testkit.StartRedis(t).Addr)
	server.ClientName = "edge"
	if name, err := clientOf(open(t, server)).ClientGetName(t.Context()).Result(); name != "edge" {
		t.Errorf("got the name %q, %v; want edge", name, err)
	}
}

// The library alone would ask the silent master until its next periodic reload, after a minute.
func TestSlotMovesFromASilentMaster(t *testing.T) {
	t.Parallel()
	shards := startCluster(t, 2, "--cluster-node-timeout", "600000") // so that the survivor does not stop
	l := open(t, Server{Addresses: []string{shards[0].Addr}, IsCluster: true}).Limiter("GET /a", daily(1000), Bucket{})
	works := func() error {
		_, err := l.Take("shop", "")
		return err
	}
	testkit.WaitFor(t, "Redis works", works)
	if clientOf(open(t, serverAt(shards[0].Addr))).DBSize(t.Context()).Val() == 0 {
		slices.Reverse(shards)
	}
	key := clientOf(open(t, serverAt(shards[0].Addr))).RandomKey(t.Context()).Val()
	shards[0].Hang()
	defer shards[0].Resume()
	survivor := clientOf(open(t, serverAt(shards[1].Addr)))
	slot, id := survivor.ClusterKeySlot(t.Context(), key).Val(), survivor.ClusterMyID(t.Context()).Val()
	if err := survivor.Do(t.Context(), "CLUSTER", "SETSLOT", slot, "NODE", id).Err(); err != nil {
		t.Fatal(err)
	}
	testkit.WaitFor(testkit.Within(t, 45*time.Second), "the limit uses the new master", works)
}

func TestCluster(t *testing.T) {
	t.Parallel()
	shards := startCluster(t, 2)
	server := serverAt(shards[0].Addr)
	server.IsCluster = true
	c := open(t, server)
	for i := range 20 {
		expect(t, c.Limiter(fmt.Sprint("GET /", i), daily(3), daily(1)), "shop", "client", Allowed, OverClientRate)
	}
	if n := clientOf(open(t, serverAt(shards[1].Addr))).DBSize(t.Context()).Val(); n == 0 {
		t.Error("the second shard has no keys")
	}
}

func startCluster(t *testing.T, size int, args ...string) (shards []*testkit.Redis) {
	const slots = 16384
	var clients []*redis.Client
	for i := range size {
		bus := fmt.Sprint(testkit.FreePort(t))
		r := testkit.StartRedis(t, append(args, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", "127.0.0.1")...)
		c := redis.NewClient(&redis.Options{Addr: r.Addr})
		defer c.Close()
		err := c.Do(t.Context(), "CLUSTER", "ADDSLOTSRANGE", i*slots/size, (i+1)*slots/size-1).Err()
		host, port, _ := net.SplitHostPort(r.Addr)
		if i > 0 {
			err = errors.Join(err, clients[0].Do(t.Context(), "CLUSTER", "MEET", host, port, bus).Err())
		}
		if err != nil {
			t.Fatal(err)
		}
		shards, clients = append(shards, r), append(clients, c)
	}
	for _, c := range clients {
		testkit.WaitFor(t, "the cluster is ready", func() bool { return strings.Contains(c.ClusterInfo(t.Context()).Val(), "cluster_state:ok") })
	}
	return shards
}

func TestHasAddresses(t *testing.T) {
	for address, want := range map[string]bool{
		"redis:6379": true, "redis": true, "[::1]:7000": true, "::1": true,
		"": false, ":6379": false, "redis://redis:6379": false, "user:secret@redis:6379": false,
	} {
		if got := serverAt(address).HasAddresses(); got != want {
			t.Errorf("%q: got %v; want %v", address, got, want)
		}
	}
}

func TestQuotaOnATroubledCluster(t *testing.T) {
	t.Parallel()
	shards := startCluster(t, 2)
	server := serverAt(shards[0].Addr)
	server.IsCluster = true
	quota, end := open(t, server).Counter("q"), time.Now().Add(time.Hour)
	take := func(client string) string {
		return fmt.Sprint(quota.Do(Take, 1, "shop", "", client, []Window{{Unit: "year", End: end, Amount: 9}, {Unit: "day", End: end, Amount: 2}}))
	}
	take("ann")
	from, to := redis.NewClient(&redis.Options{Addr: shards[0].Addr}), redis.NewClient(&redis.Options{Addr: shards[1].Addr})
	defer from.Close()
	defer to.Close()
	ctx := t.Context()
	if from.DBSize(ctx).Val() == 0 {
		from, to = to, from
	}
	key := from.RandomKey(ctx).Val()
	slot := from.ClusterKeySlot(ctx, key).Val()
	host, port, _ := net.SplitHostPort(to.Options().Addr)
	if err := errors.Join(
		to.Do(ctx, "CLUSTER", "SETSLOT", slot, "IMPORTING", from.ClusterMyID(ctx).Val()).Err(),
		from.Do(ctx, "CLUSTER", "SETSLOT", slot, "MIGRATING", to.ClusterMyID(ctx).Val()).Err(),
		from.Do(ctx, "MIGRATE", host, port, key, 0, 60_000).Err(),
	); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"[1 1] <nil>", "[2 2] <nil>", "[2 2] <nil>"} {
		if got := take("ann"); got != want {
			t.Errorf("while its slot moves: got %s; want %s", got, want)
		}
	}
	from.ConfigSet(ctx, "maxmemory", "1") // it refuses all writes
	var served, failed string
	for i := 0; served == "" || failed == ""; i++ {
		if client := fmt.Sprint(i); strings.HasSuffix(take(client), "<nil>") {
			served = client
		} else {
			failed = client
		}
	}
	for range failuresToPause {
		take(failed)
	}
	if got := take(served); got != "[1 1] <nil>" {
		t.Errorf("beside a failing shard: got %s", got)
	}
}
