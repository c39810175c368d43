//go:build drill

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// tracedInstances has the version of each process. A name begins with its service.
var tracedInstances = map[string]string{"orders": "1.0", "stock": "1.0", "payments-a": "1.0", "payments-b": "2.0", "payments-c": "2.0"}

// A lane has a node, a port of each instance and a Redis for one fault.
type lane struct {
	*stage
	ports  map[string]int
	redis  *testkit.Redis
	random *rand.Rand
	// places are the right origins, and wrong is the first sentence with another.
	places []string
	wrong  string
}

const atRedis = "in payments, at its call to Redis"

// originFaults has five kinds of four faults each.
var originFaults = []struct {
	name  string
	begin func(*lane)
}{
	{"dead-redis", func(l *lane) { l.breakRedis(l.redis.Kill) }},
	{"dead-payments", func(l *lane) { l.set("payments", "dead=1", "in orders, at its call to payments") }},
	{"dead-stock", func(l *lane) { l.set("stock", "dead=1", "in orders, at its call to stock") }},
	{"hung-redis", func(l *lane) { l.breakRedis(l.redis.Hang) }},

	{"slow-redis", func(l *lane) { l.breakRedis(l.stallRedis) }},
	{"slow-orders", func(l *lane) { l.set("orders", l.delay(), "in orders") }},
	{"slow-stock", func(l *lane) { l.set("stock", l.delay(), "in stock") }},
	{"slow-timeout", func(l *lane) { l.set("payments", "delay=3000", "in payments") }},

	{"instance-dead", func(l *lane) {
		l.setOne("dead=1", "in orders, at its call to payments, only on instance %s of payments")
	}},
	{"instance-errors", func(l *lane) { l.setOne("error=1", "in payments, only on instance %s") }},
	{"instance-slow", func(l *lane) { l.setOne(l.delay(), "in payments, only on instance %s") }},
	{"instance-timeout", func(l *lane) { l.setOne("delay=3000", "in payments, only on instance %s") }},

	{"version-dead", func(l *lane) {
		l.set("2.0", "dead=1", "in orders, at its call to payments, only with version 2.0 of payments")
	}},
	{"version-errors", func(l *lane) { l.set("2.0", "error=1", "in payments, only with version 2.0") }},
	{"version-slow", func(l *lane) { l.set("2.0", l.delay(), "in payments, only with version 2.0") }},
	{"version-timeout", func(l *lane) { l.set("2.0", "delay=3000", "in payments, only with version 2.0") }},

	{"two-dead", func(l *lane) { l.set("stock", "dead=1", "in orders, at its call to stock").breakRedis(l.redis.Kill) }},
	{"two-errors", func(l *lane) { l.set("stock", "error=1", "in stock").set("payments", "error=1", "in payments") }},
	{"two-slow", func(l *lane) { l.set("orders", l.delay(), "in orders").set("payments", l.delay(), "in payments") }},
	{"two-mixed", func(l *lane) { l.set("stock", "error=1", "in stock").breakRedis(l.redis.Hang) }},
}

func (l *lane) delay() string { return fmt.Sprint("delay=", 400+l.random.IntN(400)) }

// set gives a fault to a service, an instance or a version.
func (l *lane) set(whom, fault, place string) *lane {
	for name, version := range tracedInstances {
		if strings.HasPrefix(name, whom) || version == whom {
			if err := l.tell(name, fault); err != nil {
				l.c.t.Fatal(err)
			}
		}
	}
	l.places = append(l.places, place)
	return l
}

func (l *lane) tell(instance, fault string) error {
	return once(defaultClient, fmt.Sprintf("http://127.0.0.1:%d/fault?%s", l.ports[instance], fault))
}

func (l *lane) setOne(fault, place string) {
	name := []string{"payments-b", "payments-c"}[l.random.IntN(2)]
	l.set(name, fault, fmt.Sprintf(place, name))
}

func (l *lane) breakRedis(how func()) {
	how()
	l.places = append(l.places, atRedis)
}

// stallRedis keeps Redis busy with commands that block it.
func (l *lane) stallRedis() {
	startCommand(l.c.t, "stall", "redis-cli", "-u", "redis://"+l.redis.Addr, "-r", "-1", "-i", "0.01", "DEBUG", "SLEEP", "0.8")
}

// judge notes when all origins are named. One that lacks only its version or instance is not wrong.
func (l *lane) judge(incidents []api.Incident) {
	var places, sentences []string
	for _, in := range incidents {
		for _, e := range in.Episodes {
			if !slices.Contains(in.Groups, l.group) {
				continue
			}
			sentences = append(sentences, cmp.Or(api.OriginSentence(e.Origins), e.Cause))
			for _, o := range api.CertainOrigins(e.Origins) {
				places = append(places, o.Place())
				if !slices.ContainsFunc(l.places, func(p string) bool { return p == o.Place() || strings.HasPrefix(p, o.Place()+", only ") }) {
					l.wrong = cmp.Or(l.wrong, e.Sentence(hourMinute))
				}
			}
		}
	}
	l.sentence = strings.Join(sentences, " | ")
	if l.named.IsZero() && !slices.ContainsFunc(l.places, func(p string) bool { return !slices.Contains(places, p) }) {
		l.named = time.Now()
	}
}

// startTraced runs one instance for some lanes. The clock of stock is three seconds ahead.
func startTraced(c *cluster, name string, lanes []*lane, ads int) {
	service, _, _ := strings.Cut(name, "-")
	var list []object
	for _, l := range lanes {
		p := l.ports
		list = append(list, object{"port": p[name], "redis": l.redis.Addr, "ads": ads, "stock": p["stock"], "payments": []int{p["payments-a"], p["payments-b"], p["payments-c"]}})
	}
	config, err := json.Marshal(object{"role": service, "lanes": list, "skew": map[string]int{"stock": 3000}[name]})
	if err != nil {
		c.t.Fatal(err)
	}
	startCommand(c.t, name, "env", "-C", "testdata/traced-service", "OTEL_SERVICE_NAME="+service,
		"OTEL_RESOURCE_ATTRIBUTES=service.instance.id="+name+",service.version="+tracedInstances[name],
		"OTEL_NODE_RESOURCE_DETECTORS=env", // the others call the metadata services of clouds
		"OTEL_EXPORTER_OTLP_ENDPOINT="+c.otlp, "OTEL_EXPORTER_OTLP_HEADERS=Authorization=Bearer%20"+c.token("otlp.token"),
		"OTEL_METRICS_EXPORTER=none", "OTEL_LOGS_EXPORTER=none",
		"node", "--require", "@opentelemetry/auto-instrumentations-node/register", "service.js", string(config))
	testkit.WaitFor(c.t, name+" listens", func() error { return lanes[len(lanes)-1].tell(name, "") })
}

// TestDrillOrigins is `make drill-origins`. SEED chooses the order of the faults, their instances and their delays.
// SCENES selects faults by a regular expression.
func TestDrillOrigins(t *testing.T) {
	if !testkit.FullLoad() {
		t.Skip("run make drill-origins")
	}
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	chosen, err := regexp.Compile(os.Getenv("SCENES"))
	if err != nil {
		t.Fatal(err)
	}
	c, random := startManager(t), rand.New(rand.NewPCG(seed, 1))
	var lanes []*lane
	for _, f := range originFaults {
		if !chosen.MatchString(f.name) {
			continue
		}
		l := &lane{stage: newStage(c, scene{name: f.name}), ports: map[string]int{}, redis: testkit.StartRedis(t, "--enable-debug-command", "local"), random: random}
		for name := range tracedInstances {
			l.ports[name] = testkit.FreePorts(t, 1)[0]
		}
		l.node(drillConfig(drillEndpoint("/work", fmt.Sprint("http://127.0.0.1:", l.ports["orders"]))))
		l.client("/work", 2)
		l.begin = func() { f.begin(l) }
		lanes = append(lanes, l)
	}
	if len(lanes) == 0 {
		t.Fatalf("no fault matches %q", chosen)
	}
	ads := testkit.FreePorts(t, 1)[0]
	for name := range tracedInstances {
		size := len(lanes)
		if name == "orders" { // it has the most work
			size = 10
		}
		for some := range slices.Chunk(lanes, size) {
			startTraced(c, name, some, ads)
		}
	}
	for _, l := range lanes {
		for range 15 { // a cold process falls behind, and never catches up
			testkit.WaitFor(t, l.name+" serves", func() error { return once(defaultClient, fmt.Sprintf("http://127.0.0.1:%d/work", l.ports["orders"])) })
		}
	}
	for _, l := range lanes {
		l.open()
		time.Sleep(130 * time.Millisecond) // so that the lanes do not send at the same moments
	}
	time.Sleep(time.Minute)
	for _, i := range random.Perm(len(lanes)) {
		lanes[i].began = time.Now()
		lanes[i].begin()
		time.Sleep(500 * time.Millisecond)
	}
	for end := time.Now().Add(70 * time.Second); time.Now().Before(end); time.Sleep(time.Second) {
		incidents, err := c.client.Incidents(t.Context(), time.Time{}, time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		for _, l := range lanes {
			l.judge(incidents)
		}
	}
	var right []time.Duration
	for _, l := range lanes {
		switch took := l.named.Sub(l.began).Round(time.Second); {
		case l.wrong != "":
			t.Errorf("%-16s  WRONG  %s", l.name, l.wrong)
		case l.named.IsZero() || took > time.Minute:
			t.Logf("%-16s MISSED  %s", l.name, l.sentence)
		default:
			t.Logf("%-16s %6v  %s", l.name, took, l.sentence)
			right = append(right, took)
		}
	}
	slices.Sort(right)
	if len(right) < max(1, len(lanes)-1) {
		t.Fatalf("%d of %d faults got their origin within a minute; want all but one", len(right), len(lanes))
	}
	t.Logf("%d of %d faults got their origin: half within %v, and the last after %v", len(right), len(lanes), right[len(right)/2], right[len(right)-1])
}
