package main

import (
	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/manager"
)

func addAlertFlags(f *pflag.FlagSet, o *manager.AlertOptions) {
	f.StringArrayVar(&o.Alertmanagers, "alertmanager-url", o.Alertmanagers, "base `URL` of an Alertmanager to send alerts to; repeat it for each member of its cluster")
	f.StringVar(&o.AlertmanagerTokenFile, "alertmanager-token-file", o.AlertmanagerTokenFile, "`FILE` with a bearer token for the Alertmanagers")
	f.StringArrayVar(&o.Webhooks, "alert-webhook", o.Webhooks, "webhook to send alerts to, as `[FORMAT=]URL`; FORMAT is slack, teams, discord, telegram, googlechat, ntfy or json (the default); repeatable")
	f.StringArrayVar(&o.WebhookFiles, "alert-webhook-file", o.WebhookFiles, "webhook whose secret URL is in a file, as `[FORMAT=]FILE`; repeatable")
	f.StringArrayVar(&o.PagerDutyKeyFiles, "alert-pagerduty-key-file", o.PagerDutyKeyFiles, "`FILE` with the integration key of a PagerDuty service to send alerts to; repeatable")
	f.StringVar(&o.PagerDutyURL, "alert-pagerduty-url", o.PagerDutyURL, "`URL` of PagerDuty's Events API v2")
	f.StringArrayVar(&o.Email.To, "alert-email", o.Email.To, "e-mail `ADDRESS` to send alerts to, or several with commas; needs --alert-smtp-url; repeatable")
	f.StringVar(&o.Email.From, "alert-email-from", o.Email.From, "e-mail `ADDRESS` that alerts come from (default --alert-smtp-user)")
	f.StringVar(&o.Email.URL, "alert-smtp-url", o.Email.URL, "`URL` of the mail server: smtp://HOST for STARTTLS (port 587), smtps://HOST for TLS (465), or smtp+insecure://HOST for neither (25)")
	f.StringVar(&o.Email.User, "alert-smtp-user", o.Email.User, "`USER` that logs in to the mail server")
	f.StringVar(&o.Email.PasswordFile, "alert-smtp-password-file", o.Email.PasswordFile, "`FILE` with the password of --alert-smtp-user")
	f.StringVar(&o.Email.HELO, "alert-smtp-helo", o.Email.HELO, "full host `NAME` with which the manager greets the mail server (default the host name if it has a domain, else the sender's domain)")
	f.DurationVar(&o.Timeout, "alert-timeout", o.Timeout, "`DURATION` to wait for a receiver or the mail server to take a message")
	f.StringArrayVar(&o.Severities, "alert-severity", o.Severities, "lowest severity that a receiver gets, as `RECEIVER=SEVERITY`, such as pagerduty=critical; repeatable")
	f.StringArrayVar(&o.Groups, "alert-groups", o.Groups, "the only groups that a receiver hears of, as `RECEIVER=GROUPS`, such as slack-2=shop,partners; repeatable")
	f.StringArrayVar(&o.Services, "alert-services", o.Services, "the only services that a receiver hears of, as `RECEIVER=NAMES`, such as slack-2=shop,billing; !NAME excludes one; repeatable")
	f.StringArrayVar(&o.Environments, "alert-environments", o.Environments, "the only environments that a receiver hears of, as `RECEIVER=NAMES`, such as pagerduty=production; !NAME excludes one; repeatable")
	f.StringArrayVar(&o.Weekly, "alert-weekly", o.Weekly, "when a chat or a mailbox gets the weekly message, as `RECEIVER=TIME`, such as 'slack-1=mon 09:00 Europe/Berlin'; repeatable")
	f.DurationVar(&o.Repeat, "alert-repeat", o.Repeat, "`DURATION` after which an alert that is still firing is sent to webhooks and mailboxes again; 0 means never")
	f.StringVar(&o.PageURL, "alert-page-url", o.PageURL, "external `URL` of the web UI, for links in alerts")
	f.BoolVar(&o.FlagsOnly, "alert-flags-only", o.FlagsOnly, "ignore the receivers, the heartbeat and the address for links that admins have stored, and refuse new ones")
	f.StringVar(&o.Cluster, "alert-cluster", o.Cluster, "`NAME` of this cluster in alerts (default its id)")
	f.StringArrayVar(&o.Marks, "mark", o.Marks, "`MARK` of an endpoint, such as 'vital POST /orders service=shop environment=production' or 'optional /home backend=offers'; "+
		"without names it holds for all services; repeatable; in the environment variable, put one on each line")
	f.StringArrayVar(&o.Thresholds, "alert-threshold", o.Thresholds, "`CONDITION` of an alert on traffic, such as 'requests below 10 in 5m route=POST /checkout service=shop severity=critical'; "+
		"without names it holds for each service; repeatable; in the environment variable, put one on each line")
	f.StringVar(&o.RulesFile, "alert-rules", o.RulesFile, "Prometheus rule `FILE` that replaces the built-in rules, which \"binnacle alert rules\" prints")
	f.DurationVar(&o.Interval, "alert-interval", o.Interval, "`DURATION` between evaluations of the alert rules")
}

func addHeartbeatFlags(f *pflag.FlagSet, o *manager.HeartbeatOptions) {
	f.StringVar(&o.URL, "alert-heartbeat-url", o.URL, "`URL` of a watchdog, such as Healthchecks, Uptime Kuma or Gatus, to call each minute while the manager can alert")
	f.StringVar(&o.URLFile, "alert-heartbeat-url-file", o.URLFile, "`FILE` with the secret URL of the watchdog")
	f.StringVar(&o.TokenFile, "alert-heartbeat-token-file", o.TokenFile, "`FILE` with a bearer token for the watchdog, which Gatus needs")
}
