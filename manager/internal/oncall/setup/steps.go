package setup

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/services"
)

// Facts are what the steps are judged by.
type Facts struct {
	HasReceiver, HasPageURL, HasHeartbeat bool
	// HasManagedNodes is set if a node has joined. Revisions name the changes of such nodes.
	HasManagedNodes bool
	// Unheard has the names of the services whose alerts no receiver gets, by their groups.
	Unheard map[binnacle.Group]string
	// Versions has the service.version of each unmanaged gateway.
	Versions []string
	// Prefix is the manager's --http-prefix.
	Prefix string
}

// stepsOf returns all steps, the most important first.
func stepsOf(f Facts) []api.SetupStep {
	return []api.SetupStep{{
		ID:    "receiver",
		Done:  f.HasReceiver,
		Title: "Nobody is alerted",
		Text: "Put the URL of a chat's webhook into a file, and restart the manager with this flag. " +
			"In place of `slack`, it takes `teams`, `discord`, `telegram` or `json`. " +
			"For e-mail, set `--alert-email` and `--alert-smtp-url`; for PagerDuty, `--alert-pagerduty-key-file`. " +
			"Then run `binnacle alert test`.",
		Setting: "--alert-webhook-file slack=/etc/binnacle/slack.url",
	}, coverageStep(f), {
		ID:      "links",
		Done:    f.HasPageURL,
		Title:   "Messages have no link",
		Text:    "Restart the manager with the address at which your phone reaches this page.",
		Setting: "--alert-page-url https://binnacle.example.com" + f.Prefix,
	}, {
		ID:    "heartbeat",
		Done:  f.HasHeartbeat,
		Title: "Nobody notices if this manager dies",
		Text: "Create a check in a watchdog on another machine, such as Healthchecks, Uptime Kuma or Gatus. " +
			"Put its URL into a file, and restart the manager with this flag.",
		Setting: "--alert-heartbeat-url-file /etc/binnacle/heartbeat.url",
	}, versionsStep(f)}
}

// coverageID is that of the step about services without a receiver.
const coverageID = "coverage"

func coverageStep(f Facts) api.SetupStep {
	names := slices.Sorted(maps.Values(f.Unheard))
	return api.SetupStep{
		ID:    coverageID,
		Done:  len(names) == 0,
		Title: "Nobody is alerted for " + cmp.Or(services.List(names), "some services"),
		Text: "Each receiver is limited to other services. Add these names to the `--alert-services` or `--alert-environments` of one, " +
			"or add a receiver without a filter, and restart the manager. The environment `-` stands for gateways that report none.",
		Setting: "--alert-webhook slack=URL",
	}
}

// krakendRelease matches the versions that a KrakenD reports if its file names none: its own.
var krakendRelease = regexp.MustCompile(`^(undefined|v?(2\.([6-9]|1[0-3])|3\.0)\.\d{1,2}(-ee)?)$`)

func versionsStep(f Facts) api.SetupStep {
	step := api.SetupStep{
		ID:    "versions",
		Done:  f.HasManagedNodes || len(f.Versions) > 0,
		Title: "Deploys have no version",
		Text: "Add this key to the block `telemetry/opentelemetry` of `krakend.json`, and change its value with each deploy. " +
			"Messages can then name the version that broke.",
		Setting: `"service_version": "1.0.0"`,
	}
	for _, version := range f.Versions {
		if version == "" {
			step.Done = false
			break
		}
		if krakendRelease.MatchString(version) || version == binnacle.Version {
			step.Done = false
			step.Text += fmt.Sprintf(" A gateway reports %s, which looks like the version of its program.", version)
			break
		}
	}
	return step
}
