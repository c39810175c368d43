package incident

// These sentences say why an incident has ended although nothing shows a recovery. They are its api.Incident.Ending.
const (
	endingDeclared = "It has not recovered: an operator has declared this level usual."
	endingDay      = "It has not recovered: after a day, this level now counts as usual."
	endingMild     = "It has not recovered: the rise is small and has lasted, so this level now counts as usual."
	endingUsual    = "The requests have not returned, but earlier days show that this level is usual at this time."
	endingIdle     = "No request has come since, so nothing shows that it has recovered."
	// endingUnseen is for harm in a group that is no longer expected to report.
	endingUnseen     = "Its gateways no longer report, so nothing shows that it has recovered."
	endingRetired    = "The gateways have not returned: they were retired."
	endingUnreported = "The gateways have not returned: after a day, they are no longer expected."
)
