package grafana

import "strings"

// runtimeLine is one line for each gateway. managed and stock are its expression for
// either kind, with "{}" in place of the matchers.
type runtimeLine struct{ legend, managed, stock string }

func rateOf(counter string) string { return "rate(" + counter + "{}" + window + ")" }

// goRuntimePanels describe a gateway's Go runtime. Managed nodes use OpenTelemetry's
// names, and KrakenD those of Prometheus's client.
var goRuntimePanels = []struct {
	title, description, unit string
	lines                    []runtimeLine
}{
	{"Collections", "Garbage collections per second.", "suffix:/s", []runtimeLine{
		{"", rateOf("go_memory_gc_cycles_total"), rateOf("go_gc_duration_seconds_count")}}},
	{"Time paused", "Share of the time in which garbage collection stops the process.", "percentunit", []runtimeLine{
		{"", rateOf("go_memory_gc_pause_time_seconds_total"), rateOf("go_gc_duration_seconds_sum")}}},
	{"Pauses", "The mean pause, and the longest of the last 256 collections.", "s", []runtimeLine{
		{"mean", rateOf("go_memory_gc_pause_time_seconds_total") + " / " + rateOf("go_memory_gc_cycles_total"), rateOf("go_gc_duration_seconds_sum") + " / " + rateOf("go_gc_duration_seconds_count")},
		{"longest", "go_memory_gc_pause_max_seconds{}", "max without (quantile) (go_gc_duration_seconds{})"}}},
	{"Heap", "Idle memory is free but retained. Released memory was returned to the operating system.", "bytes", []runtimeLine{
		{"objects", "go_memory_heap_occupied_bytes{}", "go_memstats_heap_alloc_bytes{}"},
		{"idle", "go_memory_heap_idle_bytes{}", "go_memstats_heap_idle_bytes{} - go_memstats_heap_released_bytes{}"},
		{"released", "go_memory_heap_released_bytes{}", "go_memstats_heap_released_bytes{}"}}},
	{"Reserved", "All memory that Go has obtained from the system, released or not.", "bytes", []runtimeLine{
		{"", "sum without (go_memory_type) (go_memory_used_bytes{}) + go_memory_heap_released_bytes{}", "go_memstats_sys_bytes{}"}}},
	{"Stacks", "Memory of the goroutines' stacks.", "bytes", []runtimeLine{
		{"", `go_memory_used_bytes{go_memory_type="stack",}`, "go_memstats_stack_inuse_bytes{}"}}},
	{"Objects", "Objects on the heap.", "short", []runtimeLine{{"", "go_memory_objects{}", "go_memstats_heap_objects{}"}}},
	{"Objects freed", "Objects freed per second.", "suffix:/s", []runtimeLine{{"", rateOf("go_memory_frees_total"), rateOf("go_memstats_frees_total")}}},
	{"Threads", "Threads of the operating system.", "none", []runtimeLine{{"", "go_thread_count{}", "go_threads{}"}}},
}

// byGateway draws a runtimeLine's expression for each gateway.
func byGateway(expr, matchers, legend string) Target {
	return query(named("sum by (instance) ("+strings.ReplaceAll(expr, "}", matchers+"}")+")"), strings.TrimSpace("{{node}} "+legend))
}

func managedRuntime(g *grid) {
	g.fold("The gateway's Go runtime")
	for _, p := range goRuntimePanels {
		var targets []Target
		for _, l := range p.lines {
			targets = append(targets, byGateway(l.managed, ofWorkers+`,instance=~"$node"`, l.legend))
		}
		g.add(series(p.title, p.description, p.unit, false, targets...).opens("node", "instance"), 8, 9)
	}
}

// stockRuntime reads what a collector scrapes from KrakenD's Prometheus exporter,
// because KrakenD does not send these metrics over OTLP.
func stockRuntime(g *grid) {
	add := func(title, description, unit string, lines ...runtimeLine) {
		var targets []Target
		for _, l := range lines {
			targets = append(targets, byGateway(l.stock, `job="krakend-runtime",instance=~"$instance"`, l.legend))
		}
		g.add(series(title, description, unit, false, targets...).optional("Needs the scrape job krakend-runtime; see docs/reference/grafana.md."), 8, 9)
	}
	g.fold("Go runtime")
	add("CPU", "Cores that the gateway uses.", "suffix:cores", runtimeLine{stock: rateOf("process_cpu_seconds_total")})
	add("Goroutines", "A rise without more traffic suggests a leak or a hanging backend.", "none", runtimeLine{stock: "go_goroutines{}"})
	add("Allocated", "Bytes allocated per second.", "Bps", runtimeLine{stock: rateOf("go_memstats_alloc_bytes_total")})
	for _, p := range goRuntimePanels {
		add(p.title, p.description, p.unit, p.lines...)
	}
}
