package main

import (
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/manager"
)

func addAlertFlags(f *pflag.FlagSet, o *manager.AlertOptions) {
	f.StringArrayVar(&o.Alertmanagers, "alertmanager-url", o.Alertmanagers, "base `URL` of an Alertmanager that gets the alerts; repeat it for each member of its cluster")
	f.StringVar(&o.AlertmanagerTokenFile, "alertmanager-token-file", o.AlertmanagerTokenFile, "`FILE` with a bearer token for the Alertmanagers")
	f.StringArrayVar(&o.Webhooks, "alert-webhook", o.Webhooks, "a webhook that gets the alerts, as `[FORMAT=]URL`; FORMAT is slack, teams or json (the default); repeat it for more")
	f.StringArrayVar(&o.WebhookFiles, "alert-webhook-file", o.WebhookFiles, "a webhook whose secret URL is in a file, as `[FORMAT=]FILE`; repeat it for more")
	f.DurationVar(&o.Repeat, "alert-repeat", o.Repeat, "`DURATION` after which webhooks hear again of an alert that still fires; 0 means never")
	f.StringVar(&o.PageURL, "alert-page-url", o.PageURL, "`URL` at which browsers reach the page; alerts link to it")
	f.StringVar(&o.Cluster, "alert-cluster", o.Cluster, "`NAME` of this cluster in alerts (default its id)")
	f.StringVar(&o.RulesFile, "alert-rules", o.RulesFile, "Prometheus rule `FILE` that replaces the built-in rules, which \"binnacle alert rules\" prints")
	f.DurationVar(&o.Interval, "alert-interval", o.Interval, "`DURATION` between evaluations of the alert rules")
}
