package gateway

import (
	"github.com/binnacle-project/binnacle/gateway/agent"
	"github.com/binnacle-project/binnacle/gateway/systemd"
)

// notifyService reports the node's phase, as systemd's Type=notify expects.
func notifyService(p agent.Phase) { systemd.Notify(notification(p)) }

// notification is the text for a phase.
func notification(p agent.Phase) string {
	switch p {
	case agent.PhaseReady:
		return "READY=1\nSTATUS=serving"
	case agent.PhaseReloading:
		return "RELOADING=1\nSTATUS=reloading the configuration"
	case agent.PhaseStopping:
		return "STOPPING=1\nSTATUS=draining"
	}
	return ""
}
