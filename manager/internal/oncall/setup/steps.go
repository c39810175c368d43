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
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// Facts are what the steps are judged by.
type Facts struct {
	Receivers []api.AlertReceiver
	// Settings has the heartbeat and the address for links, and says what the form can change.
	Settings api.AlertSettings
	// HasManagedNodes is set if a node has joined. Revisions name the changes of such nodes.
	HasManagedNodes bool
	// HasBackup is set if scheduled backups lie outside the data directory, or one was downloaded.
	HasBackup bool
	// Unheard has the names of the services whose alerts no receiver gets, by their groups.
	Unheard map[binnacle.Group]string
	// Versions has the service.version of each unmanaged gateway.
	Versions []string
	// Prefix is the manager's --http-prefix.
	Prefix string
}

// stepsOf returns all steps, the most important first.
func stepsOf(f Facts) []api.SetupStep {
	return []api.SetupStep{receiverStep(f), coverageStep(f), linksStep(f), heartbeatStep(f), backupStep(f), versionsStep(f)}
}

// formPath is that of the page on which admins set up alerts.
const formPath = "/receivers"

// withForm leads a step to its form and its command. Where nothing can be saved, or a flag decides, it leads to
// the step's own setting.
func (f Facts) withForm(step api.SetupStep, flag, path, command string) api.SetupStep {
	if f.Settings.ReadOnly != "" || flag != "" {
		step.Text += " Then restart the manager with this flag."
		return step
	}
	step.Form = path
	step.Text += " Enter it under Receivers, or run `" + command + "`. For automation, there is also this flag."
	return step
}

func receiverStep(f Facts) api.SetupStep {
	step := api.SetupStep{
		ID:      "receiver",
		Title:   "Nobody is alerted",
		Text:    "Get the URL of a webhook for Slack, Teams, Discord, Telegram, Google Chat or ntfy, a key for PagerDuty, or the login at a mail server.",
		Setting: "--alert-webhook-file slack=/etc/binnacle/slack.url",
	}
	if len(f.Receivers) == 0 {
		return f.withForm(step, "", formPath+"?add=true", "binnacle receivers add")
	}
	step.Form, step.Setting = formPath, "binnacle alert test"
	var untried, failing []string
	for _, r := range f.Receivers {
		if r.Error != "" {
			failing = append(failing, r.Name)
		} else if r.LastDelivery.IsZero() {
			untried = append(untried, r.Name)
		}
	}
	step.Text = "Send a test under Receivers, or with this command, and check that it has arrived."
	switch {
	case len(failing) > 0:
		step.Title = "The last message to " + words.And(failing) + " was not accepted"
		step.Text = "`binnacle alert` shows why. " + step.Text
	case len(untried) > 0:
		step.Title = "No message has been sent to " + words.And(untried)
	default:
		step.Done = true
	}
	return step
}

func linksStep(f Facts) api.SetupStep {
	step := api.SetupStep{
		ID:      "links",
		Done:    f.Settings.PageURL != "",
		Title:   "Messages have no link",
		Text:    "Find the address at which your phone reaches this page.",
		Setting: "--alert-page-url https://binnacle.example.com" + f.Prefix,
	}
	return f.withForm(step, f.Settings.PageURLFlag, formPath+"?set=links", "binnacle receivers settings --page-url URL")
}

func heartbeatStep(f Facts) api.SetupStep {
	step := api.SetupStep{
		ID:      "heartbeat",
		Title:   "Nobody notices if this manager dies",
		Text:    "Create a check in a watchdog on another machine, such as Healthchecks, Uptime Kuma or Gatus, and get its URL.",
		Setting: "--alert-heartbeat-url-file /etc/binnacle/heartbeat.url",
	}
	switch s := f.Settings; {
	case s.HeartbeatHost == "":
	case s.HeartbeatError != "":
		step.Title = "The last heartbeat to " + s.HeartbeatHost + " was not accepted"
		step.Text = "`binnacle receivers settings` shows why. Check the URL of the watchdog."
	case s.LastHeartbeat.IsZero():
		step.Title = "No heartbeat has been sent to " + s.HeartbeatHost
		step.Text = "The first one follows within a minute, unless `binnacle status` says why it is withheld."
		step.Setting = "binnacle receivers settings"
		return step
	default:
		step.Done = true
	}
	return f.withForm(step, f.Settings.HeartbeatFlag, formPath+"?set=heartbeat", "binnacle receivers settings --heartbeat-url URL")
}

func backupStep(f Facts) api.SetupStep {
	return api.SetupStep{
		ID:    "backups",
		Done:  f.HasBackup,
		Title: "No backup would outlast the data directory",
		Text: "Run `binnacle backup FILE` each night, and keep the file on another machine. " +
			"Or put the hourly backups on another disk: restart the manager with this flag.",
		Setting: "--backup-dir /mnt/backups",
	}
}

// coverageID is that of the step about services without a receiver.
const coverageID = "coverage"

func coverageStep(f Facts) api.SetupStep {
	names := slices.Sorted(maps.Values(f.Unheard))
	step := api.SetupStep{
		ID:    coverageID,
		Done:  len(names) == 0,
		Title: "Nobody is alerted for " + cmp.Or(services.List(names), "some services"),
		Text: "Each receiver is limited to other services. Add these names to the filter of one, or add a receiver without a filter. " +
			"The environment `-` stands for gateways that report none. Receivers of flags have `--alert-services` and `--alert-environments`.",
		Setting: "--alert-webhook slack=URL",
	}
	if f.Settings.ReadOnly == "" {
		step.Form = formPath
	}
	return step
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
