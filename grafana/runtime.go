package grafana

// runtime looks at the processes of the nodes: what the gateway and the agent
// beside it cost, and what waits in them.
func runtime() Dashboard {
	var g grid
	const gateway = `{` + ofWorkers + `,instance=~"$node"}`
	const agent = `{job="binnacle-agent",group=~"$group",instance=~"$node"}`
	by := func(metric, of string) string { return "sum by (instance) (" + metric + of + ")" }
	rate := func(metric, of string) string { return "sum by (instance) (rate(" + metric + of + window + "))" }
	g.row("The gateway process (worker)")
	g.add(series("CPU", "Cores that the gateway uses, by node. A node is saturated when this reaches its number of cores.", "suffix:cores", false,
		query(named(rate("process_cpu_time_seconds_total", gateway)), "{{node}}")).opens("node", "instance"), 8, 9)
	g.add(series("CPU per request", "CPU seconds that one request costs. It rises with larger responses, more backends, or a costly script.", "s", false,
		query(named(rate("process_cpu_time_seconds_total", gateway)+" / "+perSecond("node:http_server_request_duration_seconds", ofNode, "instance")), "{{node}}")).opens("node", "instance"), 8, 9)
	g.add(series("Memory", "Resident memory of the gateway. Steady growth over days suggests a leak.", "bytes", false,
		query(named(by("process_memory_usage_bytes", gateway)), "{{node}}")).opens("node", "instance"), 8, 9)
	g.add(series("Goroutines", "About three for each open connection. A rise without more traffic suggests a leak or a hanging backend.", "none", false,
		query(named(by("go_goroutine_count", gateway)), "{{node}}")).opens("node", "instance"), 8, 9)
	g.add(series("Heap and GC target", "Memory used by Go, and the target heap size of the next garbage collection.", "bytes", false,
		query(named(by("go_memory_used_bytes", gateway)), "{{node}} used"),
		query(named(by("go_memory_gc_goal_bytes", gateway)), "{{node}} goal")).opens("node", "instance"), 8, 9)
	g.add(series("Allocated", "Bytes allocated per second. More allocation means more garbage collection.", "Bps", false,
		query(named(rate("go_memory_allocated_bytes_total", gateway)), "{{node}}")).opens("node", "instance"), 8, 9)
	g.row("The agent process")
	g.add(series("CPU", "Cores that the agent uses, by node.", "suffix:cores", false,
		query(named(rate("process_cpu_seconds_total", agent)), "{{node}}")).opens("node", "instance"), 6, 8)
	g.add(series("Memory", "Resident memory of the agent.", "bytes", false,
		query(named(by("process_resident_memory_bytes", agent)), "{{node}}")).opens("node", "instance"), 6, 8)
	g.add(series("Workers started", "Starts of the gateway process. Expect one at startup and one per requested restart; any more indicate crashes.", "none", false,
		query(named("sum by (instance) (binnacle_agent_worker_starts_total"+agent+")"), "{{node}}")).opens("node", "instance"), 6, 8)
	g.add(series("Worker crashes", "Crashes of the gateway process since the agent started. Two crashes after a new revision restore the last good revision.", "none", false,
		query(named("sum by (instance) (binnacle_agent_worker_crashes_total"+agent+")"), "{{node}}")).warn(above(0.5, colorError)).opens("node", "instance"), 6, 8)
	g.row("Telemetry queue")
	g.add(series("Queued in memory", "Bytes of telemetry that the agent has not sent yet.", "bytes", false,
		query(named(by("binnacle_agent_relay_queue_bytes", agent)), "{{node}}")).opens("node", "instance"), 8, 8)
	g.add(series("Queued on disk", "Bytes in the disk spool. This grows while the manager is unreachable.", "bytes", false,
		query(named(by("binnacle_agent_spool_bytes", agent)), "{{node}}")).opens("node", "instance"), 8, 8)
	g.add(series("Lost", "Exports per second that were dropped because the memory queue or spool was full, or that the manager rejected. This data is missing from the charts.", "suffix:/s", false,
		query(named(rate("binnacle_agent_relay_dropped_total", agent)+" + "+rate("binnacle_agent_spool_dropped_total", agent)+" + "+rate("binnacle_agent_relay_refused_total", agent)), "{{node}}")).warn(above(0.01, colorError)).opens("node", "instance"), 8, 8)
	g.row("Membership of the node")
	g.add(series("Lease left", "Time until the node's lease expires. Leases are renewed early, so a line that falls below the others indicates a node that cannot poll the manager.", "s", false,
		query(named("min by (instance) (binnacle_agent_lease_left_seconds"+agent+")"), "{{node}}")).lowestFirst().opens("node", "instance"), 12, 8)
	g.add(series("Polls", "Polls per second by result. A node with only errors cannot reach the manager.", "reqps", false,
		query(named("sum by (instance, result) (rate(binnacle_agent_polls_total"+agent+window+"))"), "{{node}} {{result}}")).opens("node", "instance"), 12, 8)
	managedRuntime(&g)
	d := dashboard("runtime", "Gateway runtime", "Resource usage of the nodes: CPU, memory, goroutines and queued telemetry.", g)
	d.Templating.List = []Variable{groupVariable, nodeVariable}
	return d
}
