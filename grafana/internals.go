package grafana

// internals looks at the manager itself: what comes in, what is kept, what is
// refused.
func internals() Dashboard {
	var g grid
	perS := func(metric, by string) string {
		return "sum by (" + by + ") (rate(" + metric + window + "))"
	}
	g.row("Ingestion")
	g.add(series("OTLP items", "Data points and spans per second that were received.", "suffix:/s", false,
		query(perS("binnacle_otlp_received_items_total", "signal"), "{{signal}}")), 8, 8)
	g.add(series("OTLP requests by result", "Investigate any result other than ok.", "reqps", false,
		query(perS("binnacle_otlp_requests_total", "signal, result")+" > 0", "{{signal}} {{result}}")), 8, 8)
	g.add(series("Points refused", "Data points that the store refused, by reason.", "suffix:/s", false,
		query(perS("binnacle_metrics_points_rejected_total", "reason"), "{{reason}}")).warn(above(0.001, colorError)), 8, 8)
	g.add(series("OTLP request duration", "Mean response time, including decoding, attribution and writing.", "s", false,
		query(perS("binnacle_otlp_request_duration_seconds_sum", "signal")+" / "+perS("binnacle_otlp_request_duration_seconds_count", "signal"), "{{signal}}")), 8, 8)
	g.add(series("Requests in flight", "OTLP requests being processed.", "none", false,
		query("sum(binnacle_otlp_requests_in_flight)", "requests")), 8, 8)
	g.add(series("Queries", "PromQL requests per second, and those refused because too many ran at once.", "reqps", false,
		query("sum(rate(binnacle_metrics_query_requests_total"+window+"))", "asked"),
		query("sum(rate(binnacle_metrics_query_requests_refused_total"+window+"))", "refused")).byFailure(), 8, 8)
	g.row("Storage")
	g.add(series("Series", "Series in the head of the metrics store.", "none", false,
		query("max(binnacle_metrics_series)", "series")), 6, 8)
	g.add(series("Series cache", "Data points for cached series (hits) and for new series (misses).", "suffix:/s", false,
		query("sum(rate(binnacle_metrics_cache_hits_total"+window+"))", "hits"),
		query("sum(rate(binnacle_metrics_cache_misses_total"+window+"))", "misses")), 6, 8)
	g.add(series("Traces on disk", "Bytes of the trace store.", "bytes", false,
		query("max(binnacle_traces_disk_bytes)", "traces")), 6, 8)
	g.add(series("Control state", "Size of the etcd database, and the free disk space.", "bytes", false,
		query("max(binnacle_state_db_bytes)", "database"),
		query("min(binnacle_state_disk_free_bytes)", "free")), 6, 8)
	g.add(series("Writing stopped", "1 while a store is read-only because its disk is nearly full or failing. Free disk space to resume writes.", "none", false,
		query("max(binnacle_metrics_read_only)", "metrics"),
		query("max(binnacle_traces_read_only)", "traces"),
		query("max(binnacle_state_read_only)", "control state")).warn(above(0.5, colorError)), 8, 8)
	g.add(series("Age of the last sync", "Telemetry is synced to disk within a second of being acknowledged. An idle manager shows up to 15 s; much more indicates a slow disk.", "s", false,
		query("timestamp(binnacle_metrics_log_last_sync_timestamp_seconds) - (binnacle_metrics_log_last_sync_timestamp_seconds > 0)", "{{instance}}")).warn(above(60, colorError)), 8, 8)
	g.add(series("Damage found", "Damaged files that were quarantined. The manager keeps running without them.", "none", false,
		query("max(binnacle_metrics_blocks_quarantined_total)", "metrics"),
		query("max(binnacle_traces_files_quarantined_total)", "traces")).warn(above(0.5, colorError)), 8, 8)
	g.row("Nodes and plans")
	g.add(series("Polls held", "Long polls waiting for a change.", "none", false,
		query("sum(binnacle_plan_waiters)", "waiting")), 8, 8)
	g.add(series("Plans built", "Plans built per second. This rises during rollouts.", "suffix:/s", false,
		query("sum(rate(binnacle_plan_builds_total"+window+"))", "built")), 8, 8)
	g.add(series("Gossip members", "Members by state, as this manager's gossip sees them.", "none", true,
		query(`max by (state) (binnacle_gossip_members{job="binnacle-manager"})`, "{{state}}")).byState(), 8, 8)
	g.add(series("Gossip health", "0 is healthy. A higher score means that this manager is slow to respond, so it waits longer before suspecting other members.", "none", false,
		query(`binnacle_gossip_health_score{job="binnacle-manager"}`, "{{instance}}")), 8, 8)
	g.add(series("Gossip refused", "Packets per second that carried no valid key or membership certificate.", "suffix:/s", false,
		query(`sum by (reason) (rate(binnacle_gossip_refused_packets_total{job="binnacle-manager"}`+window+"))", "{{reason}}")), 8, 8)
	g.add(series("State writes", "Writes per second to the control state, and those that failed.", "suffix:/s", false,
		query("sum(rate(binnacle_state_writes_total"+window+"))", "writes"),
		query("sum(rate(binnacle_state_failed_writes_total"+window+"))", "failed")).byFailure(), 8, 8)
	g.row("Alerts")
	g.add(series("Firing alerts", "The manager's page lists them.", "none", false,
		query("max(binnacle_alerts_firing)", "firing")).warn(above(0.5, colorError)), 12, 8)
	g.add(series("Alerts not yet delivered", "A value that stays above zero means that a receiver is not accepting alerts.", "none", false,
		query("sum(binnacle_alerts_waiting) or vector(0)", "waiting")).warn(above(0.5, colorError)), 12, 8)
	g.row("Process")
	g.add(series("CPU", "Cores that the manager uses.", "suffix:cores", false,
		query(`rate(process_cpu_seconds_total{job="binnacle-manager"}`+window+")", "{{instance}}")), 8, 8)
	g.add(series("Memory", "Resident memory of the manager.", "bytes", false,
		query(`process_resident_memory_bytes{job="binnacle-manager"}`, "{{instance}}")), 8, 8)
	g.add(series("Goroutines", "Goroutines of the manager. Steady growth suggests a leak.", "none", false,
		query(`go_goroutines{job="binnacle-manager"}`, "{{instance}}")), 8, 8)
	return dashboard("manager", "Manager", "The manager itself: ingestion, storage and rejected data.", g)
}
