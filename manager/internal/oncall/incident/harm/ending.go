package harm

// These sentences say why an incident has ended although nothing shows a recovery. They are its api.Incident.Ending.
const (
	EndingDeclared = "It has not recovered: an operator has declared this level usual."
	EndingDay      = "It has not recovered: after a day, this level now counts as usual."
	EndingMild     = "It has not recovered: the rise is small and has lasted, so this level now counts as usual."
	EndingUsual    = "The requests have not returned, but earlier days show that this level is usual at this time."
	EndingIdle     = "No request has come since, so nothing shows that it has recovered."
	EndingRejected = "The next requests were all rejected, so nothing showed that it had recovered."
	// EndingUnproven is for harm whose endpoints may have had requests since.
	EndingUnproven = "Nothing showed that its endpoints had recovered."
	// These two are for the failures of a fixed rule that no longer fires.
	EndingTooFew = "Too few requests have come since to show that it has recovered."
	EndingBelow  = "It has not recovered, but the share has fallen below the threshold of the alert."
	// EndingUnseen is for harm in a group that is no longer expected to report.
	EndingUnseen     = "Its gateways no longer report, so nothing shows that it has recovered."
	EndingRetired    = "The gateways have not returned: they were retired."
	EndingUnreported = "The gateways have not returned: after a day, they are no longer expected."
)
