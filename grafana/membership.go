package grafana

// membership looks at who belongs to the cluster, and at the license. Each manager of a
// group reports the same gauges, so they are not added up.
func membership() Dashboard {
	var g grid
	base := Threshold{Color: colorOK}
	g.add(stat("Ready nodes", "Nodes that load balancers are told of.", "none", "max(binnacle_nodes_ready)", Threshold{Color: colorError}, above(1, colorOK)), 6, 4)
	g.add(stat("Down", "Nodes that were unreachable for longer than down_after.", "none", `max(binnacle_nodes{state="down"})`, base, above(1, colorError)), 6, 4)
	g.add(stat("Seats used", "Seats that the license counts as taken.", "none", "max(binnacle_license_seats_used)"), 6, 4)
	g.add(stat("Seats", "Seats of the license.", "none", "max(binnacle_license_seats)").reads("0", "unlimited"), 6, 4)
	g.add(series("Nodes by state", "Unreachable becomes down after down_after; left is a clean stop.", "none", true,
		query("max by (state) (binnacle_nodes)", "{{state}}")).byState(), 12, 9)
	g.add(table("Events", "How often each kind of event happened in the chosen time. The page lists them.", []column{{"kind", "Kind", ""}, {"Value", "Events", "none"}},
		query("round(sum by (kind) (increase(binnacle_events_total[$__range]))) > 0", "")).sortedBy("Events"), 12, 9)
	g.add(series("License state", "The state that holds.", "none", true,
		query("max by (state) (binnacle_license_state) == 1", "{{state}}")).
		paint("^valid$", colorOK).paint("^warning$", colorWarning).paint("^expired$", colorError).paint("^missing$", colorLimited), 12, 8)
	g.add(series("Leases given", "Leases per second that nodes were handed.", "suffix:/s", false,
		query("sum(rate(binnacle_leases_issued_total"+window+"))", "leases")), 12, 8)
	g.add(series("License ends in", "Time to the end of the license; a license without an end shows nothing.", "s", false,
		query("max(binnacle_license_expires_seconds)", "license")), 12, 8)
	g.add(series("Seats held", "Seats that are taken, those of nodes that left a moment ago included.", "none", false,
		query("max(binnacle_seats_held)", "held"),
		query("max(binnacle_license_seats_used)", "used")), 12, 8)
	return dashboard("membership", "License and membership", "Who belongs to the cluster, and under which license.", g)
}
