// Code generated from the OpenAPI description by `make reference`. DO NOT EDIT.

/** APIKey describes an API key without its value. */
export interface APIKey {
  name: string;
  roles: string[] | null;
  /** `issued` is false for a key from a configuration file. */
  issued: boolean;
  revoked: boolean;
  /** `changed` is when it was issued or revoked. */
  changed?: string;
  expires?: string;
  /** `state` is valid, revoked or expired. */
  state?: APIKeyState;
}

/** APIKeyRevocation is the body of POST /v1/groups/{group}/api-keys/revoke. It identifies a key by either its name or its value. */
export interface APIKeyRevocation {
  name?: string;
  secret?: string;
}

/** APIKeyState says whether nodes accept an API key. */
export type APIKeyState = "valid" | "revoked" | "expired";

/** APIKeys is the response of GET /v1/groups/{group}/api-keys. */
export interface APIKeys {
  /** `items` are sorted by name. They include the keys in the group's current revision, and up to 1,000 that have expired within 30 days. */
  items: APIKey[] | null;
  /** `coverage` is that of the latest change of a key. */
  coverage: Coverage;
}

/** Acknowledgement says that somebody is working on an incident. Receivers get no repeats while it holds. */
export interface Acknowledgement {
  by: string;
  at: string;
  note?: string;
  /** `severity` is that of the incident at the time. A higher one ends the acknowledgement, and so does an episode that is announced later. */
  severity: Severity;
  /** `version` changes with each acknowledgement. Send it as If-Match. */
  version?: string;
}

/** AcknowledgementRequest is the body of POST /v1/incidents/{id}/acknowledgement. */
export interface AcknowledgementRequest {
  note?: string;
}

/** Activity holds live request rates, errors and latency. A null *Activity means that there is no data. With zero requests, its ratio and latency are null. */
export interface Activity {
  /** `window` is the length of the sliding window in seconds. */
  window: number;
  requests: number;
  requests_per_second: number;
  /** `errors` counts 5xx answers, time-outs and transport failures. */
  errors: number;
  error_ratio: number | null;
  client_errors: number;
  limited: number;
  /** `incomplete` counts the failures with a status below 400, such as a merge that lacks a part. */
  incomplete?: number;
  latency: Latency | null;
  /** `requests_total` counts since enrollment, over restarts. */
  requests_total: number;
  last_seen?: string;
}

/** ActivityBy names what an activity listing is keyed by. */
export type ActivityBy = "cluster" | "group" | "node" | "backend" | "node,backend" | "endpoint" | "revision" | "backend_name" | "service";

/** ActivityList answers GET /v1/activity. */
export interface ActivityList {
  by: ActivityBy;
  window: number;
  /** `time` is where the window ends. It advances every two seconds. `by` node and backend, it advances every ten seconds for a five-minute window, and every minute for a one-hour window. */
  time: string;
  rows: ActivityRow[] | null;
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** ActivityRow is one row of GET /v1/activity. Only the keys that the list is grouped by are set. */
export interface ActivityRow {
  node?: string;
  backend?: string;
  group?: string;
  method?: string;
  route?: string;
  revision?: number;
  activity: Activity | null;
  /** `display_name` is what people call the service of its group, if the rows are by group, such as "shop (staging)". */
  display_name?: string;
}

/** AftermathState says whether a failed deploy still needs attention, or why not. */
export type AftermathState = "bad" | "recovered" | "dismissed" | "accepted" | "superseded";

/** Alert is one result of an alert rule. Its labels identify it. */
export interface Alert {
  labels: Record<string, string>;
  annotations: Record<string, string>;
  /** `since` is when the rule first gave this result. */
  since: string;
  /** `redundant` is set by the built-in rules that apply a fixed threshold to what incidents report. Such an alert goes to Alertmanager and JSON webhooks. People are told of it only while its harm lasts, and no incident covers it. */
  redundant?: boolean;
  /** `silenced_by` has the ids of the silences that match it now. */
  silenced_by?: string[];
  /** `open_at` names the receivers that have heard of it, and not yet of its end. */
  open_at?: string[];
}

/** AlertReceiver is the state of an Alertmanager, a webhook, a mailbox or a PagerDuty service. */
export interface AlertReceiver {
  /** `name` is the format and a number, such as slack-1, unless it is stored. */
  name: string;
  /** `host` is the host of its URL. The rest of the URL is a secret. */
  host: string;
  /** `severity` is the lowest that it gets, and `groups` are those that it hears of, with commas. Empty means all. */
  severity?: Severity;
  /** `severity` is the lowest that it gets, and `groups` are those that it hears of, with commas. Empty means all. */
  groups?: string;
  /** `services` and `environments` limit it likewise. An exclamation mark before a name excludes it. */
  services?: string;
  /** `services` and `environments` limit it likewise. An exclamation mark before a name excludes it. */
  environments?: string;
  /** `weekly` is when it gets the weekly message, such as "mon 09:00 Europe/Berlin". */
  weekly?: string;
  /** `groups_left_out` lists the groups that those names do not select, with commas. A hyphen stands for the unnamed one. */
  groups_left_out?: string;
  /** `hint` says what is probably wrong with its URL or its filters. */
  hint?: string;
  /** `waiting` counts the alerts that are due and not yet delivered. */
  waiting: number;
  /** `unreached` counts the critical ones among them that no receiver has taken for two minutes. They stop the heartbeat. */
  unreached?: number;
  /** `spared` counts those of `unreached` whose environment each pager leaves out. They page nobody, and stop no heartbeat. */
  spared?: number;
  /** `last_delivery` is when its present address last accepted a message or a test. If `error` is empty too, no call was made. */
  last_delivery?: string;
  /** `error` says why the last attempt failed. It is empty after a success. */
  error?: string;
  /** `notice` says what a test message lacked, such as a link. Only the outcome of a test has it. */
  notice?: string;
  /** `format` is that of its messages, such as slack or email. */
  format?: string;
  /** `flag` names the flag that gives it, which may also be a variable or a key of the manager's file. It is empty for a stored receiver. */
  flag?: string;
}

/** A list of AlertReceiver objects. */
export interface AlertReceiverList {
  items: AlertReceiver[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** AlertSettings are the heartbeat, the address for links, and the time zone of messages. */
export interface AlertSettings {
  /** `page_url` is where browsers reach the web UI. Messages link to it. */
  page_url?: string;
  /** `time_zone` is that of the times in messages, such as Europe/Berlin. Empty means UTC. */
  time_zone?: string;
  /** `heartbeat_host` is the host of the watchdog's URL, whose rest is a secret. */
  heartbeat_host?: string;
  /** `last_heartbeat` is when the watchdog last accepted one. `heartbeat_error` says why the last call failed. */
  last_heartbeat?: string;
  /** `last_heartbeat` is when the watchdog last accepted one. `heartbeat_error` says why the last call failed. */
  heartbeat_error?: string;
  /** `heartbeat_withheld` says why the manager sends no heartbeats at present, so that the watchdog raises its alarm. */
  heartbeat_withheld?: string;
  /** `page_url_flag` and `heartbeat_flag` name the flag that decides a setting. It then cannot be changed. */
  page_url_flag?: string;
  /** `page_url_flag` and `heartbeat_flag` name the flag that decides a setting. It then cannot be changed. */
  heartbeat_flag?: string;
  /** `read_only` says why neither these settings nor receivers can be saved. It is empty if they can. */
  read_only?: string;
  /** `silent` says why a restored manager holds back alerts and heartbeats, as the rest of a sentence that begins with "This manager". It is empty if it does send them. */
  silent?: string;
  /** `version` changes with what is stored. Send it as If-Match. */
  version?: string;
}

/** AlertSettingsChange is the body of PATCH /v1/alert-settings. A field that is missing keeps its setting, and an empty one removes it. */
export interface AlertSettingsChange {
  page_url?: string;
  time_zone?: string;
  /** `heartbeat_url` is called each minute while the manager can alert. No response has it. */
  heartbeat_url?: string;
  /** `heartbeat_token` is a bearer token for that URL, and is only taken together with it. */
  heartbeat_token?: string;
}

/** Alerts is the answer of GET /v1/alerts. */
export interface Alerts {
  /** `firing` lists the alerts that fire now, the most severe first. */
  firing: Alert[];
  receivers: AlertReceiver[];
  /** `silent` says that a restored manager sends only the alerts of the groups that have reported to it. */
  silent?: boolean;
  /** `heard` has those groups. */
  heard?: string[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** An AtOnceReason says why a rollout without a strategy goes to all nodes at once. */
export type AtOnceReason = "way_back" | "restore" | "first_revision" | "unchanged" | "no_nodes" | "no_requests";

/** AuditList is the response to GET /v1/audit. */
export interface AuditList {
  items: AuditRecord[];
  /** `other_logs` names the managers of the group whose records are left out, such as "a (leader), c". */
  other_logs?: string;
  /** `more` is set if the limit has left out older records that match. */
  more?: boolean;
}

/** AuditRecord is one line of the audit log: a change, or a call that was refused, with who made it. */
export interface AuditRecord {
  /** `seq` rises by one with each record. */
  seq: number;
  time: string;
  /** `actor` is the name of the caller: a token's name, a person's, or "anonymous". */
  actor: string;
  role?: string;
  /** `token` is the id of the token that the caller used, or that the session belongs to. */
  token?: string;
  /** `session` is the id of the session, for somebody who had logged in. */
  session?: string;
  /** `from` is the caller's address, as the manager saw it. */
  from?: string;
  /** `action` is the route, such as "POST /v1/nodes/{id}/drain", or what the manager did by itself, such as "automatic rollback". */
  action: string;
  /** `target` is what the call was about, such as "node gw-2". */
  target?: string;
  /** `status` is the HTTP status of the answer. */
  status: number;
  /** `reason` says why a call was refused or failed. */
  reason?: string;
  /** `before` and `after` hold what the call changed, without secrets. */
  before?: Record<string, string>;
  /** `before` and `after` hold what the call changed, without secrets. */
  after?: Record<string, string>;
  /** `repeated` counts further refusals of the same kind that this record stands for. */
  repeated?: number;
  /** `manager` names the manager whose log has the record. It is set in lists of a manager group, and is not stored. `seq`, `prev` and `hash` refer to that log. */
  manager?: string;
  /** `description` says in a sentence who did what, and `change` has `before` and `after`, or the `reason`, as text. Both are set in lists, and are not stored. */
  description?: string;
  /** `description` says in a sentence who did what, and `change` has `before` and `after`, or the `reason`, as text. Both are set in lists, and are not stored. */
  change?: string;
  /** `prev` is the hash of the record before. */
  prev: string;
  /** `hash` is the SHA-256 of this record's line up to this field. */
  hash: string;
}

/** AuditVerdict is the answer to a check of the audit log. */
export interface AuditVerdict {
  ok: boolean;
  /** `records` is the number of records that are as they were written. */
  records: number;
  first?: number;
  last?: number;
  /** `head` is the hash of the last record. Keep it elsewhere: a log that does not contain it any more was rewritten. */
  head?: string;
  /** `fault` names the first record that is not as it was written. */
  fault?: string;
  /** `other_logs` is as in AuditList. Those logs were not checked. */
  other_logs?: string;
}

/** Availability is the share of a service's requests that were good in a range, whatever their latency. */
export interface Availability {
  group: string;
  /** `service` names the services of the group with their environments, such as "shop (production)". */
  service: string;
  since: string;
  until: string;
  /** `incomplete_since` is the start of the first gap. */
  incomplete_since?: string;
  /** `certainty` is set if a gap concerns the counts of a service. Those of consumers have only their finality. */
  certainty?: Certainty;
  /** `final` says that the range is over and still kept, that no report of it is missing, and that it shares no estimated gap with another range. */
  final: boolean;
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `requests` leaves out those that the gateway rejected, and those whose clients gave up. */
  requests: number;
  failed: number;
  /** `good` is the share of `requests` that did not fail, from 0 to 1. It is null without requests. */
  good: number | null;
  /** `unreported_seconds` is the time in which no gateway has reported to a manager that stored counts. `requests` that reached no gateway are in no count. */
  unreported_seconds: number;
  caveats: Caveats;
  /** `incidents` lists the five with the most failed requests in the range. Spent is their share of `failed`. */
  incidents: BudgetExpense[] | null;
  /** `outage` is the time in outage. */
  outage?: Outage;
  /** `uncounted` adds up that of all outages. */
  uncounted: number;
  /** `planned_failed` is the planned part of `failed`. `good_unplanned` is `good` without those requests. */
  planned_failed: number;
  /** `planned_failed` is the planned part of `failed`. `good_unplanned` is `good` without those requests. */
  good_unplanned: number | null;
  /** `planned_estimated` says that both are approximate, as when a silence has begun or ended during some harm. */
  planned_estimated?: boolean;
  /** `worst` lists up to 100 outages, critical and planned incidents, and those of `incidents`. Unplanned critical ones come first, by their time in outage and then by their requests. `more_incidents` counts those that it lacks. */
  worst: HarmfulIncident[] | null;
  /** `worst` lists up to 100 outages, critical and planned incidents, and those of `incidents`. Unplanned critical ones come first, by their time in outage and then by their requests. `more_incidents` counts those that it lacks. */
  more_incidents?: number;
  /** `declared_usual` lists the missing traffic that is no outage, because somebody has declared it usual. */
  declared_usual?: UsualAbsence[];
  /** `days` is set if the query asks for it. It begins with the service's first export. */
  days?: AvailabilityDay[];
}

/** AvailabilityDay is one day of a service. */
export interface AvailabilityDay {
  /** `date` is such as 2026-11-30, in the time zone of the query. `since` and `until` are the ends of its counts. */
  date: string;
  /** `date` is such as 2026-11-30, in the time zone of the query. `since` and `until` are the ends of its counts. */
  since: string;
  /** `date` is such as 2026-11-30, in the time zone of the query. `since` and `until` are the ends of its counts. */
  until: string;
  requests: number;
  failed: number;
  outage?: Outage;
}

/** AvailabilityList is the response to GET /v1/availability. */
export interface AvailabilityList {
  items: Availability[] | null;
  /** `lost` has the parts of the range whose counts a restore or damage has lost. A service that reported only then has no item. */
  lost?: UsageGap[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Backend is a service that nodes call. */
export interface Backend {
  id: string;
  address: string;
  port?: number;
  activity: Activity | null;
  /** `service` is the name of the service at this address, if the team or traces tell it. */
  service?: string;
  /** `callers` counts the nodes that called it in the window. */
  callers: number;
  /** `nodes` is the backend's row of the node x backend matrix; in an Overview only its cells with errors. */
  nodes?: ActivityRow[];
  /** `endpoints` are those whose requests called this backend, as far as the telemetry says so. */
  endpoints?: string[];
}

/** BackendDeploy is a new version of a backend, as the gateways of one service meet it. It gets no verdict. */
export interface BackendDeploy {
  /** `id` is that of the event that marks it. The data of that event lacks it. */
  id?: number;
  /** `group` is that of the gateways whose requests reach the backend. */
  group?: string;
  /** `backend` is its name, or its host if it has none. A name is qualified, as in "payroll/api", if another has had it first. */
  backend: string;
  version: string;
  previous_version?: string;
  /** `started` is the time that was recorded, or else that of the first traced request that reached the version. */
  started: string;
  /** `earliest` is set if traces have shown it. They are a sample, so it can have begun from this time on. */
  earliest?: string;
  /** `detected` is when the manager learned of it. */
  detected: string;
  /** `recorded_by` names who has recorded it. It is empty if only traces have shown it. */
  recorded_by?: string;
  /** `traces` says what they show of a record. It is empty if the backend reports no versions in its spans. */
  traces?: TracedState;
  /** `link` is an http or https URL, such as that of a pipeline's run. Its query is masked. */
  link?: string;
  /** `hosts` has the addresses at which the gateways call it. A service behind another backend has none. */
  hosts?: string[];
  /** `endpoints` lists up to 50 whose requests reach it, such as "GET /users/{id}". One without a method stands for all. `more_endpoints` counts the others. */
  endpoints?: string[];
  /** `endpoints` lists up to 50 whose requests reach it, such as "GET /users/{id}". One without a method stands for all. `more_endpoints` counts the others. */
  more_endpoints?: number;
  /** `traffic` compares the times before and after it. The data of its event lacks it. */
  traffic?: BackendDeployTraffic;
}

/** BackendDeploySide is the traffic from `since` to `until`. */
export interface BackendDeploySide {
  since: string;
  until: string;
  requests: number;
  /** `failed` counts server errors and missing responses, and `rejected` the responses with a 4xx status. */
  failed: number;
  /** `failed` counts server errors and missing responses, and `rejected` the responses with a 4xx status. */
  rejected: number;
  latency?: Latency;
  /** `certainty` is set unless the counts are exact. */
  certainty?: Certainty;
}

/** BackendDeployTraffic is the traffic of up to ten minutes on each side of a backend's deploy. The backend's previous and next deploys shorten those times. */
export interface BackendDeployTraffic {
  /** `text` says it in sentences, with what it lacks. */
  text: string;
  /** `of` is "calls" for the gateways' calls to the backend. It is "requests" for those of its endpoints, if the gateways do not call it themselves. */
  of?: string;
  /** `before` and `after` are missing if their time is not stored, or has not passed yet. */
  before?: BackendDeploySide;
  /** `before` and `after` are missing if their time is not stored, or has not passed yet. */
  after?: BackendDeploySide;
  /** `final` says that the numbers no longer change. */
  final?: boolean;
}

/** A list of Backend objects. */
export interface BackendList {
  items: Backend[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** BackendName is a service that gateways call, with the hosts at which it answers. */
export interface BackendName {
  name: string;
  hosts: NamedHost[] | null;
  /** `warnings` name the hosts that no gateway calls, and say what else keeps the name from holding. */
  warnings?: string[];
  /** `moved` is set only in the answer to a rename. It has the silences and marks that now have this name. */
  moved?: string[];
  /** `version` changes with the hosts that the team has given. It is empty if there are none. Send it as If-Match. */
  version?: string;
}

/** A list of BackendName objects. */
export interface BackendNameList {
  items: BackendName[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** BackendNameRequest is the body of PUT /v1/backend-names/{name}. */
export interface BackendNameRequest {
  /** `hosts` replaces those that the team has given. Each is HOST, HOST:PORT or a URL. */
  hosts: string[] | null;
}

/** BeginLogin is the body of POST /v1/login/device. */
export interface BeginLogin {
  /** `challenge` is the SHA-256, in base64url, of a secret that only this caller has. */
  challenge: string;
}

/** Brief says what is wrong in a headline and at most five labelled lines. Messages, the page and the command show it, and Summary is the same as one text. */
export interface Brief {
  /** `service` is set if the headline needs it: in a cluster with several, and if it names no endpoint. */
  service?: string;
  /** `headline` says what is broken and how badly, such as "all requests to POST /orders fail". */
  headline: string;
  /** `recovery` is the headline for its end, such as "POST /orders works again". It may be empty. */
  recovery?: string;
  /** `lines` are in the order of the labels. A line without a fact is left out. */
  lines?: BriefLine[];
}

/** BriefLabel stands before a line of a Brief. */
export type BriefLabel = "Impact" | "Cause" | "Change" | "Since" | "Time" | "Note";

/** BriefLine is one line of a Brief. Its text has no final period. */
export interface BriefLine {
  label: BriefLabel;
  text: Phrase[] | null;
}

/** BudgetDay is what one day has spent. */
export interface BudgetDay {
  /** `date` is such as 2026-11-30, in the time zone of the query. */
  date: string;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `spent` is the share of the whole range's budget that its bad requests are. */
  spent: number;
}

/** BudgetExpense is what an incident or a rollout has spent. */
export interface BudgetExpense {
  /** `id` is that of the incident or the rollout. */
  id: string;
  title: string;
  since: string;
  /** `bad` counts the failed and slow requests, and `spent` is their share of the budget. */
  bad: number;
  /** `bad` counts the failed and slow requests, and `spent` is their share of the budget. */
  spent: number;
  /** `estimated` says that other requests of the same time were bad too, so `bad` is an estimate. */
  estimated?: boolean;
}

/** BudgetReport says what has spent the budget of an objective. */
export interface BudgetReport {
  group: string;
  /** `name` is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}". */
  name: string;
  /** `target` is the percentage of requests that should be good. */
  target: number;
  /** `latency_seconds` is the longest that a good request takes, if there is a limit. */
  latency_seconds?: number;
  window_seconds: number;
  state: ObjectiveState;
  /** `since` is the start of the window, or the first report if that is later. */
  since: string;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `allowed` is how many of the requests may be bad. */
  allowed: number;
  /** `left` is the share of `allowed` that is not spent. It is negative if the objective is missed, and null without requests. */
  left: number | null;
  last_hour: Burn;
  last_five_minutes: Burn;
  /** `last_six_hours` begins on the hour. */
  last_six_hours: Burn;
  /** `burning_since` is the minute in which a fast burn began, at most an hour ago. */
  burning_since?: string;
  /** `last_report` is when a node last reported the objective. */
  last_report: string;
  /** `unreported_seconds` is the time in the window for which no node has reported. It adds nothing to the budget. */
  unreported_seconds: number;
  /** `incomplete_since` is set if reports of the window are late or lost. */
  incomplete_since?: string;
  /** `uncounted_nodes` is the number of the group's nodes that send telemetry, but count no objectives. They run another program or another file. */
  uncounted_nodes?: number;
  /** `service` names the services of the group with their environments, such as "shop (production)". */
  service?: string;
  /** `in_manager` says that it is set in the manager, and judged from the stored traffic. Only such an objective has `caveats`. */
  in_manager?: boolean;
  /** `in_manager` says that it is set in the manager, and judged from the stored traffic. Only such an objective has `caveats`. */
  caveats?: Caveats;
  /** `overrides` says that nodes report it, and so an objective of the same name in the manager has no effect. */
  overrides?: boolean;
  /** `outage` is that of its endpoints in the window. The budget can lack its harm. */
  outage?: Outage;
  /** `without_planned` says that the budget and the burn rates leave out planned harm. */
  without_planned?: boolean;
  /** `version` changes with the terms of an objective that is set in the manager. Send it as If-Match. */
  version?: string;
  /** `course` has the steps of the window that had requests, the oldest first. */
  course: BudgetStep[] | null;
  step_seconds: number;
  /** `incidents` and `rollouts` list up to 100 each, the costliest first. A request can count in several. */
  incidents: BudgetExpense[] | null;
  /** `incidents` and `rollouts` list up to 100 each, the costliest first. A request can count in several. */
  rollouts: BudgetExpense[] | null;
  /** `unexplained` counts the bad requests outside all incidents and rollouts. */
  unexplained: number;
  /** `consumers` lists the 100 with the most bad requests. It is empty for readers who may not see the group's consumers. */
  consumers: ConsumerBudget[] | null;
}

/** BudgetStep is the requests of the step that begins at `time`. */
export interface BudgetStep {
  time: string;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
}

/** Burn says how fast a budget was spent in some recent time. */
export interface Burn {
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `rate` is 1 if the budget would last exactly for its window. It is null without requests. */
  rate: number | null;
}

/** Caveats say what to know about verdicts that the manager has made from the stored traffic. */
export interface Caveats {
  /** `data_since` is set if the range begins before the first export that is kept, and is the time of that. */
  data_since?: string;
  /** `utc_days` says that only whole UTC days are kept of the start of the range, so its ends have moved to the nearest ones. */
  utc_days?: boolean;
  /** `unreported_estimated` says that the time without reports follows from the number of exports in an hour or a day. */
  unreported_estimated?: boolean;
  /** `backend_4xx` counts the failed requests for which a backend's 4xx became a 5xx. GET /v1/objectives leaves it out. */
  backend_4xx?: number;
  /** `backend_4xx_estimated` says that the calls cannot be matched exactly with the requests, as for an endpoint with several backends. */
  backend_4xx_estimated?: boolean;
  /** `untimed` counts the requests that are taken for quick, because no stock KrakenD has measured them. There are none from `timed_since` on. */
  untimed?: number;
  /** `untimed` counts the requests that are taken for quick, because no stock KrakenD has measured them. There are none from `timed_since` on. */
  timed_since?: string;
  /** `maybe_slow` counts further requests that can have been slow. KrakenD does not time incomplete responses apart from others, and they are taken to be the slowest. */
  maybe_slow?: number;
  /** `lacks` names the environments of its service that an objective does not cover, if its own gateways have stopped reporting or some have gone there, such as "shop (production)". */
  lacks?: string;
  /** `planned` counts the bad requests that an objective leaves out because they were planned. */
  planned?: number;
  /** `manager_absent_seconds` is the time in which no manager ran, and for which no later export has made up. It is no part of the unreported time. */
  manager_absent_seconds?: number;
  /** `unstored_seconds` is the same for the time in which the manager ran with a full disk. */
  unstored_seconds?: number;
  /** `lost_seconds` is the time whose counts a restore or damage has lost. */
  lost_seconds?: number;
  /** `spread_seconds` is the rest of those times, whose requests are counted but spread evenly. An outage in it can be missing from the time in outage. */
  spread_seconds?: number;
}

/** Certainty says how a count can differ from the true one. That of an exact count is empty. */
export type Certainty = "at_least" | "about";

/** Certificate describes a TLS certificate that a node has in use. */
export interface Certificate {
  /** `use` is "server" or "client". */
  use: string;
  file: string;
  /** `names` holds the first of its DNS names and IP addresses, or else its common name. */
  names?: string[];
  issuer?: string;
  /** `serial` is in hexadecimal. */
  serial: string;
  expires: string;
  /** `problem` says why the node ignores what is in the files now. It is empty if they hold this certificate. */
  problem?: string;
}

/** ClientCount is an estimate of one client's requests. The true number is between `count` and `count`+`error`. */
export interface ClientCount {
  address: string;
  count: number;
  error?: number;
  /** `key` is the name of the API key that identifies the client. `address` is then one of the addresses that used it. */
  key?: string;
}

/** ClientRanking lists the clients with the most requests of some kind. */
export interface ClientRanking {
  /** `total` is the exact number of such requests, by all clients. */
  total: number;
  /** `items` are sorted by Count, highest first. */
  items: ClientCount[] | null;
  /** `max_unlisted` is the most requests that a client outside `items` can have made. */
  max_unlisted: number;
}

/** Clients is the response of GET /v1/clients. */
export interface Clients {
  /** `since` is the start of the period, which ends now. */
  since: string;
  /** `busiest` counts all requests, and `rejected` those that the gateway refused on purpose. */
  busiest: ClientRanking;
  /** `busiest` counts all requests, and `rejected` those that the gateway refused on purpose. */
  rejected: ClientRanking;
  /** `unreachable` names the managers that did not respond. Their nodes are not counted. */
  unreachable?: string[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Cluster answers GET /v1/cluster. */
export interface Cluster {
  id: string;
  version: string;
  started: string;
  managers: Manager[] | null;
  /** `nodes` counts managed nodes by state; `unmanaged` counts the others. */
  nodes: Record<string, number> | null;
  /** `nodes` counts managed nodes by state; `unmanaged` counts the others. */
  unmanaged: number;
  activity: Activity | null;
  license: LicenseSummary;
  rollouts: Rollout[] | null;
  health: Health | null;
  /** `remotes` lists the remote engines that telemetry is sent to or read from. */
  remotes?: Remote[];
  /** `senders` counts the senders of telemetry. GET /v1/senders lists them. */
  senders?: SenderCounts;
  /** `grafana` is the address of the first dashboard, if the manager has --grafana-url. */
  grafana?: string;
  /** `notice` is the text of the manager's --notice, which the page shows above every view. */
  notice?: string;
  /** `commit` identifies the source of the manager's build. */
  commit?: string;
}

/** ClusterKey answers GET /v1/cluster-key. Keys are named by their fingerprints. */
export interface ClusterKey {
  /** `fingerprint` names the newest key. It is the last part of new join tokens. */
  fingerprint: string;
  /** `old` names the key that is being replaced. It is set while a rotation is open. */
  old?: string;
  /** `started` and `ended` are the times of the last rotation. */
  started?: string;
  /** `started` and `ended` are the times of the last rotation. */
  ended?: string;
  /** `managers` and `nodes` say who has moved to the newest key. */
  managers: KeyProgress;
  /** `managers` and `nodes` say who has moved to the newest key. */
  nodes: KeyProgress;
}

/** CollectLogin is the body of POST /v1/login/token. */
export interface CollectLogin {
  code: string;
  /** `verifier` is the secret behind the challenge. */
  verifier: string;
}

/** Comparison compares the canary with the control on one measure. */
export interface Comparison {
  /** `what` is compared: errors, client_errors_401, client_errors_403, client_errors_404, client_errors_other, slower_than_p50, slower_than_p99, incomplete, empty, redirects, failed_calls, or harmed for all bad responses together. */
  what: string;
  /** `endpoint` is "GET /users/{id}", empty for all traffic. */
  endpoint?: string;
  /** `threshold`, in seconds, is what "slow" means here. */
  threshold?: number;
  /** Query is PromQL that gives the numbers again; evaluate it at the verdict's time. */
  canary_query: string;
  control_query: string;
  canary: Sample;
  control: Sample;
  /** `baseline` is the group before the step; it counts only where that is said. */
  baseline?: Sample;
  /** `evidence` that the canary is worse, as an e-value: under equal quality it exceeds `needed` with a probability of at most 1/`needed`. */
  evidence: number;
  /** `evidence` that the canary is worse, as an e-value: under equal quality it exceeds `needed` with a probability of at most 1/`needed`. */
  needed: number;
  /** `upper` bounds the canary's share minus the control's, as a fraction of 1. */
  upper?: number;
  /** `result` is fail, pass, or inconclusive for too few requests. */
  result: VerdictResult;
  note?: string;
  /** `exact` is the newest test at a milestone of requests; only for the errors of all traffic. */
  exact?: ExactTest;
}

/** Condition is a notable fact about a node, in addition to its state. */
export interface Condition {
  /** `kind` is draining, flapping, gossip_conflict, identity_conflict, udp_blocked, lease_ended, over_seats, drifted, series_limit, not_ready, exempt, stranded, not_polling, revision_kept, state_unsaved, revocations_unsaved, unavailable, trusts_every_peer or proxy_not_listed. */
  kind: string;
  cause: string;
  since: string;
  /** `implied` is set if the node's Phase says it already, or is its cause. */
  implied?: boolean;
}

/** ConsumerBudget is the budget of one consumer's own requests. */
export interface ConsumerBudget {
  /** `consumer` is empty for all other requests, including those without a consumer. */
  consumer: string;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `allowed` is how many of the requests may be bad. */
  allowed: number;
  /** `left` is the share of `allowed` that is not spent. It is negative if the objective is missed, and null without requests. */
  left: number | null;
}

/** ConsumerErasure is the body of POST /v1/consumers/erase. */
export interface ConsumerErasure {
  consumer: string;
}

/** ConsumerExport answers GET /v1/consumers/export in JSON. Its fields are those of ConsumerList. */
export interface ConsumerExport {
  since: string;
  until: string;
  step?: number;
  incomplete_since?: string;
  /** `final` says that the range is over and still kept, that no report of it is missing, and that it shares no estimated gap with another range. */
  final: boolean;
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `rows` has all rows, the oldest step first. */
  rows: ConsumerRow[] | null;
}

/** ConsumerList answers GET /v1/consumers. It counts only requests with a verified consumer. */
export interface ConsumerList {
  /** `since` and `until` are the range that was read, whose ends are moved back to steps that are kept. */
  since: string;
  /** `since` and `until` are the range that was read, whose ends are moved back to steps that are kept. */
  until: string;
  /** `step` is the time that each row covers, in seconds, if the query has a step. */
  step?: number;
  /** `incomplete_since` is set if counts of the range are late or lost. Those before it are whole. */
  incomplete_since?: string;
  /** `final` says that the range is over and still kept, that no report of it is missing, and that it shares no estimated gap with another range. */
  final: boolean;
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `total` sums the range, whatever Show, Search and Limit are. */
  total: ConsumerUsage;
  /** `consumers`, `failing` and `new` are the numbers of consumers in `total`: all, those with failures, and those that are new. They are 0 unless the list is by consumer. */
  consumers: number;
  /** `consumers`, `failing` and `new` are the numbers of consumers in `total`: all, those with failures, and those that are new. They are 0 unless the list is by consumer. */
  failing: number;
  /** `consumers`, `failing` and `new` are the numbers of consumers in `total`: all, those with failures, and those that are new. They are 0 unless the list is by consumer. */
  new: number;
  /** `rows` leaves out keys without requests. `more` is the number of rows that Limit cut off. */
  rows: ConsumerRow[] | null;
  /** `rows` leaves out keys without requests. `more` is the number of rows that Limit cut off. */
  more: number;
  /** `notices` say how the route was interpreted, and name an unknown group, node, method or route. */
  notices?: QueryNotice[];
}

/** ConsumerReason counts the failures with one reason and status code. */
export interface ConsumerReason {
  /** `reason` is the identifier, such as unknown_key. */
  reason: string;
  /** `kind` is failed, rejected or abandoned. It does not depend on the status, so it is failed for a client error too. */
  kind: string;
  /** `text` is a short phrase, such as "unknown signing key". */
  text: string;
  status: number;
  count: number;
  /** `result` is client_error if the client got a backend's 4xx, and otherwise Kind. */
  result?: string;
}

/** ConsumerRow is the usage of one key. Only the keys that the list is grouped by are set. */
export interface ConsumerRow {
  consumer?: string;
  /** `others` marks the row without a name. It has the consumers beyond the bound, and erased ones. */
  others?: boolean;
  group?: string;
  method?: string;
  route?: string;
  node?: string;
  revision?: number;
  /** `time` is the start of the row's step. */
  time?: string;
  requests: number;
  /** `failures` counts the requests that were not served in full. It is the sum of `reasons`. */
  failures: number;
  /** `reasons` has the most frequent first. */
  reasons: ConsumerReason[] | null;
  /** `latency` leaves out limited requests, and is null if there are no others. */
  latency: Latency | null;
  /** `last_request` is the time of the row's last request. */
  last_request: string;
  /** `first_seen` and `last_seen` are the consumer's first and last request, at any endpoint and time. */
  first_seen?: string;
  /** `first_seen` and `last_seen` are the consumer's first and last request, at any endpoint and time. */
  last_seen?: string;
  /** `new` says that `first_seen` is in the range. */
  new?: boolean;
}

/** ConsumerUsage counts some requests. */
export interface ConsumerUsage {
  requests: number;
  /** `failures` counts the requests that were not served in full. It is the sum of `reasons`. */
  failures: number;
  /** `reasons` has the most frequent first. */
  reasons: ConsumerReason[] | null;
  /** `latency` leaves out limited requests, and is null if there are no others. */
  latency: Latency | null;
}

/** Coverage says which nodes of a group enforce a change of its credential list. */
export interface Coverage {
  /** `nodes` counts all nodes of the group except those that have left and cannot be serving. */
  nodes: number;
  confirmed: number;
  /** `missing` lists the first 100 of the other nodes, by name. */
  missing: MissingNode[] | null;
}

/** CreatedAPIKey is the response to NewAPIKey. `secret` is shown only here. */
export interface CreatedAPIKey {
  name: string;
  roles: string[] | null;
  /** `issued` is false for a key from a configuration file. */
  issued: boolean;
  revoked: boolean;
  /** `changed` is when it was issued or revoked. */
  changed?: string;
  expires?: string;
  /** `state` is valid, revoked or expired. */
  state?: APIKeyState;
  secret: string;
  coverage: Coverage;
  /** `protects_nothing` is set if no endpoint that the group serves asks for a key. */
  protects_nothing?: boolean;
}

/** CreatedRevision is the response to a push. `existing` is true when the same bytes were a revision already. */
export interface CreatedRevision {
  number: number;
  sha256: string;
  group: string;
  parent: number;
  author?: string;
  message?: string;
  created: string;
  /** `bytes` is the size of the configuration as pushed. */
  bytes: number;
  /** `warnings` came up in validation without refusing the revision; one says so when the build was not tried. */
  warnings?: Fault[];
  /** `source` says what the configuration was made from: yaml, toml or template. It is empty when nodes get the text that was written. */
  source?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit_url?: string;
  /** `state` is set only in the list of a group's revisions. */
  state?: RevisionState;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  left_out_by?: string;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  base?: number;
  existing: boolean;
  /** `replaces` is the revision that was the current one, or is it after a dry run. */
  replaces?: number;
  /** `left_out` lists the drafts whose changes the file lacks, oldest first. A push for a rollout leaves them out once that is accepted. */
  left_out?: LeftOutDraft[];
  /** `undoes` lists the changes by others that the group runs, and that a rollout of the file takes off the nodes. A push for a rollout leaves that to the rollout. */
  undoes?: LeftOutDraft[];
  impacts?: Impact[];
  /** `more_impacts` counts those that did not fit into the list. */
  more_impacts?: number;
}

/** CreatedToken answers POST /v1/tokens; `secret` is shown this once. */
export interface CreatedToken {
  id: string;
  /** "join" or "api" */
  kind: string;
  name?: string;
  /** `role` and `rights` are set for API tokens. */
  role?: string;
  /** `role` and `rights` are set for API tokens. */
  rights?: string[];
  /** `group` is the one that a join token admits to. Without one, it admits to all groups. */
  group?: string;
  created: string;
  expires?: string;
  /** `uses` counts enrollments; `uses_max` 0 means no limit. */
  uses: number;
  /** `uses` counts enrollments; `uses_max` 0 means no limit. */
  uses_max: number;
  /** `short_lived` is set for a join token whose nodes are forgotten soon after they leave or are lost. */
  short_lived?: boolean;
  /** `created_by` is the id of the API token that created this one, if known. */
  created_by?: string;
  /** `declared` is set for a token from a file in the manager's --credentials-dir. `created` is then the file's time, and uses are not counted. */
  declared?: boolean;
  secret: string;
}

/** CredentialChange is the response to a change of a credential list. */
export interface CredentialChange {
  /** `changed` counts the entries that were not already as requested. */
  changed: number;
  coverage: Coverage;
  warning?: string;
}

/** Declaration makes all senders with one service.name unmanaged gateways. */
export interface Declaration {
  service: string;
  /** `group` is the group in which they count at present. That of a proxy begins with "proxy:". */
  group: string;
  position: string;
  since: string;
  /** `environment` is set only for a group that the manager has derived. Its `position` is "derived". */
  environment?: string;
  /** `version` changes with the group and the position that were declared. Send it as If-Match. */
  version?: string;
}

/** DeclarationRequest is the body of PUT /v1/senders/declarations/{service}. */
export interface DeclarationRequest {
  /** `group` defaults to a name made from that of the service. */
  group?: string;
  /** `position` is "front" for a proxy in front of other gateways, which totals leave out, or "beside" for a gateway with traffic of its own. The default, "auto", means front while there are other gateways. */
  position?: string;
}

/** Dependency is a call behind a backend that a sample of traces shows. It has no rate. */
export interface Dependency {
  /** `group` and `backend` are those of the gateway's call, as the counts have them. */
  group?: string;
  /** `group` and `backend` are those of the gateway's call, as the counts have them. */
  backend: string;
  /** `from` is the calling service. It is empty for the backend itself. */
  from?: string;
  /** `to` is a service, or else a kind of call such as "PostgreSQL". `address` is then where that went, if spans say so. */
  to: string;
  /** `to` is a service, or else a kind of call such as "PostgreSQL". `address` is then where that went, if spans say so. */
  address?: string;
  /** `traces` counts those of the `examined` traces that have the call. `trace_id` is one of them. */
  traces: number;
  /** `traces` counts those of the `examined` traces that have the call. `trace_id` is one of them. */
  examined: number;
  /** `traces` counts those of the `examined` traces that have the call. `trace_id` is one of them. */
  trace_id: string;
}

/** DependencyList answers GET /v1/dependencies. */
export interface DependencyList {
  items: Dependency[] | null;
  /** `unexamined` counts the named backends whose traces were not read. */
  unexamined?: number;
}

/** Deploy is a change of unmanaged gateways that their exports have shown. */
export interface Deploy {
  /** `id` is that of the event that marks it. The data of that event lacks it. */
  id?: number;
  group?: string;
  service: string;
  /** `version` is the service.version of the new processes. A restart has the same `previous_version`. */
  version?: string;
  /** `version` is the service.version of the new processes. A restart has the same `previous_version`. */
  previous_version?: string;
  /** `started` is the start of the first new process, and `detected` is when the manager noticed the deploy. */
  started: string;
  /** `started` is the start of the first new process, and `detected` is when the manager noticed the deploy. */
  detected: string;
  /** `renewed` is set if new processes were replaced in turn before the verdict. The verdict is then about those that have started since. */
  renewed?: string;
  /** `result` and `decided` are missing until the verdict is final. `reason` then says what it waits for. */
  result?: VerdictResult;
  /** `result` and `decided` are missing until the verdict is final. `reason` then says what it waits for. */
  decided?: string;
  /** `result` and `decided` are missing until the verdict is final. `reason` then says what it waits for. */
  reason?: string;
  /** `crash_loop` says that it has failed because its processes keep restarting. */
  crash_loop?: boolean;
  /** `cut_short` says that the next deploy began before the verdict, or before the end of its follow-up. Later deploys are then compared with the version before this one. */
  cut_short?: boolean;
  /** `control` is "nodes" if the old processes were compared over the same time, and "before" if the time before the deploy took their place. */
  control?: string;
  /** `harm` lists up to 20 findings that have failed the deploy, the largest first. `shared` lists up to 20 that do not count, because the old processes had them too. */
  harm?: DeployFinding[];
  /** `harm` lists up to 20 findings that have failed the deploy, the largest first. `shared` lists up to 20 that do not count, because the old processes had them too. */
  shared?: DeployFinding[];
  /** `excused` lists up to 40 endpoints whose requests fail but do not count, each with its reason. It includes the shared ones. `more_excused` counts the others. */
  excused?: DeployFinding[];
  /** `excused` lists up to 40 endpoints whose requests fail but do not count, each with its reason. It includes the shared ones. `more_excused` counts the others. */
  more_excused?: number;
  /** `follow_up` is set if the deploy has failed only for harm that can have been meant. */
  follow_up?: DeployFollowUp;
  /** `notices` lists up to 20 endpoints whose steady 401s and 403s have stopped. They fail no deploy. */
  notices?: DeployFinding[];
  /** `seen` is set with the verdict. Those of earlier versions lack it. */
  seen?: DeploySeen;
  /** `display_name` is what people call the service of its group, such as "shop (staging)". */
  display_name?: string;
  /** `aftermath` is set if it has failed, unless for a crash loop. It never changes the verdict. */
  aftermath?: DeployAftermath;
  /** `of_backend` is set if a backend was deployed, and not the gateways. `service` is then the backend, and it never has a verdict. A list has such deploys only on request. */
  of_backend?: BackendDeploy;
}

/** DeployAftermath is what has become of a failed deploy. */
export interface DeployAftermath {
  state: AftermathState;
  since: string;
  /** `text` says it in a sentence. */
  text: string;
}

/** DeployEndpoint is the traffic of one endpoint before and after a deploy. */
export interface DeployEndpoint {
  endpoint: string;
  before: DeployTraffic;
  after: DeployTraffic;
}

/** DeployFinding is one way in which an endpoint does badly after a deploy. */
export interface DeployFinding {
  /** `endpoint` is "GET /users/{id}", "OPTIONS" for all preflights, or empty for harm that shows only in all traffic together. */
  endpoint?: string;
  /** `what` is failing, rejecting, slow, vanished, unanswered for preflights, or admitting if 401s and 403s have stopped. */
  what: string;
  /** `threshold`, in seconds, is what "slow" means for the endpoint. */
  threshold?: number;
  /** `new` and `old` count the requests of the new and the old processes. `new` is an estimate for a vanished endpoint. */
  new: Sample;
  /** `new` and `old` count the requests of the new and the old processes. `new` is an estimate for a vanished endpoint. */
  old: Sample;
  /** `why` says why an excused finding does not count. */
  why?: string;
}

/** DeployFollowUp is the judgment that goes on after endpoints have vanished or begun to reject requests. A job may have accepted those findings, and then needs to know whether there is other harm. */
export interface DeployFollowUp {
  /** `harm` lists up to 20 findings that came after the verdict. */
  harm?: DeployFinding[];
  /** `result` is the verdict on everything but the endpoints that have vanished or reject requests. `result` and `decided` are missing until it is final. `reason` then says what it waits for. */
  result?: VerdictResult;
  /** `result` is the verdict on everything but the endpoints that have vanished or reject requests. `result` and `decided` are missing until it is final. `reason` then says what it waits for. */
  decided?: string;
  /** `result` is the verdict on everything but the endpoints that have vanished or reject requests. `result` and `decided` are missing until it is final. `reason` then says what it waits for. */
  reason?: string;
}

/** A list of Deploy objects. */
export interface DeployList {
  items: Deploy[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** DeploySeen is the traffic on which a verdict rests. It has only requests that matched an endpoint. */
export interface DeploySeen {
  /** `text` says it in sentences. */
  text: string;
  /** `before` is the traffic of the replaced version from `before_since` to `before_until`. */
  before: DeployTraffic;
  /** `before` is the traffic of the replaced version from `before_since` to `before_until`. */
  before_since?: string;
  /** `before` is the traffic of the replaced version from `before_since` to `before_until`. */
  before_until?: string;
  /** `before_version` is that version. It is not the deploy's PreviousVersion if that never had a request, or was cut short. */
  before_version?: string;
  /** `after` is the traffic of the new processes from `after_since` to `after_until`. */
  after: DeployTraffic;
  /** `after` is the traffic of the new processes from `after_since` to `after_until`. */
  after_since?: string;
  /** `after` is the traffic of the new processes from `after_since` to `after_until`. */
  after_until?: string;
  /** `before_seconds` and `after_seconds` are the parts of those times in which the processes ran and were seen. A rate divides by them. Verdicts up to 0.9 lack them. */
  before_seconds?: number;
  /** `before_seconds` and `after_seconds` are the parts of those times in which the processes ran and were seen. A rate divides by them. Verdicts up to 0.9 lack them. */
  after_seconds?: number;
  /** `usual_endpoints` counts the endpoints that had requests before, and `called_endpoints` those of them that had some after. */
  usual_endpoints: number;
  /** `usual_endpoints` counts the endpoints that had requests before, and `called_endpoints` those of them that had some after. */
  called_endpoints: number;
  /** `endpoints` lists up to 40: those with findings, and then the busiest. `more_endpoints` counts the others. */
  endpoints?: DeployEndpoint[];
  /** `endpoints` lists up to 40: those with findings, and then the busiest. `more_endpoints` counts the others. */
  more_endpoints?: number;
}

/** DeployTraffic counts requests on one side of a deploy. */
export interface DeployTraffic {
  requests: number;
  /** `failed` counts server errors and incomplete responses, and `rejected` the responses with a 4xx status. */
  failed: number;
  /** `failed` counts server errors and incomplete responses, and `rejected` the responses with a 4xx status. */
  rejected: number;
  latency?: Latency;
}

/** DeviceLogin says how a person confirms a login on any device. */
export interface DeviceLogin {
  /** `url` is where the person goes and types `user_code`. `full_url` holds both, where the identity provider has one. */
  url: string;
  /** `url` is where the person goes and types `user_code`. `full_url` holds both, where the identity provider has one. */
  user_code: string;
  /** `url` is where the person goes and types `user_code`. `full_url` holds both, where the identity provider has one. */
  full_url?: string;
  expires: string;
  /** `code` collects the token, together with the secret behind the challenge. */
  code: string;
}

/** Diff is the structural difference between two configurations, with the traffic of what it touches. */
export interface Diff {
  group: string;
  from: number;
  to: number;
  /** `traffic_from` and `traffic_to` bound the traffic shown: 24 hours. */
  traffic_from: string;
  /** `traffic_from` and `traffic_to` bound the traffic shown: 24 hours. */
  traffic_to: string;
  endpoints: EndpointDiff[] | null;
  /** `service` lists what differs outside of endpoints, by key or namespace. */
  service: FieldDiff[] | null;
  /** `lines` is a unified diff where the format has no structure to compare. */
  lines?: string;
  /** `removes_traffic` is true when an endpoint with traffic is removed. */
  removes_traffic: boolean;
  /** `note` says what is missing, such as traffic that could not be read. */
  note?: string;
  impacts?: Impact[];
  /** `more_impacts` counts those that did not fit into the list. */
  more_impacts?: number;
}

/** DifferingValue is a value of one dimension that explains a TrafficDifference. */
export interface DifferingValue {
  /** `by` is the dimension, and `row` the value's traffic in the range. A backend's counts are calls. */
  by: string;
  /** `by` is the dimension, and `row` the value's traffic in the range. A backend's counts are calls. */
  row: TrafficRow;
  expected: number;
  count: number;
  /** `share` is its part of the change, up to 1. */
  share: number;
}

/** Draft is a revision that was stored without a rollout, and that an edit carries. */
export interface Draft {
  revision: number;
  author?: string;
  message?: string;
  /** `harms` lists its effects that need consent, and that the edit keeps. Each begins with a verb. */
  harms?: string[];
  /** `undone` is set if the result of the edit lacks all or part of its change. */
  undone?: boolean;
  /** `blocks` is set if the group refuses a rollout of the edit for those harms, whatever its consent. */
  blocks?: boolean;
}

/** DurationBucket counts the requests that took more than `over` seconds, and at most `up_to`. */
export interface DurationBucket {
  over: number;
  /** `up_to` is missing in a bucket without an upper bound. */
  up_to?: number;
  requests: number;
}

/** DurationRange is a range of seconds. A bound of zero is none. */
export interface DurationRange {
  min?: number;
  max?: number;
}

/** Edited answers an edit. */
export interface Edited {
  number: number;
  sha256: string;
  group: string;
  parent: number;
  author?: string;
  message?: string;
  created: string;
  /** `bytes` is the size of the configuration as pushed. */
  bytes: number;
  /** `warnings` came up in validation without refusing the revision; one says so when the build was not tried. */
  warnings?: Fault[];
  /** `source` says what the configuration was made from: yaml, toml or template. It is empty when nodes get the text that was written. */
  source?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit_url?: string;
  /** `state` is set only in the list of a group's revisions. */
  state?: RevisionState;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  left_out_by?: string;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  base?: number;
  /** `unchanged` says that the edit changed nothing. Revision is the current one then. */
  unchanged: boolean;
  impacts?: Impact[];
  /** `more_impacts` counts those that did not fit into the list. */
  more_impacts?: number;
  /** `drafts` lists the revisions that were stored without a rollout and that the edit carries, oldest first. */
  drafts?: Draft[];
  /** `drops` lists the protections of the current revision that the result lacks, and that no node has yet. */
  drops?: Impact[];
  /** `diff` compares what the group should run with the result. */
  diff?: Diff;
  /** `rollout` brings the edit to the nodes, together with others of the same time. */
  rollout?: Rollout;
  /** `preview` is the one that a dry run with preview=true has started. */
  preview?: Preview;
}

/** Endpoint summarizes one endpoint of a configuration. */
export interface Endpoint {
  method: string;
  path: string;
  backends: EndpointBackend[] | null;
  /** `timeout` is as written, such as "3s". */
  timeout?: string;
  /** `rate_limit` is for people, such as "100/s, 5/s per client". It holds for each node, unless it says "for the group" or "in Redis". */
  rate_limit?: string;
  /** `access` is for people: "anyone" without a token check, else such as "token, roles admin". */
  access: string;
  activity: Activity | null;
}

/** EndpointBackend is one call that an endpoint makes. */
export interface EndpointBackend {
  hosts: string[] | null;
  url_pattern: string;
}

/** EndpointChange is a revision that changed an endpoint, compared with its parent. */
export interface EndpointChange {
  revision: number;
  created: string;
  author?: string;
  message?: string;
  /** `change` is added, removed or changed. */
  change: string;
  fields?: FieldDiff[];
}

/** EndpointChanges answers GET /v1/groups/{group}/changes?method=&route=. */
export interface EndpointChanges {
  /** `items` has the newest first. */
  items: EndpointChange[] | null;
  /** `oldest` is set if the search stopped early. It is the oldest revision that was examined. */
  oldest?: number;
}

/** EndpointDiff is one endpoint that differs. */
export interface EndpointDiff {
  /** `endpoint` is "GET /users/{id}". */
  endpoint: string;
  /** `change` is added, removed or changed. */
  change: string;
  /** `fields` lists what changed, backends included: "/backend/0/host". */
  fields?: FieldDiff[];
  /** `traffic` is null when there was none to read. */
  traffic: Traffic | null;
}

/** EndpointList answers GET /v1/groups/{g}/endpoints. */
export interface EndpointList {
  revision: number;
  items: Endpoint[] | null;
}

/** EndpointUse is the use of one endpoint. */
export interface EndpointUse {
  /** `endpoint` is "GET /users/{id}". */
  endpoint: string;
  requests: number;
  /** `rejected` counts those that got a 4xx status. */
  rejected: number;
  /** `last_request` is the start of a step, whose length grows with its age from ten seconds to a day. It is missing if only a remote engine has the requests. */
  last_request?: string;
  /** `durations` has the requests that were served in full, the fastest first. Empty buckets are left out. */
  durations?: DurationBucket[];
}

/** Event is one entry of the event log. */
export interface Event {
  /** `id` rises with time within a cluster. */
  id: number;
  time: string;
  /** `kind` is dotted, e.g. "node.joined"; docs list them. */
  kind: string;
  group?: string;
  node?: string;
  /** `node_name` is what the node was called then. */
  node_name?: string;
  /** `actor` is a token's name, a node's id or "manager". */
  actor: string;
  message: string;
  data?: unknown;
  /** `groups` has those of the services that it is about, also the empty one of a cluster's first service. `display_name` is what people call them. Both are set in responses, and are not stored. */
  groups?: string[];
  /** `groups` has those of the services that it is about, also the empty one of a cluster's first service. `display_name` is what people call them. Both are set in responses, and are not stored. */
  display_name?: string;
}

/** EventList is the response to GET /v1/events. */
export interface EventList {
  items: Event[] | null;
  /** `notices` are as in List. */
  notices?: QueryNotice[];
  /** `more` is set if the limit has left out events that match. */
  more?: boolean;
}

/** ExactTest is the test of errors that is made once at a milestone of requests. */
export interface ExactTest {
  canary: Sample;
  control: Sample;
  /** `fails_from` is the smallest number of bad requests at which the canary fails, given those of the control. It exceeds the canary's requests if no number would fail it. */
  fails_from: number;
  failed?: boolean;
  /** `alpha` is the highest probability that an equally good canary fails under traffic like that of the previous hours. `ceiling` is that probability in the worst case. */
  alpha: number;
  /** `alpha` is the highest probability that an equally good canary fails under traffic like that of the previous hours. `ceiling` is that probability in the worst case. */
  ceiling: number;
  /** `usual` is the share of errors that the test was made for, `power` the probability that it detects an error rate 2 points higher; 0 where neither was needed. */
  usual?: number;
  /** `usual` is the share of errors that the test was made for, `power` the probability that it detects an error rate 2 points higher; 0 where neither was needed. */
  power?: number;
}

/** ExampleResult is the result of one item of an endpoint's @examples. It holds no values of requests or responses. */
export interface ExampleResult {
  /** `endpoint` is as in PreviewEndpoint. */
  endpoint: string;
  /** `name` is the example's name, or else its number, such as "#2". */
  name: string;
  outcome: string;
  /** `detail` says why the example has failed or is untested. */
  detail?: string;
  /** `live` says that a backend has really responded. */
  live?: boolean;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** Fault is one reason why a configuration is refused. */
export interface Fault {
  /** `stage` is parse, schema, init or build, or advice for a warning that no check fails on. */
  stage: string;
  /** `file` names one of the Sources. It is empty for the configuration itself. */
  file?: string;
  /** `line` and `column` are 1-based, 0 when unknown. */
  line?: number;
  /** `line` and `column` are 1-based, 0 when unknown. */
  column?: number;
  /** `path` is a JSON pointer (RFC 6901), empty when unknown. */
  path?: string;
  /** `message` says what is expected there. It holds no value of the configuration, so that anybody may read it. */
  message: string;
  /** `detail` says the same with the values that the file has. It is empty where there are none, and for all who may not read the configuration. */
  detail?: string;
}

/** FieldDiff is one value that differs. `before` or `after` is empty when the value is on one side only; long values are cut. */
export interface FieldDiff {
  path: string;
  before?: string;
  after?: string;
}

/** GapCause says why reports are missing. */
export type GapCause = "late" | "unclosed" | "missing" | "unreplicated" | "restored" | "damaged" | "refused" | "undated" | "clock" | "estimated" | "stopped" | "unstored";

/** GitLink is the body of PUT /v1/groups/{g}/git. */
export interface GitLink {
  /** `url` is the web address where the group's configuration is changed. */
  url: string;
}

/** Group is a set of nodes that share a configuration. */
export interface Group {
  name: string;
  /** `format` is "krakend" or "opaque". */
  format: string;
  /** `desired` is what nodes of the group should run; 0 is their own file. */
  desired: number;
  /** `current` is the revision that the next edit changes; 0 if there is none. */
  current?: number;
  /** `target` is what the group runs once its rollouts have completed, and what a new rollout replaces. */
  target?: number;
  /** `git` is the web address of a group that is managed in git. Such a group takes pushes and refuses edits. */
  git?: string;
  /** `require_preview` is set if each rollout needs a preview, and consent to any harm that it finds. */
  require_preview?: boolean;
  /** `preview_live_calls` is set if the required preview may repeat reads against backends. */
  preview_live_calls?: boolean;
  /** `settings_version` changes with `git`, `require_preview` and `preview_live_calls`. Send it as If-Match when you set one of those. */
  settings_version?: string;
  /** `set_aside` is a revision whose rollout was refused, and which waits for a decision; 0 if there is none. */
  set_aside?: number;
  /** `rollback_to` is the revision that a rollback leads to; 0 if there is none. */
  rollback_to?: number;
  revisions: number;
  nodes: number;
  activity: Activity | null;
}

/** A list of Group objects. */
export interface GroupList {
  items: Group[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** GroupShares is the response of GET /v1/groups/{group}/shares. */
export interface GroupShares {
  /** `items` are sorted by path, method, backend and node name. */
  items: NodeShare[] | null;
  /** `unreachable` names the managers that did not respond. Their nodes are missing. */
  unreachable?: string[];
}

/** HarmCount is a number of harmed requests, with its doubt and the way to them. */
export interface HarmCount {
  /** `kind` is empty for a sum of several kinds. */
  kind?: HarmKind;
  /** `name` is a label such as "Failed requests". */
  name: string;
  requests: number;
  /** `certainty` is set unless `requests` is exact. */
  certainty?: Certainty;
  /** `link` is the path on the page that lists these requests. Its query is that of GET /v1/requests. Missing requests and empty responses have none, and neither has an incident without an id. */
  link?: string;
}

/** HarmKind says what has happened to a harmed request. */
export type HarmKind = "failed" | "incomplete" | "unanswered" | "rejected" | "client_error" | "redirected" | "empty" | "slow" | "missing";

/** HarmfulIncident is what an incident has done to one service within a range. */
export interface HarmfulIncident {
  id: string;
  /** `title` names each kind of harm that the figures have. */
  title: string;
  since: string;
  /** `critical` says that it was, with the marks of its time. It is not set if a mark has lowered all of it. */
  critical?: boolean;
  /** `outage` is zero unless the incident was one. */
  outage: Outage;
  /** `failed` is its part of the service's failed requests, and `planned_failed` the planned part of that. */
  failed: number;
  /** `failed` is its part of the service's failed requests, and `planned_failed` the planned part of that. */
  planned_failed: number;
  /** `optional_failed` is the part of `failed` at optional endpoints, and `slow` counts the requests that were served late. */
  optional_failed?: number;
  /** `optional_failed` is the part of `failed` at optional endpoints, and `slow` counts the requests that were served late. */
  slow?: number;
  /** `planned` says that all its harm was. */
  planned?: boolean;
  /** `uncounted` counts the requests that it has harmed, and that the share does not take for failed: abandoned, refused and missing ones. */
  uncounted: number;
  /** `estimated` says that the counts are estimates, and `at_least` that they lack the requests of a lost export. */
  estimated?: boolean;
  /** `estimated` says that the counts are estimates, and `at_least` that they lack the requests of a lost export. */
  at_least?: boolean;
}

/** Headline says how the API is doing now. The overview and `binnacle status` begin with it. */
export interface Headline {
  /** `services` has one entry for each group that has gateways, the worst first. */
  services: ServiceHeadline[] | null;
  /** `news` is what the summary of Health says, without its count of the nodes. */
  news: Phrase[] | null;
  /** `last_minute` is the traffic of all services. It is missing if it could not be read. */
  last_minute?: LastMinute;
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Health says in words how the cluster is. The web UI and `binnacle status` both show it. */
export interface Health {
  /** `summary` is what a person reads first: how many nodes serve, what fails and since when. Its phrases follow each other without anything between. */
  summary: Phrase[];
  /** `attention` lists what needs a person, the worst first. Lines of the severity "info" come last and need nobody. */
  attention: Trouble[];
  /** `incidents` lists the incidents of the traffic that need attention. Each has a line in `attention`, or is left to the line of the failed rollout that caused it. */
  incidents?: Incident[];
}

/** History is what a group served in the hours before a rollout with the revision it then had, in windows (spells) of equal length. */
export interface History {
  from: string;
  to: string;
  /** `query` is PromQL for the requests of a spell, by outcome; evaluate it every `spell_seconds`. */
  query: string;
  /** `query` is PromQL for the requests of a spell, by outcome; evaluate it every `spell_seconds`. */
  spell_seconds: number;
  /** `spells` counts those with requests, `sum` is all of them, and `worst` the highest share of errors of one. */
  spells: number;
  /** `spells` counts those with requests, `sum` is all of them, and `worst` the highest share of errors of one. */
  sum: Sample;
  /** `spells` counts those with requests, `sum` is all of them, and `worst` the highest share of errors of one. */
  worst: number;
  /** `used` says that there was enough of it to direct the tests; if not, `note` has the reason. */
  used: boolean;
  /** `used` says that there was enough of it to direct the tests; if not, `note` has the reason. */
  note?: string;
}

/** Impact is a part of a change that can lock out clients or expose data, with the use by consumers in the last seven days. */
export interface Impact {
  kind: string;
  /** `subject` is an endpoint, such as "GET /users/{id}", "service", an origin, a method, a header, or the name of an API key. */
  subject: string;
  requests: number;
  /** `consumers` counts those who made the requests, and `names` has the busiest of them. */
  consumers: number;
  /** `consumers` counts those who made the requests, and `names` has the busiest of them. */
  names?: string[];
  /** `text` says all that in words, and begins with a verb. */
  text: string;
  /** `needs_consent` is set if a terminal, the page and a group that requires previews ask before the rollout. Every group needs consent to "protection_lost" and "check_lost". */
  needs_consent?: boolean;
}

/** Incident is one problem, now or in the past. If it has several episodes, its title and its cause are those of the worst that lasts, or of the worst of all after its end. Its summary begins with that one. */
export interface Incident {
  /** `id` is the same on all managers, and stays when the incident is reopened. It is empty until the leader has stored the incident. */
  id?: string;
  /** `title` says in a few words what is wrong and where. */
  title?: string;
  /** `key` is the key of its Trouble. A later incident may have the same key. */
  key: string;
  kind: IncidentKind;
  severity: Severity;
  /** `summary` is a sentence that says what is wrong, since when and why. */
  summary: Phrase[] | null;
  /** `change` is a sentence that names the change just before the incident, or says that there was none. It begins with a space. Only incidents of the traffic have one. */
  change?: Phrase[];
  /** `since` is the start, and `until` the end. `until` is zero while the incident lasts. */
  since: string;
  /** `since` is the start, and `until` the end. `until` is zero while the incident lasts. */
  until?: string;
  /** `cause` is the part of `summary` that says why, and `reason` is the value of binnacle.reason behind it. `reason` is empty if the gateways do not report one. */
  cause?: string;
  /** `cause` is the part of `summary` that says why, and `reason` is the value of binnacle.reason behind it. `reason` is empty if the gateways do not report one. */
  reason?: string;
  /** `traced_cause` is the text of the reason that `cause` has from spans, if the counts of the gateways lack it. */
  traced_cause?: string;
  /** `origins` says where the traces of the affected requests lead, if backends send spans. `summary` tells it too. */
  origins?: IncidentOrigin[];
  /** `requests` counts the requests that were affected. For "no_traffic" it estimates those that did not arrive. */
  requests?: number;
  /** `counts` has those requests by what has happened to them. */
  counts?: Record<string, number>;
  /** `estimated` says that `requests` is an estimate, because the count has the affected requests among usual ones. */
  estimated?: boolean;
  /** `at_least` says that the counts lack requests, because a gateway's last export was lost. */
  at_least?: boolean;
  /** `reported_users` counts the users that the traced requests name, if gateways report them. More can be affected. */
  reported_users?: number;
  /** `user_links` are the paths on the page that list those users, without a range. The users of slow requests have a path of their own, which comes last. */
  user_links?: string[];
  /** `consumer_count` counts the known consumers that were harmed, and `consumers` lists up to five of them, the worst hit first. Readers without the right to see consumers do not get that list. */
  consumer_count?: number;
  /** `consumer_count` counts the known consumers that were harmed, and `consumers` lists up to five of them, the worst hit first. Readers without the right to see consumers do not get that list. */
  consumers?: IncidentConsumer[];
  /** `caused_by` is the consumer whose flood has used up a shared limit. It is shown as `consumers` is. */
  caused_by?: string;
  /** `episodes` tells an incident of the traffic in order. */
  episodes?: IncidentEpisode[];
  /** `usual_since` is set if it has ended because its level became usual, and not by a recovery. */
  usual_since?: string;
  /** `declared` says who has declared its level usual, while it lasted or afterwards. */
  declared?: IncidentDeclaration;
  /** `ending` is a sentence that says why it has ended, if nothing shows a recovery. */
  ending?: string;
  /** `returns` counts how often the cause came back within ten minutes of its end. */
  returns?: number;
  /** `all_clear` is when a chat was last due to hear that it is over, or only a warning. `relapsed` is when it was last found to be critical after that. Each ends an acknowledgement. */
  all_clear?: string;
  /** `all_clear` is when a chat was last due to hear that it is over, or only a warning. `relapsed` is when it was last found to be critical after that. Each ends an acknowledgement. */
  relapsed?: string;
  /** `critical_because` names the objective whose burn has made it critical while it lasts. `summary` tells it too. */
  critical_because?: string;
  /** `marked` is set if a mark has set its severity. `summary` tells it too. */
  marked?: MarkEffect;
  /** `acknowledged` is set while an acknowledgement holds. `silenced_by` has the ids of the silences that match it now. */
  acknowledged?: Acknowledgement;
  /** `acknowledged` is set while an acknowledgement holds. `silenced_by` has the ids of the silences that match it now. */
  silenced_by?: string[];
  /** `groups` and `backends` list what is affected or to blame. */
  groups?: string[];
  /** `groups` and `backends` list what is affected or to blame. */
  backends?: string[];
  /** `backend_names` has the names of the services at `backends`, if each has one. */
  backend_names?: string[];
  /** `backend_address` is the host and the port that spans blame, if a stock KrakenD counts several ports as its one backend. */
  backend_address?: string;
  /** `nodes` is set if only some nodes of the group are affected. */
  nodes?: string[];
  /** `revision` is set if only the requests of one revision are affected. */
  revision?: number;
  /** `user_agent` is a product in the User-Agent header, such as Shop/5.2, if the affected requests share it and the others do not. */
  user_agent?: string;
  /** `program` is what they share as a value of RequestQuery.Program. It is `user_agent`, unless only a platform tells them from the others, as in "Shop (Android)". `user_agent` is then empty. */
  program?: string;
  /** `endpoints` lists up to 20 of `endpoint_count` affected endpoints, the worst first. */
  endpoints?: IncidentEndpoint[];
  /** `endpoints` lists up to 20 of `endpoint_count` affected endpoints, the worst first. */
  endpoint_count?: number;
  /** `rollout` is the id of the rollout that `change` names. */
  rollout?: string;
  /** `backend_deploy` is the id of the deploy of a backend that `change` ends with. It coincides in time, and need not be the cause. */
  backend_deploy?: number;
  /** `objectives` lists those whose budgets it has burned fast. */
  objectives?: ObjectiveID[];
  /** `alert` is the name of the rule, for "alert". */
  alert?: string;
  /** `link` is the path of the view on the page that shows most about it. `examples` is the path of the search for requests with its cause, if there can be any. `card` links to all affected ones. */
  link?: string;
  /** `link` is the path of the view on the page that shows most about it. `examples` is the path of the search for requests with its cause, if there can be any. `card` links to all affected ones. */
  examples?: string;
  /** `display_names` has what people call each of `groups`, such as "shop (staging)". It is set in responses, and is not stored. */
  display_names?: string[];
  /** `card` is what every view shows beside `title`. It is set in responses, and is not stored. */
  card?: IncidentCard;
  /** `brief` is what its messages say. It is set in responses, and is not stored. */
  brief?: Brief;
}

/** IncidentBeginning names the deploy with which some harm has begun. */
export interface IncidentBeginning {
  sentence: Phrase[] | null;
  /** `result` is the verdict on the deploy. It is missing until that is final. */
  result?: VerdictResult;
}

/** IncidentCard is what every view shows of an incident, beside its title and its times. */
export interface IncidentCard {
  state: IncidentState;
  /** `worst` is the highest severity that it has had. That of the incident is the present one while it lasts. */
  worst: Severity;
  /** `earlier` is a sentence about a critical episode that is over, if only lesser ones last. */
  earlier?: string;
  /** `start` is the one that people are shown. It is later than Since if the incident names a change within the export interval in which it began. */
  start?: string;
  /** `times` is the certainty of its start, its end and its duration. Those of the traffic are known only to an export interval. */
  times?: Certainty;
  /** `paused_seconds` is the time without harm before its returns, and `returned` is the last of those. */
  paused_seconds?: number;
  /** `paused_seconds` is the time without harm before its returns, and `returned` is the last of those. */
  returned?: string;
  /** `cause` is that of the incident, after the nodes or the revision to which it is confined. */
  cause?: string;
  /** `findings` has the further sentences of Summary: about the root cause, other episodes, and what to do. */
  findings?: Phrase[];
  /** `harm` is that of all its episodes. */
  harm?: IncidentHarm;
  /** `programs` is set for an incident of the traffic whose requests can be traced. */
  programs?: ProgramCheck;
}

/** IncidentChart is the traffic that an incident concerns, from before its start to after its end. */
export interface IncidentChart {
  /** `scope` says whose requests these are, such as "the affected endpoints". */
  scope: string;
  /** `step` is the number of seconds between points. Times without data have no point. */
  step: number;
  points: IncidentPoint[] | null;
}

/** IncidentConsumer is a consumer that an incident has harmed. */
export interface IncidentConsumer {
  name: string;
  requests: number;
  /** `estimated` says that `requests` may follow from the consumer's usual rate, because requests that are missing or have an unknown credential carry no name. */
  estimated?: boolean;
}

/** IncidentDeclaration says that somebody has declared the level of an incident usual. */
export interface IncidentDeclaration {
  by: string;
  at: string;
}

/** IncidentDetail answers GET /v1/incidents/{id}. */
export interface IncidentDetail {
  /** `id` is the same on all managers, and stays when the incident is reopened. It is empty until the leader has stored the incident. */
  id?: string;
  /** `title` says in a few words what is wrong and where. */
  title?: string;
  /** `key` is the key of its Trouble. A later incident may have the same key. */
  key: string;
  kind: IncidentKind;
  severity: Severity;
  /** `summary` is a sentence that says what is wrong, since when and why. */
  summary: Phrase[] | null;
  /** `change` is a sentence that names the change just before the incident, or says that there was none. It begins with a space. Only incidents of the traffic have one. */
  change?: Phrase[];
  /** `since` is the start, and `until` the end. `until` is zero while the incident lasts. */
  since: string;
  /** `since` is the start, and `until` the end. `until` is zero while the incident lasts. */
  until?: string;
  /** `cause` is the part of `summary` that says why, and `reason` is the value of binnacle.reason behind it. `reason` is empty if the gateways do not report one. */
  cause?: string;
  /** `cause` is the part of `summary` that says why, and `reason` is the value of binnacle.reason behind it. `reason` is empty if the gateways do not report one. */
  reason?: string;
  /** `traced_cause` is the text of the reason that `cause` has from spans, if the counts of the gateways lack it. */
  traced_cause?: string;
  /** `origins` says where the traces of the affected requests lead, if backends send spans. `summary` tells it too. */
  origins?: IncidentOrigin[];
  /** `requests` counts the requests that were affected. For "no_traffic" it estimates those that did not arrive. */
  requests?: number;
  /** `counts` has those requests by what has happened to them. */
  counts?: Record<string, number>;
  /** `estimated` says that `requests` is an estimate, because the count has the affected requests among usual ones. */
  estimated?: boolean;
  /** `at_least` says that the counts lack requests, because a gateway's last export was lost. */
  at_least?: boolean;
  /** `reported_users` counts the users that the traced requests name, if gateways report them. More can be affected. */
  reported_users?: number;
  /** `user_links` are the paths on the page that list those users, without a range. The users of slow requests have a path of their own, which comes last. */
  user_links?: string[];
  /** `consumer_count` counts the known consumers that were harmed, and `consumers` lists up to five of them, the worst hit first. Readers without the right to see consumers do not get that list. */
  consumer_count?: number;
  /** `consumer_count` counts the known consumers that were harmed, and `consumers` lists up to five of them, the worst hit first. Readers without the right to see consumers do not get that list. */
  consumers?: IncidentConsumer[];
  /** `caused_by` is the consumer whose flood has used up a shared limit. It is shown as `consumers` is. */
  caused_by?: string;
  /** `episodes` tells an incident of the traffic in order. */
  episodes?: IncidentEpisode[];
  /** `usual_since` is set if it has ended because its level became usual, and not by a recovery. */
  usual_since?: string;
  /** `declared` says who has declared its level usual, while it lasted or afterwards. */
  declared?: IncidentDeclaration;
  /** `ending` is a sentence that says why it has ended, if nothing shows a recovery. */
  ending?: string;
  /** `returns` counts how often the cause came back within ten minutes of its end. */
  returns?: number;
  /** `all_clear` is when a chat was last due to hear that it is over, or only a warning. `relapsed` is when it was last found to be critical after that. Each ends an acknowledgement. */
  all_clear?: string;
  /** `all_clear` is when a chat was last due to hear that it is over, or only a warning. `relapsed` is when it was last found to be critical after that. Each ends an acknowledgement. */
  relapsed?: string;
  /** `critical_because` names the objective whose burn has made it critical while it lasts. `summary` tells it too. */
  critical_because?: string;
  /** `marked` is set if a mark has set its severity. `summary` tells it too. */
  marked?: MarkEffect;
  /** `acknowledged` is set while an acknowledgement holds. `silenced_by` has the ids of the silences that match it now. */
  acknowledged?: Acknowledgement;
  /** `acknowledged` is set while an acknowledgement holds. `silenced_by` has the ids of the silences that match it now. */
  silenced_by?: string[];
  /** `groups` and `backends` list what is affected or to blame. */
  groups?: string[];
  /** `groups` and `backends` list what is affected or to blame. */
  backends?: string[];
  /** `backend_names` has the names of the services at `backends`, if each has one. */
  backend_names?: string[];
  /** `backend_address` is the host and the port that spans blame, if a stock KrakenD counts several ports as its one backend. */
  backend_address?: string;
  /** `nodes` is set if only some nodes of the group are affected. */
  nodes?: string[];
  /** `revision` is set if only the requests of one revision are affected. */
  revision?: number;
  /** `user_agent` is a product in the User-Agent header, such as Shop/5.2, if the affected requests share it and the others do not. */
  user_agent?: string;
  /** `program` is what they share as a value of RequestQuery.Program. It is `user_agent`, unless only a platform tells them from the others, as in "Shop (Android)". `user_agent` is then empty. */
  program?: string;
  /** `endpoints` lists up to 20 of `endpoint_count` affected endpoints, the worst first. */
  endpoints?: IncidentEndpoint[];
  /** `endpoints` lists up to 20 of `endpoint_count` affected endpoints, the worst first. */
  endpoint_count?: number;
  /** `rollout` is the id of the rollout that `change` names. */
  rollout?: string;
  /** `backend_deploy` is the id of the deploy of a backend that `change` ends with. It coincides in time, and need not be the cause. */
  backend_deploy?: number;
  /** `objectives` lists those whose budgets it has burned fast. */
  objectives?: ObjectiveID[];
  /** `alert` is the name of the rule, for "alert". */
  alert?: string;
  /** `link` is the path of the view on the page that shows most about it. `examples` is the path of the search for requests with its cause, if there can be any. `card` links to all affected ones. */
  link?: string;
  /** `link` is the path of the view on the page that shows most about it. `examples` is the path of the search for requests with its cause, if there can be any. `card` links to all affected ones. */
  examples?: string;
  /** `display_names` has what people call each of `groups`, such as "shop (staging)". It is set in responses, and is not stored. */
  display_names?: string[];
  /** `card` is what every view shows beside `title`. It is set in responses, and is not stored. */
  card?: IncidentCard;
  /** `brief` is what its messages say. It is set in responses, and is not stored. */
  brief?: Brief;
  chart?: IncidentChart;
  /** `example_requests` has up to five affected requests, for readers who may see requests. Those whose traces have expired lack ids, client and consumer, and their path is the route. */
  example_requests?: KeptRequest[];
  /** `changes` has the last changes in the hour before the start, and `timeline` what followed. Both have the oldest first. */
  changes?: TimelineEntry[];
  /** `changes` has the last changes in the hour before the start, and `timeline` what followed. Both have the oldest first. */
  timeline?: TimelineEntry[];
  /** `warnings` say what could not be read. */
  warnings?: string[];
  /** `began_with` is set if it, or one of its episodes, has begun with a deploy. */
  began_with?: IncidentBeginning;
}

/** IncidentEndpoint names an endpoint. */
export interface IncidentEndpoint {
  group: string;
  method: string;
  route: string;
}

/** IncidentEpisode is a part of an incident with one cause and one extent. Episodes can overlap. Its fields mean what those of Incident do. */
export interface IncidentEpisode {
  kind: IncidentKind;
  severity: Severity;
  summary: Phrase[] | null;
  change?: Phrase[];
  since: string;
  until?: string;
  cause?: string;
  reason?: string;
  rollout?: string;
  ending?: string;
  marked?: MarkEffect;
  /** `groups` is set only if the gateways of several groups have fallen silent together. Each group then has an episode. */
  groups?: string[];
  origins?: IncidentOrigin[];
  /** `backends` has those that are to blame. */
  backends?: string[];
  endpoints?: IncidentEndpoint[];
  endpoint_count?: number;
  counts?: Record<string, number>;
  /** `backend_address` is the port of its one backend that spans blame, with the host. */
  backend_address?: string;
  /** `failed` counts the requests that were not served in full, and `slow` those that were served late. `missing` estimates those that did not arrive. */
  failed: number;
  /** `failed` counts the requests that were not served in full, and `slow` those that were served late. `missing` estimates those that did not arrive. */
  slow: number;
  /** `failed` counts the requests that were not served in full, and `slow` those that were served late. `missing` estimates those that did not arrive. */
  missing?: number;
  /** `certainty` is set unless its counts are exact. */
  certainty?: Certainty;
  /** `harm` has `counts` with their doubts and links. */
  harm?: HarmCount[];
  /** `announced` is when it was found to be another cause or much wider harm. That ends an acknowledgement, and receivers are told. It is zero for the first episode, and for one that repeats another. */
  announced?: string;
  /** `joined` is when its cause was found, if the incident has several causes that began together. `key` is then the one that a further cause would have as an incident of its own. It is empty for the first. */
  joined?: string;
  /** `joined` is when its cause was found, if the incident has several causes that began together. `key` is then the one that a further cause would have as an incident of its own. It is empty for the first. */
  key?: string;
  /** `returns` counts how often it came back, and `paused_seconds` is the time between those. */
  returns?: number;
  /** `returns` counts how often it came back, and `paused_seconds` is the time between those. */
  paused_seconds?: number;
  /** `relapsed` is when one of several causes was last found again after its own all-clear. */
  relapsed?: string;
  /** `title` is set for the one episode that an incident with several has its sentence from. */
  title?: string;
  backend_deploy?: number;
  brief?: Brief;
}

/** IncidentHarm says what an incident has done to requests and clients. */
export interface IncidentHarm {
  /** `counts` has each kind of harm. */
  counts?: HarmCount[];
  /** `all` sums up those of `counts` that have a link. */
  all?: HarmCount;
  /** `requests` has `counts` as a text, such as "140 failed requests and 234 slow requests". */
  requests?: string;
  /** `who` names the consumers that were hit worst, as far as the caller may see them, and counts the others. */
  who?: string;
  /** `sentence` counts requests, users and consumers. */
  sentence?: string;
}

/** IncidentKind says what an incident is about. */
export type IncidentKind = "failing" | "slow" | "no_traffic" | "burn" | "alert" | "other";

/** A list of Incident objects. */
export interface IncidentList {
  items: Incident[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** IncidentNote is the body of POST /v1/incidents/{id}/notes. */
export interface IncidentNote {
  /** `text` has at most 2,000 bytes. Every viewer can read it. */
  text: string;
}

/** IncidentOrigin is a place behind the gateway to which the traces of an incident lead. */
export interface IncidentOrigin {
  /** `service` is empty for the gateway. */
  service?: string;
  /** `call` is set if the place is a call of that service. It is the name of the service that is called, or else a kind of call, such as "Redis" or "an HTTP service". */
  call?: string;
  /** `path` lists what lies between the gateway and the place, and ends with the place. */
  path?: string[];
  /** `doubt` is empty for an origin. It is "incomplete" if the traces only end here, and "disputed" if too many lead elsewhere. */
  doubt?: string;
  /** `error` is one of a fixed list of classes, such as "connection refused" or "status 503". */
  error?: string;
  /** `delay` is the time that the place adds to a slow request, in seconds. `in_transit` says that most of it passes between the spans of the service and those of its neighbors. */
  delay?: number;
  /** `delay` is the time that the place adds to a slow request, in seconds. `in_transit` says that most of it passes between the spans of the service and those of its neighbors. */
  in_transit?: boolean;
  /** `waits` is set if the traces show only that `service` waits for `call`, which is a store without spans of its own. It is "response", or "connection" if the time passes while `service` gets a connection. */
  waits?: string;
  /** `calls` and `usual_calls` are set if a request that waits makes at least twice as many calls to that store as before. */
  calls?: number;
  /** `calls` and `usual_calls` are set if a request that waits makes at least twice as many calls to that store as before. */
  usual_calls?: number;
  /** `no_longer_calls` is a store that `service` called in every healthy request, and calls in none of those that wait. */
  no_longer_calls?: string;
  /** `only` is set if the harm is confined to a version or an instance. */
  only?: ServicePart;
  /** `traces` counts those of the `examined` traces that lead here. */
  traces: number;
  /** `traces` counts those of the `examined` traces that lead here. */
  examined: number;
  /** `advice` says how to get traces that go further. It is set only in an IncidentDetail. */
  advice?: string;
  /** `trace_id` is an example, and `error_text` the masked text of its error. They are set only in an IncidentDetail, for readers who may see that trace, and until it expires. */
  trace_id?: string;
  /** `trace_id` is an example, and `error_text` the masked text of its error. They are set only in an IncidentDetail, for readers who may see that trace, and until it expires. */
  error_text?: string;
}

/** IncidentPoint is the traffic around one moment. */
export interface IncidentPoint {
  time: string;
  /** `requests` and `failures` are per second. `failures` are the requests that were not served in full. */
  requests: number;
  /** `requests` and `failures` are per second. `failures` are the requests that were not served in full. */
  failures?: number;
  /** `p50` and `p95` are in seconds. */
  p50?: number;
  /** `p50` and `p95` are in seconds. */
  p95?: number;
}

/** IncidentState says whether an incident lasts, and how it has ended. */
export type IncidentState = "ongoing" | "ended" | "closed";

/** InstallLicense is the body of PUT /v1/license. */
export interface InstallLicense {
  license: string;
}

/** Invitation lets one more manager join, which gets the cluster key by it. */
export interface Invitation {
  token: string;
  expires: string;
  /** `join` is host:port for the new manager's --join. */
  join: string;
}

/** KeptRequest is a request whose server span is in the trace store. */
export interface KeptRequest {
  time: string;
  trace_id: string;
  span_id: string;
  /** `duration` is in seconds. */
  duration: number;
  method: string;
  path: string;
  route?: string;
  status: number;
  client?: string;
  consumer?: string;
  user_agent?: string;
  request_id?: string;
  group?: string;
  node?: string;
  slow?: boolean;
  /** `client_is_peer` says that `client` is only the address of a stock KrakenD's connection, which can be that of a load balancer. */
  client_is_peer?: boolean;
  /** `consumer_is_reported` says that `consumer` is from a header of the request, which a client may have forged. */
  consumer_is_reported?: boolean;
  /** `kind` is served, or the kind of `reason`. */
  kind?: string;
  /** `result` is what the client got: client_error for a backend's 4xx, and otherwise `kind`. */
  result?: string;
  /** `reason` is empty if the request was served in full. `reason_text` and `derived` are as Text and `derived` of ReasonCount. */
  reason?: string;
  /** `reason` is empty if the request was served in full. `reason_text` and `derived` are as Text and `derived` of ReasonCount. */
  reason_text?: string;
  /** `reason` is empty if the request was served in full. `reason_text` and `derived` are as Text and `derived` of ReasonCount. */
  derived?: boolean;
  /** `cause` is the reason of the call that an incomplete response of a stock KrakenD lacks. */
  cause?: string;
  /** `error` is the text of the error, and `backend` the backend that is to blame. */
  error?: string;
  /** `error` is the text of the error, and `backend` the backend that is to blame. */
  backend?: string;
  /** `backend_address` is `backend` with the port of the call, if a stock KrakenD's counts lack that. */
  backend_address?: string;
  /** `backend_status` is the status of that backend's response, if the client has got another. */
  backend_status?: number;
  /** `program` is what `user_agent` tells of the client's program, version and platform, such as "Parcel/5.1 (Android)". */
  program?: string;
  /** `has_parent` says that it continues a trace of its caller, who has then decided whether it is sampled. */
  has_parent?: boolean;
}

/** KeyChange is the body of POST /v1/cluster-key/rotate and POST /v1/cluster-key/end-old. */
export interface KeyChange {
  /** `force` starts a rotation although a removed manager knows the join secret, or ends the old key although some managers or nodes have not moved. */
  force?: boolean;
}

/** KeyProgress counts the managers or nodes that have the newest cluster key, and lists the others. */
export interface KeyProgress {
  moved: number;
  not_moved: NotMoved[] | null;
}

/** LastMinute is the traffic of the newest minute that the gateways have reported. */
export interface LastMinute {
  until: string;
  /** `partial` is set if the counts do not cover the whole minute, so that the rate is too low. */
  partial?: boolean;
  traffic: TrafficRow;
}

/** Latency holds quantiles in seconds. */
export interface Latency {
  p50: number;
  p95: number;
  p99: number;
  /** A range is set if a stock KrakenD has counted the quantile in so wide a bucket that the figure is only a guess. */
  p50_range?: DurationRange;
  p95_range?: DurationRange;
  p99_range?: DurationRange;
  /** `certainty` is about for a stock KrakenD, whose narrow buckets can put a quantile off by half. */
  certainty?: Certainty;
}

/** LatencySplit divides the mean duration of an endpoint's requests, in seconds. Requests whose client gave up are left out. */
export interface LatencySplit {
  /** `backends` is the time in which at least one call to a backend was under way. */
  backends: number;
  /** `gateway` is the rest. */
  gateway: number;
}

/** LeaseInfo shows a node's lease without its signature. */
export interface LeaseInfo {
  issued: string;
  expires: string;
  /** `state` is valid, warning (half of its lifetime has passed, or less than a day is left) or fallen (expired), by the manager's clock; empty where the node itself counts. */
  state?: "valid" | "warning" | "fallen";
}

/** Ledger says how far a node has come with its configuration. A version advances when the node has confirmed it, never when it was sent. */
export interface Ledger {
  /** `desired` is set by the manager, the others by the node. */
  desired: LedgerEntry | null;
  attempted: LedgerEntry | null;
  applied: LedgerEntry | null;
  last_good: LedgerEntry | null;
  /** `drain` is set while the node is ordered to drain, whether or not it has heard of that. */
  drain?: boolean;
  /** `out_of_memory` is when the manager last learned that the node's worker ran out of memory. */
  out_of_memory?: string;
}

/** LedgerEntry is one line of a node's ledger. */
export interface LedgerEntry {
  number: number;
  sha256: string;
  time: string;
  error?: string;
  /** `missing` names the variables and files that the node lacks, if that is the cause of `error`. */
  missing?: string;
}

/** LeftOutDraft is a revision whose change its group lacks after a push, a rollout or a rollback. */
export interface LeftOutDraft {
  revision: number;
  author?: string;
  message?: string;
  /** `own` is set in the response to a push, and in a RolloutPlan, if the caller is its author. */
  own?: boolean;
  /** `live` is set if it was no draft, because a rollout has brought it to the nodes. */
  live?: boolean;
  /** `base` is the revision from which its own change leads. */
  base?: number;
  /** `loses` names a protection that only this draft has. It says what a change without the draft does, and begins with a verb. */
  loses?: string;
}

/** License answers GET /v1/license. */
export interface License {
  plan: string;
  /** `state` is valid, warning, expired or missing. */
  state: "valid" | "warning" | "expired" | "missing";
  /** `seats` is the limit; 0 means unlimited. */
  seats: number;
  seats_used: number;
  expires?: string;
  /** `limits_begin` is when nodes are limited to the fallback rate unless the license is renewed. It is zero if the license has no end or no such rate. */
  limits_begin?: string;
  /** `renewal_begins` is the start of an installed license that is not yet in force. */
  renewal_begins?: string;
  id: string;
  customer: string;
  issuer: string;
  features: string[] | null;
  /** `cluster` is the fingerprint of the only cluster key it serves, or empty. */
  cluster?: string;
  not_before?: string;
  /** `grace` is license_grace in seconds. */
  grace: number;
  /** `left` is the time to the expiry in seconds, negative in the grace; null means that it does not end. */
  left: number | null;
  /** `lease_life` is how long nodes go on without a manager, in seconds. */
  lease_life: number;
  /** `leases` counts nodes by the state of their lease: valid, warning, fallen. */
  leases?: Record<string, number>;
  /** `over_seats` counts nodes that go on with their lease and get no other. */
  over_seats?: number;
  /** `fallback_rate` is in requests per second per node; null means no limit. */
  fallback_rate: number | null;
  /** `problem` says why the newest license file was rejected, if it was. */
  problem?: string;
  /** `version` changes with the license that is installed. Send it as If-Match. */
  version?: string;
}

/** LicenseSummary is the short form shown with the cluster. */
export interface LicenseSummary {
  plan: string;
  /** `state` is valid, warning, expired or missing. */
  state: "valid" | "warning" | "expired" | "missing";
  /** `seats` is the limit; 0 means unlimited. */
  seats: number;
  seats_used: number;
  expires?: string;
  /** `limits_begin` is when nodes are limited to the fallback rate unless the license is renewed. It is zero if the license has no end or no such rate. */
  limits_begin?: string;
  /** `renewal_begins` is the start of an installed license that is not yet in force. */
  renewal_begins?: string;
}

/** Lockout is the consumers that were being served, and that the canary refuses. */
export interface Lockout {
  consumers: number;
  /** `digests` stand for some of them in the stored rollout, which holds no names. */
  digests: string[] | null;
  /** `names` has those that have not been erased. Only GET /v1/rollouts/{id} sets it. */
  names?: string[];
}

/** LogLine is a warning or an error of a node, with its repetitions. */
export interface LogLine {
  /** `first` and `last` are when the line was logged, by the node's clock. */
  first: string;
  /** `first` and `last` are when the line was logged, by the node's clock. */
  last: string;
  count: number;
  level: string;
  /** `source` is agent, worker or program. */
  source: string;
  /** `message` is one line of printable text, with secrets masked. */
  message: string;
}

/** LoginCode answers POST /v1/login-codes. */
export interface LoginCode {
  code: string;
  expires: string;
}

/** Manager is one member of the manager group. */
export interface Manager {
  name: string;
  address: string;
  /** `node_address` is host:port of the node API: what a node's own file names. */
  node_address?: string;
  leader: boolean;
  role?: ManagerRole;
  /** `self` marks the manager that gave this answer. */
  self?: boolean;
  /** `silent_since` is set while it does not answer. The rest is then as it was before. */
  silent_since?: string;
  version?: string;
  /** `nodes` counts the nodes that poll it. */
  nodes?: number;
  /** `clock` is by how many seconds its clock is ahead of the group's. */
  clock?: number;
  history?: ManagerHistory;
  /** `commit` identifies the source of the manager's build. */
  commit?: string;
}

/** ManagerGroup answers GET /v1/managers. */
export interface ManagerGroup {
  managers: Manager[];
  /** `writable` says whether changes are possible now. */
  writable: boolean;
  /** `summary` says how many managers may fail, or why nothing can be changed. */
  summary: string;
  attention: Trouble[];
}

/** ManagerHistory says how complete a manager's telemetry is. */
export interface ManagerHistory {
  /** `lag` is by how many seconds it is behind the other managers. */
  lag: number;
  catching_up?: boolean;
  /** `holes` are the times for which it passes queries to another manager. */
  holes?: TimeRange[];
}

/** ManagerRole is a manager's role in its group. */
export type ManagerRole = "leader" | "follower" | "copy";

/** Mark says that some endpoints of a service are vital or optional. */
export interface Mark {
  group: string;
  /** `service` is what people call the group, such as "shop (staging)". */
  service: string;
  route: string;
  backend?: string;
  level: MarkLevel;
  /** `from_flag` says that it is a setting of the manager, which the API cannot change. */
  from_flag?: boolean;
  /** `by` and `at` say who has saved it, and when. */
  by?: string;
  /** `by` and `at` say who has saved it, and when. */
  at?: string;
  /** `endpoints` lists up to 20 of the `endpoint_count` known endpoints that it fits. */
  endpoints?: string[];
  /** `endpoints` lists up to 20 of the `endpoint_count` known endpoints that it fits. */
  endpoint_count: number;
  /** `warnings` are sentences that say why it has no effect. */
  warnings?: string[];
  /** `version` is missing for a mark that is not stored. Send it as If-Match. */
  version?: string;
}

/** MarkEffect says that a mark has set the severity of an incident or an episode. */
export interface MarkEffect {
  level: MarkLevel;
  /** `because` names the mark, as in "POST /orders is marked vital". */
  because: string;
  /** `without` is the severity without marks, by which outages are counted. */
  without: Severity;
  /** `lowered` says that it was critical before the mark applied. Its alert stays critical until it ends. */
  lowered?: boolean;
}

/** MarkLevel says how much an endpoint matters. */
export type MarkLevel = "vital" | "optional";

/** A list of Mark objects. */
export interface MarkList {
  items: Mark[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** MarkSetting is a mark that is to be saved. */
export interface MarkSetting {
  service?: string;
  /** `environment` is a hyphen for gateways that report none. */
  environment?: string;
  /** `group` is a hyphen for the group whose name is empty. */
  group?: string;
  /** `route` is such as "POST /orders". Without a method it stands for all. "/offers/*" stands for /offers and all below it. */
  route: string;
  /** `backend` confines an optional mark to the responses that only lack the part of this backend. It is a name or a host. */
  backend?: string;
  level: MarkLevel;
}

/** MarkTrial says what a mark would have changed in the last 30 days. */
export interface MarkTrial {
  /** `mark` is what saving would store. Its version is that of the mark which it would replace. */
  mark: Mark;
  /** `replaces` is the level of that mark. */
  replaces?: MarkLevel;
  /** `summary` is a sentence with the following counts. */
  summary: string;
  /** `total` counts the incidents of the service's traffic, and `changed` those that would have had another severity. */
  total: number;
  /** `total` counts the incidents of the service's traffic, and `changed` those that would have had another severity. */
  changed: number;
  /** `unknown` counts those whose records do not list all their endpoints, and which it may have changed too. */
  unknown?: number;
  /** `incidents` lists up to 20 of the changed ones, the latest first. */
  incidents: MarkedIncident[] | null;
}

/** MarkedIncident is an incident whose severity a mark would have changed. */
export interface MarkedIncident {
  id: string;
  title: string;
  since: string;
  until?: string;
  /** `severity` is the one with the present marks, and `becomes` the one with the new mark. */
  severity: Severity;
  /** `severity` is the one with the present marks, and `becomes` the one with the new mark. */
  becomes: Severity;
}

/** Matcher compares a label of an alert, or the service, environment, endpoint, kind, backend, node, group or incident_id of what it is about. */
export interface Matcher {
  name: string;
  /** `op` is =, !=, =~ or !~, as in PromQL. The default is =. */
  op?: string;
  value: string;
}

/** Me answers GET /v1/me: the caller's identity and role. */
export interface Me {
  name: string;
  role: "nobody" | "viewer" | "operator" | "admin";
  rights: string[] | null;
  /** `expires` is when the login ends by itself. */
  expires?: string;
}

/** MissingNode is a node that has not confirmed a change. */
export interface MissingNode {
  id: string;
  name: string;
  cause: string;
}

/** NameSource says where the name of a host comes from. */
export type NameSource = "team" | "traces";

/** NamedHost is an address at which a service answers. */
export interface NamedHost {
  /** `host` stands for all its ports if it has none. */
  host: string;
  source: NameSource;
  /** `only_in` names the services whose traces give it this name, such as "shop (staging)", if those of others do not. */
  only_in?: string;
  /** `traced_name` is the name that traces give to the host, if the team has given another. */
  traced_name?: string;
  /** `counted_as` is the host without its port, if a stock KrakenD counts its calls. */
  counted_as?: string;
  /** `shared` says that those counts also have the calls to other services. */
  shared?: boolean;
}

/** NewAPIKey is the body of POST /v1/groups/{group}/api-keys. */
export interface NewAPIKey {
  name: string;
  roles?: string[];
  /** `expires_in` is in seconds. 0 means never. */
  expires_in?: number;
}

/** NewBackendDeploy is the body of POST /v1/backend-deploys. */
export interface NewBackendDeploy {
  /** `backend` is the name of a backend, or one of its hosts. */
  backend: string;
  /** `version` has at most 100 bytes. */
  version: string;
  /** `link` is an http or https URL of at most 500 bytes, without a user or a password. Every viewer can read it, apart from the values of its query that look secret. */
  link?: string;
  /** `environment` and `service` select the gateways that call this copy of the backend. `environment` is required if gateways of several environments call it. A hyphen stands for gateways that report none. */
  environment?: string;
  /** `environment` and `service` select the gateways that call this copy of the backend. `environment` is required if gateways of several environments call it. A hyphen stands for gateways that report none. */
  service?: string;
  /** `started` is within the last day. The default is now. */
  started?: string;
}

/** NewInvitation is the body of POST /v1/managers/invitations. */
export interface NewInvitation {
  /** `expires_in` is in seconds; 0 means an hour. */
  expires_in?: number;
}

/** NewRevocations is the body of POST /v1/groups/{group}/revocations. It revokes every JWT whose claim has one of the values. */
export interface NewRevocations {
  claim: string;
  values: string[] | null;
  /** `expires` is when the last of these tokens expires. `expires_in` gives the same in seconds from now. Exactly one of them is required. */
  expires?: string;
  /** `expires` is when the last of these tokens expires. `expires_in` gives the same in seconds from now. Exactly one of them is required. */
  expires_in?: number;
}

/** NewRollout is the body of POST /v1/groups/{g}/rollouts. Only `revision` must be set. */
export interface NewRollout {
  revision: number;
  /** `strategy` is "all" or "steps". Empty means "steps", unless an AtOnceReason holds. */
  strategy?: string;
  /** `steps` of strategy "steps"; empty means the default: one node, 10 %, 50 % and all, each with a bake of two minutes, except for steps that add no node. */
  steps?: NewStep[];
  /** `max_unavailable` bounds the nodes that are applying the revision at the same time; 0 means a quarter of the group. */
  max_unavailable?: number;
  /** `when_busy` says what happens to a rollout of the group that is under way: "supersede" (the default) ends it, "queue" waits for its end. */
  when_busy?: string;
  /** `expect` lists intended effects of the revision, such as "rate_limit" or "authentication". They do not fail the rollout. */
  expect?: string[];
  /** `accept` gives consent to some effects, such as a lost protection. An item is the Kind of an Impact, or KIND:SUBJECT for one of them. */
  accept?: string[];
  /** `consent` accepts all such effects, and in a group that requires previews also what the revision's preview has found. */
  consent?: boolean;
  /** `skip_preview` is a reason for rolling out without a required preview. The audit log keeps it. */
  skip_preview?: string;
}

/** NewStep is one step of a rollout: how much of the group has the revision when its nodes have confirmed, and how long they are watched then. */
export interface NewStep {
  /** `nodes` or `percent`; a step has one of the two. `percent` is rounded up. */
  nodes?: number;
  /** `nodes` or `percent`; a step has one of the two. `percent` is rounded up. */
  percent?: number;
  /** `bake` is in seconds. 0 means that the step has no gate. */
  bake: number;
}

/** NewToken is the body of POST /v1/tokens. */
export interface NewToken {
  kind: "join" | "api";
  name?: string;
  role?: string;
  rights?: string[];
  /** `group` is the one that a join token admits to; the default is the group default. `all_groups` lets each node choose. */
  group?: string;
  /** `group` is the one that a join token admits to; the default is the group default. `all_groups` lets each node choose. */
  all_groups?: boolean;
  /** `expires_in` is in seconds; 0 means never. */
  expires_in?: number;
  uses_max?: number;
  /** `short_lived` is for join tokens only; see Token. */
  short_lived?: boolean;
}

/** NewTry is the body of POST /v1/groups/{g}/tries. */
export interface NewTry {
  method: string;
  /** `path` begins with a slash, and may have a query. */
  path: string;
  headers?: Record<string, string[]>;
  body?: string;
  /** `send_writes` also sends the calls that may change something. */
  send_writes?: boolean;
  /** `config` is the text of a candidate. `sources` are its templates, which the manager renders if `config` is empty. Without both, the node takes what it runs. */
  config?: string;
  /** `config` is the text of a candidate. `sources` are its templates, which the manager renders if `config` is empty. Without both, the node takes what it runs. */
  sources?: Sources;
  /** `node` is the name or the id of the node. Without it, the manager chooses one. */
  node?: string;
}

/** Node is one entry of GET /v1/nodes. */
export interface Node {
  id: string;
  name: string;
  group: string;
  labels?: Record<string, string>;
  /** `address` is host:port where the node serves traffic. */
  address: string;
  /** `gossip_address` is host:port of its gossip, or empty. */
  gossip_address?: string;
  version: string;
  managed: boolean;
  state: NodeState;
  state_since?: string;
  state_cause?: string;
  conditions: Condition[] | null;
  enrolled?: string;
  last_poll?: string;
  lease: LeaseInfo | null;
  ledger: Ledger | null;
  activity: Activity | null;
  /** `series` is how many series of its metrics the manager has in memory, `series_limit` how many it may have now. Unmanaged senders share a limit, so theirs moves. */
  series?: number;
  /** `series` is how many series of its metrics the manager has in memory, `series_limit` how many it may have now. Unmanaged senders share a limit, so theirs moves. */
  series_limit?: number;
  /** `commit` identifies the source of the agent's build. */
  commit?: string;
  /** `certificates` are those of the node's last report. The one that expires first comes first. */
  certificates?: Certificate[];
  /** `short_lived` is set if the node enrolled with a token that has `Token.short_lived`. */
  short_lived?: boolean;
  /** `service` names the service and environment of an unmanaged gateway, such as "shop (staging)". */
  service?: string;
  /** `phase` is the `state`, or unavailable, not_ready, drain_pending, draining, resuming or unknown. `phase_since` is missing if the start is not known. */
  phase?: NodePhase;
  /** `phase` is the `state`, or unavailable, not_ready, drain_pending, draining, resuming or unknown. `phase_since` is missing if the start is not known. */
  phase_since?: string;
  phase_cause?: string;
  /** `runs` is revision, own_file, nothing or unknown. An unmanaged gateway lacks it. */
  runs?: NodeRuns;
}

/** A list of Node objects. */
export interface NodeList {
  items: Node[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** NodeLogs is the response of GET /v1/nodes/{id}/logs. */
export interface NodeLogs {
  /** `items` are sorted by Last, oldest first. */
  items: LogLine[] | null;
  /** `unreachable` names the managers that did not respond. Lines may be missing then. */
  unreachable?: string[];
}

/** NodePhase is the one word for what a node does. It is its NodeState, unless a further fact matters more. */
export type NodePhase = "alive" | "suspect" | "unreachable" | "down" | "left" | "unavailable" | "not_ready" | "drain_pending" | "draining" | "resuming" | "unknown";

/** NodeRefusal says why a node could not run a revision. */
export interface NodeRefusal {
  node: string;
  name?: string;
  /** `time` is by the node's clock. It is zero if the node has not tried the revision, but lacks what that needs. */
  time: string;
  error: string;
  /** `missing` is as in LedgerEntry. */
  missing?: string;
}

/** NodeRuns says what a node serves its requests with. */
export type NodeRuns = "revision" | "own_file" | "nothing" | "unknown";

/** NodeShare is the share that a node was last given of one limit. */
export interface NodeShare {
  /** `method` is empty for an async agent, and `path` is its name. */
  method: string;
  /** `method` is empty for an async agent, and `path` is its name. */
  path: string;
  /** `backend` counts the endpoint's backends from 1. It is 0 for the endpoint's own limit. */
  backend?: number;
  /** `rate` is the limit for the whole group, in requests to the endpoint per second. */
  rate: number;
  node: string;
  name: string;
  /** `fraction` is the node's part of Rate. */
  fraction: number;
  /** `demand` is the node's requests per second, including those that the limit refused. It is null if the node's telemetry is missing. */
  demand: number | null;
  time: string;
}

/** NodeState says whether a node is alive, as the manager sees it. */
export type NodeState = "alive" | "suspect" | "unreachable" | "down" | "left";

/** NotMoved is a manager or a node that lacks the newest cluster key. */
export interface NotMoved {
  name: string;
  /** `node` and `group` are empty for a manager. */
  node?: string;
  /** `node` and `group` are empty for a manager. */
  group?: string;
  /** `reason` is one of the NotMoved constants. */
  reason: string;
}

/** OTLPReceiver says how to send telemetry to a manager. */
export interface OTLPReceiver {
  /** `http` and `grpc` are the addresses that it listens on. One that is turned off is empty. */
  http?: string;
  /** `http` and `grpc` are the addresses that it listens on. One that is turned off is empty. */
  grpc?: string;
  /** `http_tls` and `grpc_tls` are true if that port requires TLS. */
  http_tls?: boolean;
  /** `http_tls` and `grpc_tls` are true if that port requires TLS. */
  grpc_tls?: boolean;
  /** `api` is the address on which it listens for those who read the telemetry, such as Grafana. */
  api?: string;
  /** `anonymous` is true if no sender needs a token. */
  anonymous?: boolean;
  /** `warning` names the services whose token crosses the internet in clear text, and says what to do. */
  warning?: string;
  /** `token_file` is the path of otlp.token on the manager's machine, if it has made one. */
  token_file?: string;
}

/** Objective is an objective of a configuration or of the manager, with its budget. */
export interface Objective {
  group: string;
  /** `name` is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}". */
  name: string;
  /** `target` is the percentage of requests that should be good. */
  target: number;
  /** `latency_seconds` is the longest that a good request takes, if there is a limit. */
  latency_seconds?: number;
  window_seconds: number;
  state: ObjectiveState;
  /** `since` is the start of the window, or the first report if that is later. */
  since: string;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `allowed` is how many of the requests may be bad. */
  allowed: number;
  /** `left` is the share of `allowed` that is not spent. It is negative if the objective is missed, and null without requests. */
  left: number | null;
  last_hour: Burn;
  last_five_minutes: Burn;
  /** `last_six_hours` begins on the hour. */
  last_six_hours: Burn;
  /** `burning_since` is the minute in which a fast burn began, at most an hour ago. */
  burning_since?: string;
  /** `last_report` is when a node last reported the objective. */
  last_report: string;
  /** `unreported_seconds` is the time in the window for which no node has reported. It adds nothing to the budget. */
  unreported_seconds: number;
  /** `incomplete_since` is set if reports of the window are late or lost. */
  incomplete_since?: string;
  /** `uncounted_nodes` is the number of the group's nodes that send telemetry, but count no objectives. They run another program or another file. */
  uncounted_nodes?: number;
  /** `service` names the services of the group with their environments, such as "shop (production)". */
  service?: string;
  /** `in_manager` says that it is set in the manager, and judged from the stored traffic. Only such an objective has `caveats`. */
  in_manager?: boolean;
  /** `in_manager` says that it is set in the manager, and judged from the stored traffic. Only such an objective has `caveats`. */
  caveats?: Caveats;
  /** `overrides` says that nodes report it, and so an objective of the same name in the manager has no effect. */
  overrides?: boolean;
  /** `outage` is that of its endpoints in the window. The budget can lack its harm. */
  outage?: Outage;
  /** `without_planned` says that the budget and the burn rates leave out planned harm. */
  without_planned?: boolean;
  /** `version` changes with the terms of an objective that is set in the manager. Send it as If-Match. */
  version?: string;
}

/** ObjectiveID names an objective. */
export interface ObjectiveID {
  group: string;
  /** `name` is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}". */
  name: string;
}

/** A list of Objective objects. */
export interface ObjectiveList {
  items: Objective[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** ObjectiveSetting is an objective that is set in the manager. Its scope must choose one group. */
export interface ObjectiveSetting {
  service?: string;
  /** `environment` is a hyphen for gateways that report none. */
  environment?: string;
  group?: string;
  /** `unnamed` chooses the group of a cluster's first service, whose name is empty. */
  unnamed?: boolean;
  /** `name` is an endpoint such as "GET /orders/{id}", "service", which is the default, or "latency" for a second objective of the service. */
  name?: string;
  /** `target` is the percentage of requests that should be good, from 50 to below 100. */
  target: number;
  /** `latency_seconds` is the longest that a good request takes. It must be a bound of a stock KrakenD's buckets. */
  latency_seconds?: number;
  /** `window_seconds` is whole hours, up to 90 days. The default is 30 days. */
  window_seconds?: number;
  /** `without_planned` leaves planned harm out of the budget. */
  without_planned?: boolean;
}

/** ObjectiveState says how an objective stands. */
export type ObjectiveState = "unreported" | "burning" | "idle" | "missed" | "met";

/** ObjectiveTrial says how an objective would have stood in the last 30 days. */
export interface ObjectiveTrial {
  group: string;
  /** `name` is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}". */
  name: string;
  /** `target` and `latency_seconds` are the newest terms of the objective. */
  target: number;
  /** `target` and `latency_seconds` are the newest terms of the objective. */
  latency_seconds?: number;
  /** `state` is idle, missed, met or unreported. */
  state: ObjectiveState;
  since: string;
  until: string;
  /** `incomplete_since` is the start of the first gap. */
  incomplete_since?: string;
  /** `certainty` is set if a gap concerns the counts of a service. Those of consumers have only their finality. */
  certainty?: Certainty;
  /** `final` says that the range is over and still kept, that no report of it is missing, and that it shares no estimated gap with another range. */
  final: boolean;
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `allowed` is how many of the requests may be bad. */
  allowed: number;
  /** `left` is the share of `allowed` that is not spent. It is negative if the objective is missed, and null without requests. */
  left: number | null;
  /** `unreported_seconds` is the time in the range for which no node has reported the objective. */
  unreported_seconds: number;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  service?: string;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  in_manager?: boolean;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  caveats?: Caveats;
  /** `outage` and `without_planned` are as in Objective. */
  outage?: Outage;
  /** `outage` and `without_planned` are as in Objective. */
  without_planned?: boolean;
  /** `days` has each day with requests, the oldest first. */
  days: BudgetDay[] | null;
  /** `incidents` lists up to 100, the costliest first. */
  incidents: BudgetExpense[] | null;
  /** `burning` says that its budget burns fast at present, so saving it opens a critical incident. */
  burning?: boolean;
  /** `replaces` has the terms that saving it would replace, such as "99.9 % over 30d". */
  replaces?: string;
  /** `notices` say how the endpoint was read, or that it is unknown. */
  notices?: QueryNotice[];
  /** `version` is that of the objective which saving it would replace. Send it as If-Match. */
  version?: string;
}

/** Outage is the time of a service's critical episodes of failed, abandoned, refused or missing requests, and of its silent gateways. It leaves out pauses, and has overlaps once. Its ends are those of export intervals, so it is approximate. */
export interface Outage {
  seconds: number;
  /** `planned_seconds` is the part within a silence or window that counts as planned work, and was saved before the harm began. */
  planned_seconds: number;
  /** `silent_seconds` is the part in which no gateway reported, and perhaps only the telemetry was out. */
  silent_seconds: number;
  /** `optional_seconds` is the part in which only endpoints that were marked optional had harm. */
  optional_seconds?: number;
}

/** Overview is one event of GET /v1/activity/stream: all that the overview page shows live, aggregated once for all viewers. */
export interface Overview {
  /** `time` is the end of the step that `recent` covers: some seconds back, so that what is exported late is in it. It is not the manager's clock. */
  time: string;
  cluster: Cluster;
  nodes: Node[] | null;
  backends: Backend[] | null;
  /** `recent` is the newest step of the charts, per Step seconds. */
  recent: Activity | null;
  /** `news` is that of the Headline, for the same moment as the health of `cluster`. */
  news?: Phrase[];
  /** `remarks` are the sentences of the news that no entry of what needs attention has: what the manager cannot see. */
  remarks?: Phrase[];
  /** `has_revisions` is set if any group has a revision. */
  has_revisions?: boolean;
}

/** PeriodBudget is the budget of an objective for a range, such as a month. */
export interface PeriodBudget {
  group: string;
  /** `name` is "service", "latency", or the method and route of an endpoint, such as "GET /orders/{id}". */
  name: string;
  /** `target` and `latency_seconds` are the newest terms of the objective. */
  target: number;
  /** `target` and `latency_seconds` are the newest terms of the objective. */
  latency_seconds?: number;
  /** `state` is idle, missed, met or unreported. */
  state: ObjectiveState;
  since: string;
  until: string;
  /** `incomplete_since` is the start of the first gap. */
  incomplete_since?: string;
  /** `certainty` is set if a gap concerns the counts of a service. Those of consumers have only their finality. */
  certainty?: Certainty;
  /** `final` says that the range is over and still kept, that no report of it is missing, and that it shares no estimated gap with another range. */
  final: boolean;
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times that lack reports. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `requests` leaves out those that the gateway rejected. */
  requests: number;
  failed: number;
  slow: number;
  /** `allowed` is how many of the requests may be bad. */
  allowed: number;
  /** `left` is the share of `allowed` that is not spent. It is negative if the objective is missed, and null without requests. */
  left: number | null;
  /** `unreported_seconds` is the time in the range for which no node has reported the objective. */
  unreported_seconds: number;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  service?: string;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  in_manager?: boolean;
  /** `service`, `in_manager` and `caveats` are as in Objective. */
  caveats?: Caveats;
  /** `outage` and `without_planned` are as in Objective. */
  outage?: Outage;
  /** `outage` and `without_planned` are as in Objective. */
  without_planned?: boolean;
}

/** A list of PeriodBudget objects. */
export interface PeriodBudgetList {
  items: PeriodBudget[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Phrase is a piece of a text: words, or a time that clients format in their own time zone. */
export interface Phrase {
  text?: string;
  time?: string;
  /** `severity` is set on what is wrong, and `link` is the path of its view on the page. */
  severity?: Severity;
  /** `severity` is set on what is wrong, and `link` is the path of its view on the page. */
  link?: string;
}

/** Presence says whether the unmanaged gateways of a service have come back since a time. */
export interface Presence {
  /** `state` is reporting, overdue, gone, unknown or absent. */
  state: string;
  /** `last_export` is when an export of the service last arrived, if the manager knows that. */
  last_export?: string;
  /** `doubt` says why the state is unknown. */
  doubt?: string;
  /** `renamed_to` lists the names that the service has taken since the given time, the current one last. The state is then that of its current name. */
  renamed_to?: ServiceName[];
}

/** Preview compares a candidate with what a group runs, on copies of live requests. */
export interface Preview {
  id: string;
  group: string;
  /** `sha256` is the hash that the candidate would have as a revision. */
  sha256: string;
  author?: string;
  samples: number;
  live_calls: boolean;
  started: string;
  deadline: string;
  /** `ended` is zero while the preview runs. All that follows is provisional until then. */
  ended?: string;
  /** `waiting` says what a running preview waits for. */
  waiting?: string;
  verdict: PreviewVerdict;
  /** `summary` counts the endpoints by their outcome, in sentences. */
  summary: string;
  /** `nodes` lists those that take part, and some that cannot. */
  nodes: PreviewNode[] | null;
  /** `endpoints` are sorted by importance, breaking ones first. */
  endpoints: PreviewEndpoint[] | null;
  /** `omitted` counts the endpoints that did not fit into the list. */
  omitted?: number;
  /** `untested` lists changed settings of the service that a preview cannot try. */
  untested?: string[];
  /** `warnings` came up when the candidate was validated. Only the response to the start has them. */
  warnings?: Fault[];
  impacts?: Impact[];
  /** `more_impacts` counts those that did not fit into the list. */
  more_impacts?: number;
}

/** PreviewDifference is one way in which the candidate differs from the running revision. */
export interface PreviewDifference {
  kind: string;
  /** `name` is the path of a field, the name of a header, cookie, query parameter or auth block, the new method, the url_pattern of the earlier call, an example, or what is unreachable. A * stands for a name that may be data. */
  name?: string;
  /** `backend` is the url_pattern of the backend whose call differs. */
  backend?: string;
  /** `from` and `to` are statuses; a call that was not sent has `from` if its request fails today. `reason` and `detail` say why the candidate fails the request. For "auth_lost" and "filter_lost", `detail` is the setting that is lost, or empty if the whole block is. */
  from?: number;
  /** `from` and `to` are statuses; a call that was not sent has `from` if its request fails today. `reason` and `detail` say why the candidate fails the request. For "auth_lost" and "filter_lost", `detail` is the setting that is lost, or empty if the whole block is. */
  to?: number;
  /** `from` and `to` are statuses; a call that was not sent has `from` if its request fails today. `reason` and `detail` say why the candidate fails the request. For "auth_lost" and "filter_lost", `detail` is the setting that is lost, or empty if the whole block is. */
  reason?: string;
  /** `from` and `to` are statuses; a call that was not sent has `from` if its request fails today. `reason` and `detail` say why the candidate fails the request. For "auth_lost" and "filter_lost", `detail` is the setting that is lost, or empty if the whole block is. */
  detail?: string;
  /** `unsent` marks a different call that was not sent. */
  unsent?: boolean;
  /** `count` is the number of compared requests that have the difference. It is 0 for one that is found without requests. */
  count: number;
  /** `breaking` differences stop a rollout until they are accepted. */
  breaking: boolean;
  /** `text` says all of this in a sentence. The manager sets it. */
  text?: string;
}

/** PreviewEndpoint is the result for one endpoint. */
export interface PreviewEndpoint {
  /** `endpoint` is a method and a path as the configuration has it, such as "GET /users/{id}". */
  endpoint: string;
  /** `change` is empty if the candidate does not change the endpoint. */
  change?: string;
  /** `compared` counts the requests that were compared, and `different` those with a difference. */
  compared: number;
  /** `compared` counts the requests that were compared, and `different` those with a difference. */
  different: number;
  /** `failed` counts the compared requests that the candidate rejects or does not serve in full. */
  failed?: number;
  /** `skipped` counts the copied requests that could not be compared, by cause. */
  skipped?: Record<string, number>;
  /** `not_previewed` says why no request to the endpoint is copied. */
  not_previewed?: string;
  /** `untested` lists changed settings that a preview cannot try, such as qos/ratelimit/router. */
  untested?: string[];
  differences?: PreviewDifference[];
  /** `examples` are the results of the candidate's @examples. */
  examples?: ExampleResult[];
  /** `outcome` is breaking, different, identical, examples_passed, not_previewed or no_traffic. `notes` are sentences about what was not compared. The manager sets both. */
  outcome?: string;
  /** `outcome` is breaking, different, identical, examples_passed, not_previewed or no_traffic. `notes` are sentences about what was not compared. The manager sets both. */
  notes?: string[];
}

/** PreviewNode is the part of one node in a preview. */
export interface PreviewNode {
  id: string;
  name: string;
  state: string;
  /** `detail` says why the node is unable, has failed or has ended early. */
  detail?: string;
  /** `revision` is what the node compares the candidate with. 0 is its own file. */
  revision: number;
}

/** PreviewVerdict sums up a preview. */
export type PreviewVerdict = "identical" | "compatible" | "partial" | "breaking" | "inconclusive";

/** Problem is an RFC 9457 problem document. */
export interface Problem {
  type?: string;
  title: string;
  status: number;
  /** `detail` says what, where and what to do. */
  detail?: string;
  /** `faults` lists every reason a configuration was refused. */
  faults?: Fault[];
  /** `warnings` are the warnings about that configuration. */
  warnings?: Fault[];
  /** `version` is the present one of an object, if If-Match has named another. */
  version?: string;
  /** `losses` lists what a rollout needs consent to, if `type` is "urn:binnacle:problem:way-back". */
  losses?: Impact[];
}

/** ProgramCheck is the way to see how client programs fare at the endpoints of an incident: since its end, or in the last minutes while it lasts. */
export interface ProgramCheck {
  /** `question` is what it answers, such as "Is Shop (Android) well again?". */
  question: string;
  /** `link` is the path on the page, and `command` the same for a shell. */
  link: string;
  /** `link` is the path on the page, and `command` the same for a shell. */
  command: string;
}

/** ProgramList answers GET /v1/requests/programs. It covers only the requests in the trace store. */
export interface ProgramList {
  by: ProgramsBy;
  /** `since` and `until` are the range that was read. */
  since: string;
  /** `since` and `until` are the range that was read. */
  until: string;
  /** `partial` says that the range has too many requests, so that only the newest were read. */
  partial?: boolean;
  /** `traced` is the number of requests that were read, of all programs. `counted` is the number that gateways have counted for the same conditions. It is missing if the counts cannot tell them from others. */
  traced: number;
  /** `traced` is the number of requests that were read, of all programs. `counted` is the number that gateways have counted for the same conditions. It is missing if the counts cannot tell them from others. */
  counted?: number;
  /** `coverage` says in sentences which part of the traffic was read, and how its shares were corrected or why they are withheld. */
  coverage: string;
  /** `certainty` is that of the shares. */
  certainty?: Certainty;
  /** `items` lists the busiest of `count` rows. */
  items: ProgramRow[] | null;
  /** `items` lists the busiest of `count` rows. */
  count: number;
  /** `warnings` and `notices` are as in RequestList. */
  warnings?: string[];
  /** `warnings` and `notices` are as in RequestList. */
  notices?: QueryNotice[];
}

/** ProgramRow is a client program with its traced requests. */
export interface ProgramRow {
  /** `name` is a value of the parameter program. It is "unknown" for the user agents that tell nothing. */
  name: string;
  /** `traced` counts its traced requests. `not_served` counts those of them that were not served in full, and `slow` those that were served late. Nodes trace both more often than others. */
  traced: number;
  /** `traced` counts its traced requests. `not_served` counts those of them that were not served in full, and `slow` those that were served late. Nodes trace both more often than others. */
  not_served: number;
  /** `traced` counts its traced requests. `not_served` counts those of them that were not served in full, and `slow` those that were served late. Nodes trace both more often than others. */
  slow: number;
  /** `share` is its part of the requests of all programs, from 0 to 1. `not_served_share` is the part of its own requests that was not served in full. Both are corrected for sampling, and are missing if that is not possible. */
  share?: number;
  /** `share` is its part of the requests of all programs, from 0 to 1. `not_served_share` is the part of its own requests that was not served in full. Both are corrected for sampling, and are missing if that is not possible. */
  not_served_share?: number;
  /** `last` is the start of its newest request, and `last_harmed` that of the newest one that was slow or not served in full. */
  last: string;
  /** `last` is the start of its newest request, and `last_harmed` that of the newest one that was slow or not served in full. */
  last_harmed?: string;
  /** `served_since` counts its traced requests after `last_harmed`, or all if that is zero. */
  served_since: number;
}

/** ProgramsBy says what the rows of a ProgramList tell apart. */
export type ProgramsBy = "version" | "program" | "platform";

/** QueryNotice says that a query may not select what its author meant. */
export interface QueryNotice {
  /** `kind` is interpreted, unknown_value, unknown_parameter, traced_only, shared_group or merged_ports. */
  kind: string;
  /** `parameter` is the name of the parameter, such as not_route. */
  parameter: string;
  value: string;
  /** `text` is a sentence for people. */
  text: string;
  /** `matches` is what an interpreted value was read as. */
  matches?: string[];
  /** `nearest` is the known value or parameter that is most like an unknown one, if any is near. */
  nearest?: string;
}

/** QuotaFilter selects counts. It is the body of POST /v1/groups/{group}/quotas/reset. */
export interface QuotaFilter {
  /** `consumer` is a consumer's name, or else the header value, parameter or address that a tier counts by. */
  consumer: string;
  /** `quota` is the name of one quota. It is empty for all. */
  quota?: string;
}

/** QuotaWindow is the count of one calendar period. */
export interface QuotaWindow {
  quota: string;
  /** `tier` is the tier_value, or "*". */
  tier: string;
  /** `key` tells the consumer's API keys apart, if each has a quota of its own. */
  key?: string;
  /** `unit` is second, minute, hour, day, week, month or year. */
  unit: string;
  amount: number;
  /** `used` exceeds `amount` if a weight has overdrawn the quota. After a reset it is 0. */
  used: number;
  remaining: number;
  /** `forgiven` is what a reset has taken off `used`. */
  forgiven?: number;
  /** `refill` is when the next period begins. */
  refill: string;
}

/** Quotas is what a consumer has used of a group's quotas. */
export interface Quotas {
  /** `items` has the current windows of each tier in which the consumer was charged. */
  items: QuotaWindow[] | null;
  /** `node` is the name of the node that has asked Redis, and `revision` the one that it runs. */
  node: string;
  /** `node` is the name of the node that has asked Redis, and `revision` the one that it runs. */
  revision: number;
}

/** Reason says why a request was not served in full. GET /v1/reasons lists all. */
export interface Reason {
  /** `reason` is the identifier, such as unknown_key. */
  reason: string;
  /** `kind` is failed, rejected or abandoned. It does not depend on the status, so it is failed for a client error too. */
  kind: string;
  /** `text` is a short phrase, such as "unknown signing key". */
  text: string;
}

/** ReasonCount counts the failures with one reason. */
export interface ReasonCount {
  /** `reason` is the identifier, such as unknown_key. */
  reason: string;
  /** `kind` is failed, rejected or abandoned. It does not depend on the status, so it is failed for a client error too. */
  kind: string;
  /** `text` is a short phrase, such as "unknown signing key". */
  text: string;
  count: number;
  /** `passed_on` is the part of `count` whose result is client_error: the client got a backend's 4xx. The result of the others is Kind. A call to a backend is judged by its own status. */
  passed_on?: number;
  /** `derived` says that the manager inferred the reason from status codes and error types, because the gateway reports none. A reason can occur both derived and reported. */
  derived?: boolean;
  /** `status` is the most frequent status code of these requests, or 0 for calls to a backend. */
  status?: number;
  /** `node_count` is the number of nodes with such failures. `nodes` names up to ten of them, and `backends` up to ten backends that are to blame. Both have the most affected first. */
  node_count: number;
  /** `node_count` is the number of nodes with such failures. `nodes` names up to ten of them, and `backends` up to ten backends that are to blame. Both have the most affected first. */
  nodes: string[] | null;
  /** `node_count` is the number of nodes with such failures. `nodes` names up to ten of them, and `backends` up to ten backends that are to blame. Both have the most affected first. */
  backends?: string[];
}

/** A list of Reason objects. */
export interface ReasonList {
  items: Reason[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Receiver is a receiver with its state. */
export interface Receiver {
  /** `name` is the format and a number, such as slack-1, unless it is stored. */
  name: string;
  /** `host` is the host of its URL. The rest of the URL is a secret. */
  host: string;
  /** `severity` is the lowest that it gets, and `groups` are those that it hears of, with commas. Empty means all. */
  severity?: Severity;
  /** `severity` is the lowest that it gets, and `groups` are those that it hears of, with commas. Empty means all. */
  groups?: string;
  /** `services` and `environments` limit it likewise. An exclamation mark before a name excludes it. */
  services?: string;
  /** `services` and `environments` limit it likewise. An exclamation mark before a name excludes it. */
  environments?: string;
  /** `weekly` is when it gets the weekly message, such as "mon 09:00 Europe/Berlin". */
  weekly?: string;
  /** `groups_left_out` lists the groups that those names do not select, with commas. A hyphen stands for the unnamed one. */
  groups_left_out?: string;
  /** `hint` says what is probably wrong with its URL or its filters. */
  hint?: string;
  /** `waiting` counts the alerts that are due and not yet delivered. */
  waiting: number;
  /** `unreached` counts the critical ones among them that no receiver has taken for two minutes. They stop the heartbeat. */
  unreached?: number;
  /** `spared` counts those of `unreached` whose environment each pager leaves out. They page nobody, and stop no heartbeat. */
  spared?: number;
  /** `last_delivery` is when its present address last accepted a message or a test. If `error` is empty too, no call was made. */
  last_delivery?: string;
  /** `error` says why the last attempt failed. It is empty after a success. */
  error?: string;
  /** `notice` says what a test message lacked, such as a link. Only the outcome of a test has it. */
  notice?: string;
  /** `format` is that of its messages, such as slack or email. */
  format?: string;
  /** `flag` names the flag that gives it, which may also be a variable or a key of the manager's file. It is empty for a stored receiver. */
  flag?: string;
  /** `settings` is set for a stored receiver, and has no secrets. A receiver of flags cannot be changed. */
  settings?: ReceiverSettings;
  /** `version` changes with the settings of a stored receiver. Send it as If-Match. */
  version?: string;
}

/** A list of Receiver objects. */
export interface ReceiverList {
  items: Receiver[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** ReceiverSettings say where a receiver's alerts go, and which it gets. `url`, `key` and `password` are secrets, which no response has. A change that leaves one of them empty keeps the stored one, unless it also changes `format`, `server` or `user`. */
export interface ReceiverSettings {
  /** `name` has up to 40 lower-case letters, digits, dots, hyphens and underscores. It defaults to the format, and cannot be changed. */
  name?: string;
  /** `format` is slack, teams, discord, telegram, googlechat, ntfy, json, pagerduty or email. If it is empty, it follows from `url`, `key` or `to`. */
  format?: string;
  /** `url` is that of a chat or a webhook. */
  url?: string;
  /** `key` is the integration key of a service in PagerDuty. */
  key?: string;
  /** `server` is the mail server: smtp://HOST[:PORT] for STARTTLS, smtps://HOST[:PORT] for TLS, or smtp+insecure://HOST[:PORT]. For PagerDuty it is the `url` of the Events API, which defaults to that of the US region. */
  server?: string;
  /** `to` is the address of a mailbox, and `from` that of the sender, which defaults to `user`. */
  to?: string;
  /** `to` is the address of a mailbox, and `from` that of the sender, which defaults to `user`. */
  from?: string;
  /** `user` and `password` are the login at the mail server, if it needs one. */
  user?: string;
  /** `user` and `password` are the login at the mail server, if it needs one. */
  password?: string;
  /** `severity` is the lowest that it gets. Empty means all. */
  severity?: Severity;
  /** `services` and `environments` limit it to some names. An exclamation mark before a name excludes it. */
  services?: string[];
  /** `services` and `environments` limit it to some names. An exclamation mark before a name excludes it. */
  environments?: string[];
  /** `weekly` is when a chat or a mailbox gets the weekly message, such as "mon 09:00 Europe/Berlin". */
  weekly?: string;
}

/** RecordedDeploys answers POST /v1/backend-deploys. */
export interface RecordedDeploys {
  /** `items` has a deploy for each service whose gateways call the backend. They lack hosts, endpoints and traffic. */
  items: Deploy[] | null;
  /** `warnings` say what does not fit, such as a backend that no gateway has called. */
  warnings?: string[];
}

/** RefusedSender counts the exports from one address that were refused for one reason, in whole or in part. */
export interface RefusedSender {
  address: string;
  user_agent?: string;
  /** `signal` is empty if the export did not get far enough to show it. */
  signal?: string;
  /** `reason` is an identifier such as unauthenticated, or "holds_up_others". */
  reason: string;
  /** `message` says why the latest one was refused, and what to change. */
  message: string;
  count: number;
  last_seen: string;
}

/** Remote is the state of the remote engine of one signal, as this manager sees it. */
export interface Remote {
  /** `signal` is "metrics" or "traces". */
  signal: string;
  /** `write` is missing if the signal is not forwarded, `read` if it is not read back. */
  write?: RemoteWrite;
  /** `write` is missing if the signal is not forwarded, `read` if it is not read back. */
  read?: RemoteRead;
}

/** RemoteRead is the state of the query API of a remote engine. */
export interface RemoteRead {
  /** `window` is how many seconds of the past the manager keeps itself. */
  window: number;
  /** `away_since` and `problem` are set while the engine answers no queries. */
  away_since?: string;
  /** `away_since` and `problem` are set while the engine answers no queries. */
  problem?: string;
}

/** RemoteWrite is the state of the queue to a remote engine. */
export interface RemoteWrite {
  /** `items` and `bytes` wait in the queue, which holds up to `max_bytes`. */
  items: number;
  /** `items` and `bytes` wait in the queue, which holds up to `max_bytes`. */
  bytes: number;
  /** `items` and `bytes` wait in the queue, which holds up to `max_bytes`. */
  max_bytes: number;
  /** `behind_since` is when the oldest waiting item arrived. It is missing while the queue keeps up. */
  behind_since?: string;
  /** `problem` says why the last request failed. `refusing` means that waiting will not help, as with a wrong token. */
  problem?: string;
  /** `problem` says why the last request failed. `refusing` means that waiting will not help, as with a wrong token. */
  refusing?: boolean;
  /** `unwritable` says why the queue cannot be written, while that lasts. New data then waits in memory. */
  unwritable?: string;
  /** `lost_at` is when items were last given up, and `lost_because` is the reason. */
  lost_at?: string;
  /** `lost_at` is when items were last given up, and `lost_because` is the reason. */
  lost_because?: string;
}

/** Rendered is a configuration with the sources that it was rendered from. */
export interface Rendered {
  config: string;
  sources: Sources;
}

/** ReportLine is one line of a report. */
export interface ReportLine {
  endpoint?: string;
  before: ReportSide;
  after: ReportSide;
}

/** ReportSide is what one window shows. Latencies are seconds, null without requests, as the ratio is. */
export interface ReportSide {
  requests: number;
  errors: number;
  client_errors: number;
  /** `incomplete` counts the responses that lack a part. As for a gate, `error_ratio` has them and the `errors`. */
  incomplete?: number;
  /** `incomplete` counts the responses that lack a part. As for a gate, `error_ratio` has them and the `errors`. */
  error_ratio: number | null;
  p50: number | null;
  p99: number | null;
}

/** RequestList answers GET /v1/requests. */
export interface RequestList {
  /** `items` has the newest first. */
  items: KeptRequest[] | null;
  /** `stopped_at` is set if the search has stopped early. Requests that began before that time may be missing. */
  stopped_at?: string;
  /** `warnings` say what the search left out, or why a request may not have been kept. */
  warnings?: string[];
  /** `notices` name the values that were interpreted or are unknown. */
  notices?: QueryNotice[];
}

/** RequestSummary answers GET /v1/requests/summary. It covers only the requests in the trace store. */
export interface RequestSummary {
  /** `since` and `until` are the range that was read. */
  since: string;
  /** `since` and `until` are the range that was read. */
  until: string;
  /** `partial` says that the range has too many requests, so that only the newest were read. */
  partial?: boolean;
  requests: number;
  /** `counted` is the number of requests that the counts or the incident have for the query, whether they were traced or not. It is missing if the counts cannot tell them from others, as by their clients. */
  counted?: number;
  /** `difference` says why `requests` is not `counted`, or why it may be too low if that is missing. */
  difference?: string;
  /** `traffic_link` is the path on the page with the nearest filters that the counts have. It has no range if the query ends now. `traffic_is_same` says that it selects just the requests of `counted`. */
  traffic_link?: string;
  /** `traffic_link` is the path on the page with the nearest filters that the counts have. It has no range if the query ends now. `traffic_is_same` says that it selects just the requests of `counted`. */
  traffic_is_same?: boolean;
  /** `latency` has exact quantiles of the requests, and `slowest` is the longest duration in seconds. */
  latency?: Latency;
  /** `latency` has exact quantiles of the requests, and `slowest` is the longest duration in seconds. */
  slowest?: number;
  /** `clients` lists the busiest of `client_count` addresses. */
  clients: TracedCaller[] | null;
  /** `clients` lists the busiest of `client_count` addresses. */
  client_count: number;
  /** `consumers` lists the busiest of `consumer_count` names. Only a caller who may see consumers gets any. */
  consumers: TracedCaller[] | null;
  /** `consumers` lists the busiest of `consumer_count` names. Only a caller who may see consumers gets any. */
  consumer_count: number;
  /** `warnings` and `notices` are as in RequestList. */
  warnings?: string[];
  /** `warnings` and `notices` are as in RequestList. */
  notices?: QueryNotice[];
}

/** RestartOrder asks for one graceful restart of the worker. */
export interface RestartOrder {
  id: string;
}

/** ReviewDecision is the body of POST /v1/groups/{group}/revocations/review. */
export interface ReviewDecision {
  /** `decision` is accept, which puts all unverified revocations on the list, or dismiss. */
  decision: string;
}

/** Revision describes one immutable configuration of a group. */
export interface Revision {
  number: number;
  sha256: string;
  group: string;
  parent: number;
  author?: string;
  message?: string;
  created: string;
  /** `bytes` is the size of the configuration as pushed. */
  bytes: number;
  /** `warnings` came up in validation without refusing the revision; one says so when the build was not tried. */
  warnings?: Fault[];
  /** `source` says what the configuration was made from: yaml, toml or template. It is empty when nodes get the text that was written. */
  source?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit?: string;
  /** `commit` and `commit_url` name the commit that it was pushed from. */
  commit_url?: string;
  /** `state` is set only in the list of a group's revisions. */
  state?: RevisionState;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  left_out_by?: string;
  /** `left_out_by` names what has left the revision out, such as "the rollback r4 by ann". `base` is the revision from which its own change leads. Both are set only in that list, for a revision that waits to be applied again. */
  base?: number;
}

/** A list of Revision objects. */
export interface RevisionList {
  items: Revision[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** RevisionState says what has become of a revision. */
export type RevisionState = "desired" | "rolling_out" | "draft" | "left_out" | "set_aside" | "failed" | "rolled_back" | "replaced" | "stored";

/** Revocation is one revoked value of a claim. */
export interface Revocation {
  claim: string;
  value: string;
  revoked: string;
  expires: string;
  /** `confirmed` counts the nodes that enforce it. */
  confirmed: number;
}

/** RevocationReview is the response of GET /v1/groups/{group}/revocations/review. */
export interface RevocationReview {
  /** `items` are sorted newest first. */
  items: UnverifiedRevocation[] | null;
  /** `old_nodes` is always empty. */
  old_nodes: string[] | null;
}

/** Revocations is the response of GET /v1/groups/{group}/revocations. */
export interface Revocations {
  /** `items` are the newest revocations that match the query. */
  items: Revocation[] | null;
  /** `total` counts all revocations of the group, and `limit` is the most that it can have. */
  total: number;
  /** `total` counts all revocations of the group, and `limit` is the most that it can have. */
  limit: number;
  /** `coverage` is that of the first item. */
  coverage: Coverage;
}

/** RevokedNode answers POST /v1/nodes/{id}/revoke: what became of the join token by which the node enrolled, and which its machine may still hold. */
export interface RevokedNode {
  /** `token` is the id of that token; empty if it was no longer valid. */
  token?: string;
  /** `token_revoked` is false for a token that was kept and is still valid. */
  token_revoked: boolean;
  /** `token_nodes` is the number of other members that enrolled by the token. */
  token_nodes: number;
  /** `detail` says all of this in a sentence for people; it may be empty. */
  detail?: string;
}

/** RollbackPlan says what a rollback would do now. */
export interface RollbackPlan {
  group: string;
  /** `from` is the revision that nodes would leave, and `to` the one that they would get. 0 is their own file. */
  from: number;
  /** `from` is the revision that nodes would leave, and `to` the one that they would get. 0 is their own file. */
  to: number;
  /** `aborts` is the id of the rollout in steps that it would abort, instead of starting a rollout. */
  aborts?: string;
  /** `follows` is the id of a rollback that is under way already. Nothing would change. */
  follows?: string;
  /** `refusals` are those of the live nodes that could not run `to`, and have not run it since. */
  refusals?: NodeRefusal[];
  /** `left_out` lists the drafts that it would leave out, oldest first. */
  left_out?: LeftOutDraft[];
  /** `undoes` lists the changes that it would take off the nodes, oldest first. */
  undoes?: LeftOutDraft[];
}

/** Rollout brings a group from one revision to another, or restarts its nodes one after the other (strategy "restart"). */
export interface Rollout {
  id: string;
  group: string;
  from: number;
  to: number;
  strategy: string;
  state: RolloutState;
  author?: string;
  started: string;
  ended?: string;
  /** `confirmed` and `refused` list nodes; `pending` those that were told and have not answered yet. A node of a later step is in none of them. */
  confirmed: string[] | null;
  /** `confirmed` and `refused` list nodes; `pending` those that were told and have not answered yet. A node of a later step is in none of them. */
  refused?: Record<string, string>;
  /** `confirmed` and `refused` list nodes; `pending` those that were told and have not answered yet. A node of a later step is in none of them. */
  pending: string[] | null;
  /** `reason` explains the current state. */
  reason?: string;
  /** `steps` of strategy "steps"; `step` is the index of the one under way. */
  steps?: RolloutStep[];
  /** `steps` of strategy "steps"; `step` is the index of the one under way. */
  step: number;
  max_unavailable?: number;
  /** `returned` lists the nodes that confirmed the rollback after a failure. */
  returned?: string[];
  /** `expect` is that of NewRollout. */
  expect?: string[];
  /** `untested` lists up to 50 added or changed endpoints that got no request while the rollout was watched. It is set when the rollout completes. */
  untested?: string[];
  /** `absent` lists up to 50 nodes of the group that were away when the rollout began. They get the group's revision when they return. */
  absent?: string[];
  /** `preview_waived` says why the rollout had no preview, although its group requires one. */
  preview_waived?: string;
  /** `way_back` is set if it has the content that a rollback would have chosen. Responses with the status 401 or 403 then do not fail it, and the revision that it leaves counts as rolled back. */
  way_back?: boolean;
  /** `at_once` says why the manager has chosen the strategy "all". */
  at_once?: AtOnceReason;
  /** `unreached` is set while it runs, no node has its revision, and all nodes are away. */
  unreached?: boolean;
  /** `undoes` lists the changes by others that the group ran, and that it takes off the nodes, oldest first. */
  undoes?: LeftOutDraft[];
  /** `left_out` lists the drafts that its start, abort or failure has left out, until they are applied again or dropped. The list of rollouts lacks it. */
  left_out?: LeftOutDraft[];
  /** `report` compares before and after; it is written when a rollout ends. */
  report?: RolloutReport;
  /** `phase` is the `state`, or asking or averted. It is not stored. */
  phase?: RolloutPhase;
}

/** A list of Rollout objects. */
export interface RolloutList {
  items: Rollout[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** RolloutPhase is the one word for where a rollout stands. It is its RolloutState, unless a further fact matters more. */
export type RolloutPhase = "queued" | "running" | "paused" | "rolling_back" | "completed" | "failed" | "aborted" | "superseded" | "asking" | "averted";

/** RolloutPlan says what a rollout of a revision would do now. */
export interface RolloutPlan {
  group: string;
  /** `from` is the Target of the group, which the rollout would replace with `to`. */
  from: number;
  /** `from` is the Target of the group, which the rollout would replace with `to`. */
  to: number;
  /** `at_once` is empty if a rollout without a strategy would go in steps. */
  at_once?: AtOnceReason;
  /** `undoes` and `left_out` are as in Rollout. */
  undoes?: LeftOutDraft[];
  /** `undoes` and `left_out` are as in Rollout. */
  left_out?: LeftOutDraft[];
}

/** RolloutReport compares the group before a rollout with after it. */
export interface RolloutReport {
  /** `before_from` to `before_to`, and `after_from` to `after_to`, are the windows. */
  before_from: string;
  /** `before_from` to `before_to`, and `after_from` to `after_to`, are the windows. */
  before_to: string;
  /** `before_from` to `before_to`, and `after_from` to `after_to`, are the windows. */
  after_from: string;
  /** `before_from` to `before_to`, and `after_from` to `after_to`, are the windows. */
  after_to: string;
  /** `all` is all traffic; `endpoints` are ordered by their requests, the busiest first, at most 100. */
  all: ReportLine;
  /** `all` is all traffic; `endpoints` are ordered by their requests, the busiest first, at most 100. */
  endpoints?: ReportLine[];
  /** `note` says what is missing, if anything is. */
  note?: string;
}

/** RolloutState says where a rollout stands. */
export type RolloutState = "queued" | "running" | "paused" | "rolling_back" | "completed" | "failed" | "aborted" | "superseded";

/** RolloutStep is one step with what came of it. */
export interface RolloutStep {
  /** `nodes` or `percent`; a step has one of the two. `percent` is rounded up. */
  nodes?: number;
  /** `nodes` or `percent`; a step has one of the two. `percent` is rounded up. */
  percent?: number;
  /** `bake` is in seconds. 0 means that the step has no gate. */
  bake: number;
  state: StepState;
  /** `added` lists the nodes that got the revision in this step. */
  added?: string[];
  started?: string;
  bake_started?: string;
  ended?: string;
  /** `verdict` is the newest one of the step's gate. */
  verdict?: Verdict;
  /** `promoted_by` names who let the step pass without its gate. */
  promoted_by?: string;
  /** `phase` is the `state`, or skipped, aborted or superseded. `state` stays as the end of the rollout has found it. */
  phase?: StepPhase;
}

/** Sample is a number of requests and how many of them were bad. */
export interface Sample {
  requests: number;
  bad: number;
}

/** Saturation compares the resource use of the canary and the control, as the mean per node. */
export interface Saturation {
  /** `what` is cpu, in cores, or memory, in bytes of resident memory. */
  what: string;
  /** `canary` is the least of the last 30 s. `control` is the most of the same time, or, where the minutes before the step are the control, of those. */
  canary: number;
  /** `canary` is the least of the last 30 s. `control` is the most of the same time, or, where the minutes before the step are the control, of those. */
  control: number;
  /** `limit` is the value above which the canary fails. */
  limit: number;
  /** `canary_query` is PromQL to evaluate at the verdict's time, `control_query` at `control_at`. */
  canary_query: string;
  /** `canary_query` is PromQL to evaluate at the verdict's time, `control_query` at `control_at`. */
  control_query: string;
  /** `canary_query` is PromQL to evaluate at the verdict's time, `control_query` at `control_at`. */
  control_at: string;
  /** `result` is fail or pass. */
  result: VerdictResult;
}

/** Sender is one source of telemetry. */
export interface Sender {
  /** `id` is the label instance of its series. It has a suffix, as in "host-1~shop", if another service has had that first. */
  id: string;
  name: string;
  /** `service` is its service.name, or `qualified_service` if other gateways have had that first. It is empty for a node. */
  service?: string;
  /** `qualified_service` is NAMESPACE/NAME. It is set for a gateway that has a namespace or a namesake. */
  qualified_service?: string;
  /** `environment` is its deployment.environment, if it has one. */
  environment?: string;
  /** `service_since` is the first export of its service in its environment, if the manager has seen that. */
  service_since?: string;
  /** `former_service` is the name that its service had before a rename within the last hour. */
  former_service?: string;
  /** `product` is set if its telemetry is that of a known gateway, such as Traefik. */
  product?: string;
  address?: string;
  /** `role` is "node", "gateway" for an unmanaged gateway, or "service" for any other sender. */
  role: string;
  group?: string;
  /** `counted` is true if its requests count as traffic. */
  counted: boolean;
  /** `in_total` is true if they also add to the total of the cluster. Those of a proxy do not. */
  in_total: boolean;
  /** `signals` says when "metrics", "traces" and "logs" last arrived. */
  signals: Record<string, string> | null;
  last_seen: string;
  /** `advice` says what to change so that it is counted, or what its counts lack. */
  advice?: string;
}

/** SenderCounts counts the senders that are not nodes. */
export interface SenderCounts {
  counted: number;
  uncounted: number;
  /** `services` counts those of `uncounted` that do not look like gateways, such as backends. */
  services?: number;
  /** `refused` counts the addresses that were refused in the last hour. */
  refused: number;
}

/** SenderList answers GET /v1/senders. */
export interface SenderList {
  /** `items` has those who have sent telemetry in the last day. */
  items: Sender[] | null;
  /** `refused` has what this manager has refused in the last hour, the newest first. */
  refused: RefusedSender[] | null;
  /** `truncated` is true if there were more senders or refusals than the lists hold. */
  truncated?: boolean;
  declarations: Declaration[] | null;
  receiver: OTLPReceiver;
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** ServiceChange is the newest change to what the gateways of a service run. */
export interface ServiceChange {
  /** `kind` is deploy, restart or rollout. */
  kind: string;
  started: string;
  /** `outcome` is the predicate of a sentence, such as "passed" or "is being checked". */
  outcome: string;
  link: string;
  /** `severity` is set if it has failed and still runs. */
  severity?: Severity;
}

/** ServiceHeadline describes one service, in two sentences and as the fields of a row. */
export interface ServiceHeadline {
  group: string;
  /** `severity` is that of the worst trouble of the service. It is empty if nothing needs attention. */
  severity?: Severity;
  /** `traffic` gives the health, the rate and the latency of the last minute. */
  traffic: Phrase[] | null;
  /** `gateways` gives the gateways, their version, the last deploy and where alerts go. */
  gateways: Phrase[] | null;
  /** `name` is what people call it, and `link` is the path of its traffic on the page. */
  name: string;
  /** `name` is what people call it, and `link` is the path of its traffic on the page. */
  link: string;
  state: ServiceState;
  /** `state_link` is the path of what needs attention, if anything does. */
  state_link?: string;
  /** `last_minute` is missing if the state says that the traffic is not known. */
  last_minute?: LastMinute;
  /** `serving` counts the gateways that serve, of the `expected` ones that should. `drained` ones are in neither. */
  serving: number;
  /** `serving` counts the gateways that serve, of the `expected` ones that should. `drained` ones are in neither. */
  expected: number;
  /** `serving` counts the gateways that serve, of the `expected` ones that should. `drained` ones are in neither. */
  drained?: number;
  /** `versions` names what the live gateways run, such as "version 1.4.0" or "revision 3". */
  versions?: string[];
  last_change?: ServiceChange;
  /** `receivers` names where its alerts go, such as "Slack". It leaves out those whose last delivery failed. */
  receivers?: string[];
  /** `unheard` says that other services have a receiver, and this one has none. */
  unheard?: boolean;
  /** `silenced_until` is set while silences hold back any outage of the service. It is the end of that time. */
  silenced_until?: string;
  /** `spent_budgets` has the names of its objectives that are missed. They fire no alert. */
  spent_budgets?: string[];
  /** `marks` counts its marks of vital and optional endpoints. */
  marks?: number;
}

/** ServiceList answers GET /v1/services. */
export interface ServiceList {
  items: ServiceMember[] | null;
  /** `notices` name the services and environments of the query that are unknown, or that share a group with others. */
  notices: QueryNotice[] | null;
}

/** ServiceMember is one service in one environment. */
export interface ServiceMember {
  /** `service` is the service.name of unmanaged gateways, or the group of nodes. It is `qualified_service` if gateways of another namespace have had that name first. */
  service: string;
  /** `qualified_service` is NAMESPACE/NAME, which selects no namesake. It is set if it has a namespace or a namesake. */
  qualified_service?: string;
  /** `environment` is empty if its gateways name none. */
  environment: string;
  /** `group` is the label of its series and alerts. That of a cluster's first service is empty. */
  group: string;
  /** `gone` is true if it has not reported for a day. */
  gone?: boolean;
  /** `display_name` is what people call the service of its group, such as "shop (staging)". */
  display_name?: string;
  /** `renamed_to` is the group in which it goes on, if it has got another name or an environment. */
  renamed_to?: string;
}

/** ServiceName names the unmanaged gateways of one service in one group. */
export interface ServiceName {
  group?: string;
  service: string;
}

/** ServicePart is a version of a service, an instance, or both. */
export interface ServicePart {
  service: string;
  version?: string;
  instance?: string;
}

/** ServiceState says in a word how a service is doing. */
export type ServiceState = "incident" | "troubled" | "bad_deploy" | "silent" | "unknown" | "failures" | "recovering" | "refusals" | "healthy" | "idle" | "waiting";

/** Session is a browser that is logged in. */
export interface Session {
  id: string;
  name: string;
  role: string;
  rights?: string[];
  /** `token` is the id of the token that the session belongs to and ends with. */
  token?: string;
  /** `address` is where the browser was when it logged in, or its proxy. */
  address?: string;
  created: string;
  expires: string;
  /** `current` marks the caller's own session. */
  current?: boolean;
}

/** A list of Session objects. */
export interface SessionList {
  items: Session[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Settings is the response of GET /v1/settings. It describes the manager that responds. */
export interface Settings {
  name: string;
  version: string;
  commit: string;
  go_version: string;
  /** `platform` is the operating system and the architecture, such as linux/amd64. */
  platform: string;
  /** `flags` has the value of each flag, wherever it was set. Values that may be secret are replaced by REDACTED. It is empty for a manager that another program embeds. */
  flags?: Record<string, string>;
}

/** SetupStep is a setting that a cluster needs, so that an outage reaches a person. A step that is not done is advice, and causes no alert. */
export interface SetupStep {
  /** `id` is receiver, links, heartbeat or versions. */
  id: string;
  done: boolean;
  /** `dismissed` is set if an operator has taken the step off the overview. */
  dismissed?: boolean;
  /** `title` says what is missing while the step is not done. */
  title: string;
  /** `text` says what to do. Code stands between backticks. */
  text: string;
  /** `setting` is the flag or key to add, with an example value, or the command to run. */
  setting: string;
  /** `form` is the path on the page at which an admin takes the step without a restart, if there is one. */
  form?: string;
}

/** A list of SetupStep objects. */
export interface SetupStepList {
  items: SetupStep[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** Severity says how soon a person should look. */
export type Severity = "critical" | "warning" | "info";

/** Silence keeps receivers from hearing of the alerts and incidents that it matches. */
export interface Silence {
  id: string;
  /** `matchers` must all match. */
  matchers: Matcher[];
  starts_at: string;
  ends_at: string;
  author: string;
  reason: string;
  /** `state` is pending also between the windows of a silence that repeats. */
  state: SilenceState;
  /** `repeat` limits it to some windows between its start and its end. `window` is the present one, or else the next. */
  repeat?: SilenceRepeat;
  /** `repeat` limits it to some windows between its start and its end. `window` is the present one, or else the next. */
  window?: SilenceWindow;
  /** `planned` says that it counts as planned work, so reports give the harm that begins within it apart. That holds for windows, for a silence of at most a day, and for one that was declared so. */
  planned?: boolean;
  /** `warnings` name the matchers that can match nothing at present. */
  warnings?: string[];
  /** `preview` is set only in the answer to its creation or its edit. */
  preview?: SilencePreview;
  /** `edited_by` and `edited_at` are those of the last edit. */
  edited_by?: string;
  /** `edited_by` and `edited_at` are those of the last edit. */
  edited_at?: string;
  /** `version` changes with its matchers, its times, its reason and `planned`. Send it as If-Match. */
  version?: string;
}

/** A list of Silence objects. */
export interface SilenceList {
  items: Silence[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** SilencePreview says what a silence would have held back, had it been in force. */
export interface SilencePreview {
  /** `total` counts the incidents after `since`, and `held` those that it would have held back. */
  since: string;
  /** `total` counts the incidents after `since`, and `held` those that it would have held back. */
  total: number;
  /** `total` counts the incidents after `since`, and `held` those that it would have held back. */
  held: number;
  /** `outside_windows` counts those that fit its matchers, but did not lie wholly within its windows. */
  outside_windows?: number;
  /** `incidents` lists up to 20 of `held`, the latest first. */
  incidents: SilencedIncident[] | null;
  /** `warnings` are as in a Silence. `notes` say which endpoints a concrete path was read as. */
  warnings?: string[];
  /** `warnings` are as in a Silence. `notes` say which endpoints a concrete path was read as. */
  notes?: string[];
}

/** SilenceRepeat has the weekly windows of a silence. */
export interface SilenceRepeat {
  /** `weekdays` are the days on which a window begins: mon to sun. A request may also have mon-fri or day. */
  weekdays: string[] | null;
  /** `from` and `until` are times of day, such as 02:00. An `until` before `from` is on the next day. */
  from: string;
  /** `from` and `until` are times of day, such as 02:00. An `until` before `from` is on the next day. */
  until: string;
  /** `time_zone` is a name such as Europe/Berlin. */
  time_zone: string;
}

/** SilenceRequest is the body of POST /v1/silences, and of an edit. An edit keeps what it leaves out. */
export interface SilenceRequest {
  matchers?: Matcher[];
  /** `starts_at` is now if it is not given. If it has passed, the silence still covers nothing before the save. */
  starts_at?: string;
  /** `ends_at` or `duration` is required. `duration` has a form such as 2h or 1d. It counts from `starts_at`, or else from the save or a later start. */
  ends_at?: string;
  /** `ends_at` or `duration` is required. `duration` has a form such as 2h or 1d. It counts from `starts_at`, or else from the save or a later start. */
  duration?: string;
  reason?: string;
  /** `repeat` limits it to weekly windows. It then needs no end, and lasts for a year. */
  repeat?: SilenceRepeat;
  /** `planned` declares a silence of up to seven days as planned work. That excuses no harm that has already begun. */
  planned?: boolean;
}

/** SilenceState says whether a silence is in effect. */
export type SilenceState = "pending" | "active" | "expired";

/** SilenceWindow is a time in which a silence holds. */
export interface SilenceWindow {
  from: string;
  until: string;
}

/** SilencedIncident is an incident in a SilencePreview. Its fields mean what those of Incident do. */
export interface SilencedIncident {
  id?: string;
  title: string;
  severity: Severity;
  since: string;
  until?: string;
}

/** SimulatedNode is one node of a Simulation. */
export interface SimulatedNode {
  id: string;
  name: string;
  group: string;
  /** `state` is that of its lease then: none, valid, warning or fallen. */
  state: string;
  /** `lease_expires` is the end of the lease it holds now, `warns` when it would begin to warn, `falls` when its last lease would end. */
  lease_expires?: string;
  /** `lease_expires` is the end of the lease it holds now, `warns` when it would begin to warn, `falls` when its last lease would end. */
  warns?: string;
  /** `lease_expires` is the end of the lease it holds now, `warns` when it would begin to warn, `falls` when its last lease would end. */
  falls?: string;
  /** `requests_per_second` is what it serves now, `limited_per_second` what of that is above the fallback rate. */
  requests_per_second: number;
  /** `requests_per_second` is what it serves now, `limited_per_second` what of that is above the fallback rate. */
  limited_per_second: number;
  /** `effect` says in words what happens to it. */
  effect: string;
}

/** Simulation answers GET /v1/license/simulate: what would happen to each node. Nothing is changed by asking. */
export interface Simulation {
  /** `scenario` describes what is simulated, and `summary` the outcome. */
  scenario: string;
  /** `scenario` describes what is simulated, and `summary` the outcome. */
  summary: string;
  /** `now` is when it was asked; `until` is the moment that the states are of. */
  now: string;
  /** `now` is when it was asked; `until` is the moment that the states are of. */
  until: string;
  /** `fallback_rate` is in requests per second per node; null means no limit. */
  fallback_rate: number | null;
  /** `falls` counts nodes without a valid lease at `until`; `limited_per_second` is how many requests per second of today's traffic would get 429 then. */
  falls: number;
  /** `falls` counts nodes without a valid lease at `until`; `limited_per_second` is how many requests per second of today's traffic would get 429 then. */
  limited_per_second: number;
  nodes: SimulatedNode[] | null;
}

/** Sources are all that a flexible configuration needs to be rendered again. They are as secret as the configuration itself. */
export interface Sources {
  /** `main` names the file that is rendered. */
  main: string;
  /** `files` has the text of `main` and of the files in the three folders, by names such as "settings/service.json". */
  files: Record<string, string> | null;
  /** `env` has the environment variables that the templates read. */
  env?: Record<string, string>;
}

/** StepPhase is the StepState of a step, unless its rollout has ended before it. */
export type StepPhase = "waiting" | "rolling" | "baking" | "asking" | "passed" | "failed" | "skipped" | "aborted" | "superseded";

/** StepState says where a step stands. */
export type StepState = "waiting" | "rolling" | "baking" | "asking" | "passed" | "failed";

/** TargetGroup is one entry of GET /v1/discovery/http_sd. Source: Prometheus HTTP service discovery. */
export interface TargetGroup {
  targets: string[] | null;
  labels: Record<string, string> | null;
}

/** Threshold is a saved ThresholdSetting with its state. */
export interface Threshold {
  /** `id` names the one to make or to replace. Without it, one with the same filters and the same condition is replaced, or else the manager chooses an `id`. */
  id?: string;
  /** `name` begins its messages. It may be empty. */
  name?: string;
  /** `filters` are those of GET /v1/traffic without consumers, as the query of a URL. They must select one service. */
  filters?: string;
  condition: ThresholdCondition;
  /** `severity` is warning, which is the default, or critical. */
  severity?: Severity;
  /** `hours` limits the times at which it can fire. */
  hours?: SilenceRepeat;
  group: string;
  /** `service` is what people call the group. */
  service: string;
  /** `text` is the condition with its traffic, such as "requests below 10 in 5m at POST /checkout". */
  text: string;
  /** `link` is the path of that traffic in the web UI. */
  link: string;
  state: ThresholdState;
  /** `since` is when it began to fire, if it fires. `suspended_since` is set while missing counts leave its verdict open. */
  since?: string;
  /** `since` is when it began to fire, if it fires. `suspended_since` is set while missing counts leave its verdict open. */
  suspended_since?: string;
  /** `value` is that of the window which ends at `judged_at`, in the unit of the condition. It lacks what was not seen. */
  value: number | null;
  /** `value` is that of the window which ends at `judged_at`, in the unit of the condition. It lacks what was not seen. */
  judged_at?: string;
  /** `warnings` say if its filters match nothing. */
  warnings?: string[];
  /** `from_flag` says that the manager has it from --alert-threshold. */
  from_flag?: boolean;
  by?: string;
  at?: string;
  /** `version` is for If-Match. It is empty unless the threshold is stored. */
  version?: string;
}

/** ThresholdCondition says when a threshold fires. */
export interface ThresholdCondition {
  /** `measure` is requests, share, p50, p90, p95 or p99. */
  measure: string;
  /** `of` is a result, a status such as 402, or a class such as 5xx. A share needs it, and a quantile has none. The results are served, client_error, rejected, failed and abandoned. */
  of?: string;
  /** `comparison` is above or below. The value itself does not fire. */
  comparison: string;
  /** `value` is a number of requests, a share from 0 to 1, or seconds. */
  value: number;
  /** `window` is in seconds. It has whole minutes, up to a day. */
  window: number;
}

/** A list of Threshold objects. */
export interface ThresholdList {
  items: Threshold[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** ThresholdPeriod is a time in which a threshold fires. `until` is zero while that lasts. */
export interface ThresholdPeriod {
  since: string;
  until?: string;
}

/** ThresholdPoint is a point of a trial's chart. `value` is null if there was no verdict. */
export interface ThresholdPoint {
  time: string;
  value: number | null;
}

/** ThresholdSetting is the body of PUT /v1/thresholds: an alert that a team sets on the traffic of one service. */
export interface ThresholdSetting {
  /** `id` names the one to make or to replace. Without it, one with the same filters and the same condition is replaced, or else the manager chooses an `id`. */
  id?: string;
  /** `name` begins its messages. It may be empty. */
  name?: string;
  /** `filters` are those of GET /v1/traffic without consumers, as the query of a URL. They must select one service. */
  filters?: string;
  condition: ThresholdCondition;
  /** `severity` is warning, which is the default, or critical. */
  severity?: Severity;
  /** `hours` limits the times at which it can fire. */
  hours?: SilenceRepeat;
}

/** ThresholdState is the last verdict on a Threshold. */
export type ThresholdState = "ok" | "firing" | "suspended" | "too_few_requests" | "off_hours" | "waiting";

/** ThresholdTrial answers POST /v1/thresholds/trial. It says what a setting would have done. */
export interface ThresholdTrial {
  /** `threshold` is the setting as it would be saved, with the state that it would have now. It has the ID and the version of the one that it would replace. */
  threshold: Threshold;
  /** `since` and `until` are the range that was tried. It has up to 30 days. */
  since: string;
  /** `since` and `until` are the range that was tried. It has up to 30 days. */
  until: string;
  /** `is_cut` says that older counts are too coarse for the window. */
  is_cut?: boolean;
  /** `fired` has the last 100 times at which it would have fired, and `fired_count` counts all. */
  fired: ThresholdPeriod[] | null;
  /** `fired` has the last 100 times at which it would have fired, and `fired_count` counts all. */
  fired_count: number;
  /** `firing` is the time of all of those. `suspended` and `thin` are the times without a verdict. All are in seconds. */
  firing: number;
  /** `firing` is the time of all of those. `suspended` and `thin` are the times without a verdict. All are in seconds. */
  suspended: number;
  /** `firing` is the time of all of those. `suspended` and `thin` are the times without a verdict. All are in seconds. */
  thin: number;
  /** `points` has up to 240 values, each the worst of its time. */
  points: ThresholdPoint[] | null;
  summary: string;
}

/** TimeRange is the time from one moment to another. */
export interface TimeRange {
  from: string;
  to: string;
}

/** TimelineEntry is something that the manager saw or a person did. */
export interface TimelineEntry {
  time: string;
  /** `kind` is started, detected, escalated, updated, origin, episode, ended, reopened, usual, note, acknowledged, unacknowledged, silenced, unsilenced, notified, or the kind of an event. */
  kind: string;
  /** `actor` is empty for what the manager saw or did. */
  actor?: string;
  text: string;
}

/** Token is a join or API token without its secret. */
export interface Token {
  id: string;
  /** "join" or "api" */
  kind: string;
  name?: string;
  /** `role` and `rights` are set for API tokens. */
  role?: string;
  /** `role` and `rights` are set for API tokens. */
  rights?: string[];
  /** `group` is the one that a join token admits to. Without one, it admits to all groups. */
  group?: string;
  created: string;
  expires?: string;
  /** `uses` counts enrollments; `uses_max` 0 means no limit. */
  uses: number;
  /** `uses` counts enrollments; `uses_max` 0 means no limit. */
  uses_max: number;
  /** `short_lived` is set for a join token whose nodes are forgotten soon after they leave or are lost. */
  short_lived?: boolean;
  /** `created_by` is the id of the API token that created this one, if known. */
  created_by?: string;
  /** `declared` is set for a token from a file in the manager's --credentials-dir. `created` is then the file's time, and uses are not counted. */
  declared?: boolean;
}

/** A list of Token objects. */
export interface TokenList {
  items: Token[];
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}

/** TracedCaller is a client or a consumer with its traced requests. */
export interface TracedCaller {
  name: string;
  /** `unverified` says that some of its requests have `KeptRequest.client_is_peer`, or `KeptRequest.consumer_is_reported`. */
  unverified?: boolean;
  requests: number;
  rejected: number;
  failed: number;
  /** `last` is the start of its newest request. */
  last: string;
}

/** TracedState says whether traces have shown a recorded version. */
export type TracedState = "seen" | "awaited" | "missing";

/** Traffic is what an endpoint served in a window. */
export interface Traffic {
  requests: number;
  requests_per_second: number;
  error_ratio: number;
  last_seen?: string;
}

/** TrafficDifference is a count that has changed. */
export interface TrafficDifference {
  /** `what` is failed, rejected, abandoned, slow or requests. Only the last is also listed if it has fallen. If the query asks for results, it can also be client_error, and failed then leaves those out. */
  what: string;
  /** `slower_than` is the duration from which a request counts as slow, in seconds. */
  slower_than?: number;
  /** `expected` is the count of the time before, scaled to the length of the range. For slow requests it is scaled to the number of requests. */
  expected: number;
  count: number;
  /** `values` have more of the change than their part of the traffic, the most telling first. There are none if it is spread evenly. */
  values: DifferingValue[] | null;
}

/** TrafficDifferences answers GET /v1/traffic/differences. */
export interface TrafficDifferences {
  /** `since` and `until` are the range that was read. It is compared with the time from `before` to `since`. */
  before: string;
  /** `since` and `until` are the range that was read. It is compared with the time from `before` to `since`. */
  since: string;
  /** `since` and `until` are the range that was read. It is compared with the time from `before` to `since`. */
  until: string;
  /** `items` has the counts that have changed by more than chance. */
  items: TrafficDifference[] | null;
  /** `notices` name the values that were interpreted or are unknown. */
  notices?: QueryNotice[];
}

/** TrafficList answers GET /v1/traffic. */
export interface TrafficList {
  by: string;
  /** `since` and `until` are the range that was read. Both have moved back to a multiple of ten seconds, or of the hours or days that are kept of it. */
  since: string;
  /** `since` and `until` are the range that was read. Both have moved back to a multiple of ten seconds, or of the hours or days that are kept of it. */
  until: string;
  /** `data_since` is set if the range begins before the first stored export of the selected gateways, and is the time of that. */
  data_since?: string;
  /** `partial` says that a part of the range is not stored or lacks requests, so that its counts cannot be compared with others. */
  partial?: boolean;
  /** `incomplete_since` is the start of the first gap that lacks requests. The counts before it are whole. */
  incomplete_since?: string;
  /** `gaps` lists the first 20 times of the range whose counts are too low or estimated. `more_gaps` counts the others. */
  gaps?: UsageGap[];
  /** `gaps` lists the first 20 times of the range whose counts are too low or estimated. `more_gaps` counts the others. */
  more_gaps?: number;
  /** `step` is the length of the steps in seconds, if the query has them. The first and the last can be shorter. */
  step?: number;
  /** `reported_until` is set if a gateway's next export will add to the range. Steps before it are whole. */
  reported_until?: string;
  /** `unsplit` says what could not be selected or told apart as the query asks. */
  unsplit?: Unsplit[];
  /** `rows` is ordered by time, and then has the busiest first and the rest last. Keys without requests in the range have no row, unless the query asks for idle ones. */
  rows: TrafficRow[] | null;
  /** `total` is the sum of `rows`, with the latency of the whole range. It is set if the query is only by step. */
  total?: TrafficRow;
  /** `rest_keys` counts the keys that a query with top has summed into the rest. */
  rest_keys?: number;
  /** `notices` name the values that were interpreted or are unknown. */
  notices?: QueryNotice[];
}

/** TrafficPeak is the busiest step of one key. Only the keys that the query is grouped by are set. */
export interface TrafficPeak {
  group?: string;
  /** `service` names the services of `group` with their environments. */
  service?: string;
  node?: string;
  backend?: string;
  method?: string;
  route?: string;
  /** `time` is the start of the step, and `step` its length in seconds. That is a minute where minutes are kept. */
  time: string;
  /** `time` is the start of the step, and `step` its length in seconds. That is a minute where minutes are kept. */
  step: number;
  requests: number;
  requests_per_second: number;
  /** `mean_per_second` is the rate of the whole range, from `TrafficPeaks.data_since` on. */
  mean_per_second: number;
}

/** TrafficPeaks answers GET /v1/traffic/peaks. */
export interface TrafficPeaks {
  by: ActivityBy;
  /** These fields mean the same as in TrafficList. */
  since: string;
  until: string;
  data_since?: string;
  incomplete_since?: string;
  gaps?: UsageGap[];
  more_gaps?: number;
  notices?: QueryNotice[];
  /** `minutes_since` is set if only hours or days are kept before that time. A short peak can hide in those. */
  minutes_since?: string;
  /** `peaks` has one for each key with requests outside the estimated gaps, the highest first. */
  peaks: TrafficPeak[] | null;
}

/** TrafficRow is the traffic of one key in a range. Only the keys that the list is grouped by are set. An endpoint without a `route` stands for the requests that matched none. In a row of a backend, requests are the calls to it. */
export interface TrafficRow {
  group?: string;
  node?: string;
  backend?: string;
  method?: string;
  route?: string;
  /** `revision` is empty for a gateway that runs its own file, `status` for calls without a response, `reason` for requests that were served in full, and `consumer` for the others of GET /v1/consumers. */
  revision?: number;
  /** `revision` is empty for a gateway that runs its own file, `status` for calls without a response, `reason` for requests that were served in full, and `consumer` for the others of GET /v1/consumers. */
  status?: number;
  /** `revision` is empty for a gateway that runs its own file, `status` for calls without a response, `reason` for requests that were served in full, and `consumer` for the others of GET /v1/consumers. */
  reason?: string;
  /** `revision` is empty for a gateway that runs its own file, `status` for calls without a response, `reason` for requests that were served in full, and `consumer` for the others of GET /v1/consumers. */
  consumer?: string;
  /** `service` is the name of the service at `backend`, if the team or traces tell it. */
  service?: string;
  /** `hosts` is set in a row by backend_name that sums up several. `backend` is then their name. */
  hosts?: string[];
  /** `time` is the start of the row's step. */
  time?: string;
  /** `rest` marks the sum of all keys that are not among the top. Such a row has no key. */
  rest?: boolean;
  /** `certainty` is set unless the counts and the rate are exact. The gaps of the list say why. */
  certainty?: Certainty;
  /** These fields mean the same as in Activity. The rate leaves out the time before the DataSince of the list. */
  requests: number;
  requests_per_second: number;
  errors: number;
  client_errors: number;
  limited: number;
  latency: Latency | null;
  /** `failures` counts the requests that were not served in full, whatever their status. It is the sum of `reasons`. For a backend it includes the calls that were given up or that a circuit breaker stopped, which are not among `requests`. */
  failures: number;
  /** `reasons` has the most frequent first. */
  reasons: ReasonCount[] | null;
  /** `statuses` counts responses by status code; 0 is a call without a response. Codes from 100 to 399 are included only if the query names a node, a backend, a route, a status or a consumer. */
  statuses: Record<string, number> | null;
  /** `split` is set if the query is only by endpoint and names a route, and its gateways report it. */
  split?: LatencySplit;
  /** `last_request` is set for consumers and idle endpoints. For an endpoint it is the start of a step, whose length grows with its age from ten seconds to a day. */
  last_request?: string;
  /** `new` says that a consumer's first request ever is in the range. */
  new?: boolean;
  /** `display_name` is what people call the service of its group, if the rows are by group, such as "shop (staging)". */
  display_name?: string;
}

/** Trouble is one thing that needs attention. */
export interface Trouble {
  /** `key` stays the same for as long as the trouble lasts. */
  key: string;
  severity: Severity;
  /** `subject` and `text` read as one sentence: whom it is about, and what is wrong. */
  subject: string;
  /** `subject` and `text` read as one sentence: whom it is about, and what is wrong. */
  text: string;
  link: string;
  /** `group` is set if it concerns the gateways or a rollout of one group. */
  group?: string;
  /** `of_service` says that it concerns the service of `group`. That can be the empty group of a cluster's first service. */
  of_service?: boolean;
  /** `since` is when it began, if that is known. */
  since?: string;
  /** `longer` is never set. */
  longer?: boolean;
  /** `incident` is set if the trouble was found in the traffic. Its Summary and Change then say the same as `subject`, `text` and `since`, with links. */
  incident?: Incident;
  /** `averted` is set for a rollout that its gate has stopped and taken back. No request is harmed any more. */
  averted?: boolean;
}

/** TryCall is a call to a backend, or one of a script. */
export interface TryCall {
  method: string;
  url: string;
  headers?: Record<string, string[]>;
  /** `body` is at most the first 16 KiB, and is empty unless it is text. `bytes` is the size of all of it. */
  body?: string;
  /** `body` is at most the first 16 KiB, and is empty unless it is text. `bytes` is the size of all of it. */
  bytes?: number;
  /** `partial` says that `body` is not all of it. */
  partial?: boolean;
  /** Exactly one of these is set. `unsent` says why the call was not sent. */
  response?: TryResponse;
  error?: string;
  /** Exactly one of these is set. `unsent` says why the call was not sent. */
  unsent?: string;
  seconds?: number;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** TryCheck is a block that can refuse a request. */
export interface TryCheck {
  name: string;
  outcome: string;
  /** `detail` says why it has refused. */
  detail?: string;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** TryDrop lists what one setting has kept from a backend or from the client. */
export interface TryDrop {
  kind: string;
  names: string[] | null;
  /** `setting` is a key or a block, such as input_headers. It is empty if HTTP itself is the cause. */
  setting?: string;
  /** `text` says all of this in a sentence, and what to do. */
  text: string;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** TryEndpoint is an endpoint of the configuration. */
export interface TryEndpoint {
  /** `name` is a method and a path, such as "GET /users/{id}". */
  name: string;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** TryNote is a remark about the setting at its place. */
export interface TryNote {
  text: string;
  /** `path` is a JSON pointer. */
  path?: string;
  /** `line` is 0 if it is not known, as in the output of a template or a node's own file. */
  line?: number;
}

/** TryResponse is the response of a backend or of the gateway. */
export interface TryResponse {
  status: number;
  headers?: Record<string, string[]>;
  /** `body` is at most the first 16 KiB, and is empty unless it is text. `bytes` is the size of all of it. */
  body?: string;
  /** `body` is at most the first 16 KiB, and is empty unless it is text. `bytes` is the size of all of it. */
  bytes?: number;
  /** `partial` says that `body` is not all of it. */
  partial?: boolean;
}

/** TryResult explains what became of a request. References and the node's credentials are masked in it. */
export interface TryResult {
  /** `node` is the name of the node. It is empty without a cluster. */
  node?: string;
  /** `revision` is what the node runs. 0 is its own file. */
  revision: number;
  /** `endpoint` has matched the request. If none has, `nearest` may be the one that was meant. */
  endpoint?: TryEndpoint;
  /** `endpoint` has matched the request. If none has, `nearest` may be the one that was meant. */
  nearest?: TryEndpoint;
  /** `checks` are those that the request has reached, in its order, and then those that a try leaves out. */
  checks?: TryCheck[];
  calls?: TryCall[];
  /** `response` is what the client would get. If that cannot be known, `unknown` says why. */
  response?: TryResponse;
  /** `response` is what the client would get. If that cannot be known, `unknown` says why. */
  unknown?: string;
  /** `reason` is set if the request was not served in full, and `error` explains it. */
  reason?: string;
  /** `reason` is set if the request was not served in full, and `error` explains it. */
  error?: string;
  dropped?: TryDrop[];
  /** `notes` name the settings that had no effect on the request, or a surprising one. */
  notes?: TryNote[];
  /** `example` is an item for the @examples of `endpoint` that expects this result, as JSON text. `variables` lists the environment variables that stand for credentials in it. */
  example?: string;
  /** `example` is an item for the @examples of `endpoint` that expects this result, as JSON text. `variables` lists the environment variables that stand for credentials in it. */
  variables?: string[];
}

/** Unsplit is a limit of a TrafficList. */
export interface Unsplit {
  /** `what` is latency, or a dimension such as revision. */
  what: string;
  /** `text` is a sentence for people. */
  text: string;
}

/** UnverifiedRevocation is a revocation that a node has returned after a restore, without a valid signature. It is not on the group's list. It has either `claim` and `value`, or `key`. */
export interface UnverifiedRevocation {
  claim?: string;
  value?: string;
  /** `key` is the name of an API key. */
  key?: string;
  revoked: string;
  expires?: string;
}

/** UsageGap is a time whose requests may be uncounted. */
export interface UsageGap {
  since: string;
  until: string;
  cause: GapCause;
  /** `group`, `node` and `node_name` are empty if any node may be concerned. */
  group?: string;
  /** `group`, `node` and `node_name` are empty if any node may be concerned. */
  node?: string;
  /** `group`, `node` and `node_name` are empty if any node may be concerned. */
  node_name?: string;
  /** `stops` is set if the gap stands for that many of the cause "stopped". The time between them is whole. */
  stops?: number;
  /** `groups` lists the groups of those stops. It is a pointer so that gaps stay comparable. */
  groups?: string[];
}

/** UseHistory says how the endpoints of a group were used in the last 30 days. A file can be checked against it. */
export interface UseHistory {
  /** `since` and `until` are the range that was read. */
  since: string;
  /** `since` and `until` are the range that was read. */
  until: string;
  /** `days` counts the days of UTC with requests to an endpoint. */
  days: number;
  /** `endpoints` has those with requests, the busiest first. */
  endpoints: EndpointUse[] | null;
  /** `unnamed` counts the requests whose endpoints the store has merged at its limit. */
  unnamed?: number;
}

/** UsualAbsence is an incident of missing traffic that somebody has declared usual. */
export interface UsualAbsence {
  id: string;
  title: string;
  since: string;
  /** `seconds` is the time that would otherwise be in outage. */
  seconds: number;
  /** `by` is empty if a version up to 0.9 has stored the incident. Its timeline then has the name. */
  by?: string;
}

/** Verdict is what a gate found, with its evidence. */
export interface Verdict {
  result: VerdictResult;
  reason: string;
  at: string;
  /** `control` is "nodes" when other nodes were compared over the same minutes, and "before" when there were none and the canary nodes' own minutes before the step took their place. */
  control?: string;
  /** `canaries` and `controls` list the nodes; those of a large group are cut off. */
  canaries?: string[];
  /** `canaries` and `controls` list the nodes; those of a large group are cut off. */
  controls?: string[];
  /** `from` is the start of the window, `at` its end. */
  from?: string;
  /** `baseline_from` is the start of the minutes before the step, which end with `from`. */
  baseline_from?: string;
  /** `looks` counts how often the gate was evaluated. */
  looks: number;
  /** `test` names the statistical test, `budget` is the probability that a canary as good as its control fails, over all comparisons and looks. Where `history` is used it holds in minutes like the hours before; the test's Ceiling is for all others. */
  test?: string;
  /** `test` names the statistical test, `budget` is the probability that a canary as good as its control fails, over all comparisons and looks. Where `history` is used it holds in minutes like the hours before; the test's Ceiling is for all others. */
  budget?: number;
  /** `history` is what the hours before the rollout say of the errors that are usual; missing where the control is "before". */
  history?: History;
  /** `comparisons` has those of all traffic, and of single endpoints the ones with the strongest evidence; `left_out` counts the rest. */
  comparisons?: Comparison[];
  /** `comparisons` has those of all traffic, and of single endpoints the ones with the strongest evidence; `left_out` counts the rest. */
  left_out?: number;
  /** `untested` lists up to 50 added or changed endpoints that no step has seen a request for. */
  untested?: string[];
  /** `saturation` compares the nodes' CPU and memory use against thresholds. */
  saturation?: Saturation[];
  lockout?: Lockout;
}

/** VerdictResult is the outcome of a gate. */
export type VerdictResult = "pass" | "fail" | "inconclusive";

/** WeeklyMessage answers GET /v1/weekly-message. */
export interface WeeklyMessage {
  /** `lines` are what a chat would get now, as plain text. */
  lines: string[] | null;
  /** `notices` name the services, environments and groups of the query that are unknown, or that cannot be told from others. */
  notices?: QueryNotice[];
}
