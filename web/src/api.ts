// The JSON shapes of the operator API, as the Go package api writes them. Times
// are RFC 3339 strings, durations seconds. A field that Go omits when it is
// empty is optional here. TestAPITypes (go test ./web) holds both sides equal.

/** Live aggregates. null in place of it means that there are no data. */
export interface Activity {
  /** Length of the sliding window in seconds. */
  window: number;
  requests: number;
  requests_per_second: number;
  /** 5xx answers, time-outs and transport failures. */
  errors: number;
  /** null without requests. */
  error_ratio: number | null;
  client_errors: number;
  limited: number;
  /** null without requests. */
  latency: Latency | null;
  /** Since enrollment, over restarts. */
  requests_total: number;
  last_seen?: string;
}

/** Quantiles in seconds. */
export interface Latency {
  p50: number;
  p95: number;
  p99: number;
}

export interface ActivityRow {
  node?: string;
  backend?: string;
  group?: string;
  method?: string;
  route?: string;
  revision?: number | null;
  activity: Activity | null;
}

export type NodeState = "alive" | "suspect" | "unreachable" | "down" | "left";

export interface Condition {
  kind: string;
  cause: string;
  since: string;
}

export interface LedgerEntry {
  number: number;
  sha256: string;
  time: string;
  error?: string;
}

export interface Ledger {
  desired: LedgerEntry | null;
  attempted: LedgerEntry | null;
  applied: LedgerEntry | null;
  last_good: LedgerEntry | null;
  out_of_memory?: string;
}

export interface Node {
  id: string;
  name: string;
  group: string;
  labels?: Record<string, string>;
  address: string;
  gossip_address?: string;
  version: string;
  commit?: string;
  managed: boolean;
  short_lived?: boolean;
  state: NodeState;
  state_since?: string;
  state_cause?: string;
  conditions: Condition[] | null;
  enrolled?: string;
  last_poll?: string;
  lease: LeaseInfo | null;
  ledger: Ledger | null;
  activity: Activity | null;
  series?: number;
  series_limit?: number;
  /** The one that expires first comes first. */
  certificates?: Certificate[];
}

export interface Certificate {
  use: string;
  file: string;
  names?: string[];
  issuer?: string;
  serial: string;
  expires: string;
  /** Why the node ignores what is in the files now. */
  problem?: string;
}

export interface LeaseInfo {
  issued: string;
  expires: string;
  state?: "valid" | "warning" | "fallen";
}

export interface Backend {
  id: string;
  address: string;
  port?: number;
  activity: Activity | null;
  /** How many nodes called it in the window. */
  callers: number;
  /** The backend's row of the node x backend matrix; in an overview only its cells with errors. */
  nodes?: ActivityRow[];
  endpoints?: string[];
}

export interface LicenseSummary {
  plan: string;
  state: "valid" | "warning" | "expired" | "missing";
  /** 0 means unlimited. */
  seats: number;
  seats_used: number;
  expires?: string;
}

export type RolloutState = "queued" | "running" | "paused" | "rolling_back" | "completed" | "failed" | "aborted" | "superseded";

/** Brings a group from one revision to another, or restarts its nodes one after the other (strategy "restart"). */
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
  confirmed: string[] | null;
  refused?: Record<string, string>;
  /** Told and not answered yet; a node of a later step is in no list. */
  pending: string[] | null;
  reason?: string;
  /** Of strategy "steps"; step is the index of the one under way. */
  steps?: RolloutStep[];
  step?: number;
  max_unavailable?: number;
  /** Nodes that confirmed the way back after a failure. */
  returned?: string[];
  /** Intended effects, which do not fail it. */
  expect?: string[];
  /** Added or changed endpoints that got no request while it was watched. */
  untested?: string[];
  report?: RolloutReport;
}

/** A step has nodes or percent; bake is in seconds, 0 means that it has no gate. */
export interface NewStep {
  nodes?: number;
  percent?: number;
  bake: number;
}

export interface NewRollout {
  revision: number;
  strategy: string;
  steps?: NewStep[];
  max_unavailable?: number;
  when_busy?: string;
  expect?: string[];
}

export type StepState = "waiting" | "rolling" | "baking" | "asking" | "passed" | "failed";

export interface RolloutStep extends NewStep {
  state: StepState;
  added?: string[];
  started?: string;
  bake_started?: string;
  ended?: string;
  verdict?: Verdict;
  promoted_by?: string;
}

export type VerdictResult = "pass" | "fail" | "inconclusive";

/** What a gate found, with its evidence. */
export interface Verdict {
  result: VerdictResult;
  reason: string;
  at: string;
  /** "nodes", or "before" where the canaries' own minutes before the step took the place of others. */
  control?: string;
  canaries?: string[];
  controls?: string[];
  from?: string;
  baseline_from?: string;
  looks: number;
  test?: string;
  budget?: number;
  history?: History;
  comparisons?: Comparison[];
  left_out?: number;
  untested?: string[];
  saturation?: Saturation[];
}

/** What answering costs a node of each side, in the mean; it fails by thresholds. */
export interface Saturation {
  /** cpu, in cores, or memory, in bytes. */
  what: string;
  canary: number;
  control: number;
  limit: number;
  canary_query: string;
  control_query: string;
  control_at: string;
  result: VerdictResult;
}

export interface Sample {
  requests: number;
  bad: number;
}

export interface Comparison {
  what: string;
  /** Empty for all traffic. */
  endpoint?: string;
  /** Seconds: what "slow" means here. */
  threshold?: number;
  canary_query: string;
  control_query: string;
  canary: Sample;
  control: Sample;
  baseline?: Sample;
  evidence: number;
  needed: number;
  upper?: number;
  result: VerdictResult;
  note?: string;
  exact?: ExactTest;
}

/** What the group served in the hours before, in spells of equal length. */
export interface History {
  from: string;
  to: string;
  /** PromQL for one spell, by outcome. */
  query: string;
  spell_seconds: number;
  spells: number;
  sum: Sample;
  /** The highest share of errors of a spell. */
  worst: number;
  used: boolean;
  note?: string;
}

/** The test of errors that is made once at a milestone of requests. */
export interface ExactTest {
  canary: Sample;
  control: Sample;
  fails_from: number;
  failed?: boolean;
  alpha: number;
  ceiling: number;
  usual?: number;
  power?: number;
}

export interface RolloutReport {
  before_from: string;
  before_to: string;
  after_from: string;
  after_to: string;
  all: ReportLine;
  endpoints?: ReportLine[];
  note?: string;
}

export interface ReportLine {
  endpoint?: string;
  before: ReportSide;
  after: ReportSide;
}

export interface ReportSide {
  requests: number;
  errors: number;
  client_errors: number;
  error_ratio: number | null;
  p50: number | null;
  p99: number | null;
}

/** A configuration line. */
export interface Group {
  name: string;
  format: string;
  /** What its nodes should run; 0 is their own file. */
  desired: number;
  /** The revision that the next edit changes. */
  current?: number;
  /** The web address of a group that is managed in git. */
  git?: string;
  /** What a rollback leads to. */
  rollback_to?: number;
  revisions: number;
  nodes: number;
  activity: Activity | null;
}

export interface Revision {
  number: number;
  sha256: string;
  group: string;
  parent: number;
  author?: string;
  message?: string;
  created: string;
  bytes: number;
  warnings?: Fault[];
  /** yaml, toml or template; absent when nodes get the text that was written. */
  source?: string;
  commit?: string;
  commit_url?: string;
}

/** The answer to an edit. */
export interface Edited extends Revision {
  unchanged: boolean;
  diff?: Diff;
  rollout?: Rollout;
  preview?: Preview;
}

export type PreviewVerdict = "identical" | "compatible" | "partial" | "breaking" | "inconclusive";

/** Compares a candidate with what a group runs, on copies of live requests. */
export interface Preview {
  id: string;
  group: string;
  sha256: string;
  author?: string;
  samples: number;
  live_calls: boolean;
  started: string;
  deadline: string;
  /** Absent while it runs. */
  ended?: string;
  waiting?: string;
  verdict: PreviewVerdict;
  summary: string;
  nodes: PreviewNode[] | null;
  endpoints: PreviewEndpoint[] | null;
  omitted?: number;
  untested?: string[];
  warnings?: Fault[];
}

export interface PreviewNode {
  id: string;
  name: string;
  state: string;
  detail?: string;
  revision: number;
}

export interface PreviewEndpoint {
  endpoint: string;
  change?: string;
  compared: number;
  different: number;
  skipped?: Record<string, number>;
  not_previewed?: string;
  untested?: string[];
  differences?: PreviewDifference[];
  outcome?: string;
  notes?: string[];
}

export interface PreviewDifference {
  kind: string;
  name?: string;
  backend?: string;
  from?: number;
  to?: number;
  reason?: string;
  detail?: string;
  unsent?: boolean;
  count: number;
  breaking: boolean;
  text?: string;
}

/** What a flexible configuration is rendered from. */
export interface Sources {
  main: string;
  files: Record<string, string> | null;
  env?: Record<string, string>;
}

export interface EndpointBackend {
  hosts: string[] | null;
  url_pattern: string;
}

export interface Endpoint {
  method: string;
  path: string;
  backends: EndpointBackend[] | null;
  timeout?: string;
  rate_limit?: string;
  access: string;
  activity: Activity | null;
}

export interface EndpointList {
  revision: number;
  items: Endpoint[] | null;
}

export interface CreatedRevision extends Revision {
  existing: boolean;
}

/** One reason why a configuration is refused. */
export interface Fault {
  stage: string;
  /** One of the sources; absent for the configuration itself. */
  file?: string;
  /** 1-based, absent when unknown. */
  line?: number;
  column?: number;
  path?: string;
  message: string;
  /** The message with the values of the file, for who may read it. */
  detail?: string;
}

export interface Diff {
  group: string;
  from: number;
  to: number;
  traffic_from: string;
  traffic_to: string;
  endpoints: EndpointDiff[] | null;
  service: FieldDiff[] | null;
  lines?: string;
  removes_traffic: boolean;
  note?: string;
}

export interface EndpointDiff {
  endpoint: string;
  change: string;
  fields?: FieldDiff[];
  traffic: Traffic | null;
}

export interface Traffic {
  requests: number;
  requests_per_second: number;
  error_ratio: number;
  last_seen?: string;
}

export interface FieldDiff {
  path: string;
  before?: string;
  after?: string;
}

/** Answer of GET /v1/license. */
export interface License extends LicenseSummary {
  id: string;
  customer: string;
  issuer: string;
  features: string[] | null;
  cluster?: string;
  not_before?: string;
  /** Seconds. */
  grace: number;
  /** How long a node goes on without a manager, in seconds. */
  lease_life: number;
  /** How many nodes have a lease in which state. */
  leases?: Record<string, number>;
  /** Nodes that keep their lease to its end and get no other. */
  over_seats?: number;
  /** Requests per second per node; null means no limit. */
  fallback_rate: number | null;
  problem?: string;
  /** Seconds until it expires, negative during the grace; null if it never does. */
  left: number | null;
}

export interface Token {
  id: string;
  kind: "join" | "api";
  name?: string;
  role?: string;
  rights?: string[];
  group?: string;
  created: string;
  expires?: string;
  created_by?: string;
  uses: number;
  /** 0 means no limit. */
  uses_max: number;
  short_lived?: boolean;
}

export interface Alerts {
  firing: Alert[];
  receivers: AlertReceiver[];
}

export interface Alert {
  labels: Record<string, string>;
  annotations: Record<string, string>;
  since: string;
}

export interface AlertReceiver {
  name: string;
  host: string;
  waiting: number;
  last_delivery?: string;
  error?: string;
}

/** A change, or a call that was refused. */
export interface AuditRecord {
  /** Rises by one with each record. */
  seq: number;
  time: string;
  actor: string;
  role?: string;
  token?: string;
  session?: string;
  from?: string;
  action: string;
  target?: string;
  status: number;
  reason?: string;
  before?: Record<string, string>;
  after?: Record<string, string>;
  /** How many further refusals of the same kind the record stands for. */
  repeated?: number;
  manager?: string;
  prev: string;
  hash: string;
}

export interface AuditVerdict {
  ok: boolean;
  records: number;
  head?: string;
  fault?: string;
  other_logs?: string;
  first?: number;
  last?: number;
}

export interface CreatedToken extends Token {
  secret: string;
}

/** Answer of GET /v1/activity. */
export interface ActivityList {
  by: string;
  window: number;
  time: string;
  rows: ActivityRow[] | null;
}

/** Response of GET /v1/traffic. */
export interface TrafficList {
  by: string;
  since: string;
  until: string;
  rows: TrafficRow[] | null;
}

/** Only the keys that the list is by are set. In a row of a backend, requests are the calls to it. */
export interface TrafficRow {
  group?: string;
  node?: string;
  backend?: string;
  method?: string;
  route?: string;
  requests: number;
  requests_per_second: number;
  errors: number;
  client_errors: number;
  limited: number;
  latency: Latency | null;
  /** Requests that were not served in full, whatever their status. */
  failures: number;
  reasons: ReasonCount[] | null;
  /** By status code; 0 is a call without a response. */
  statuses: Record<string, number> | null;
  split?: LatencySplit;
}

/** The mean duration of an endpoint's requests, in seconds. */
export interface LatencySplit {
  backends: number;
  gateway: number;
}

/** Why a request was not served in full. */
export interface Reason {
  reason: string;
  /** failed, rejected or abandoned. */
  kind: string;
  text: string;
}

export interface ReasonCount extends Reason {
  count: number;
  /** The manager inferred it, because the gateway reports no reasons. */
  derived?: boolean;
  status?: number;
  node_count: number;
  nodes: string[] | null;
  backends?: string[];
}

export interface EndpointChange {
  revision: number;
  created: string;
  author?: string;
  message?: string;
  change: string;
  fields?: FieldDiff[];
}

export interface EndpointChanges {
  items: EndpointChange[] | null;
  /** Where the search stopped, if it stopped early. */
  oldest?: number;
}

/** Response of GET /v1/requests. */
export interface RequestList {
  items: KeptRequest[] | null;
  warnings?: string[];
}

export interface KeptRequest {
  time: string;
  trace_id: string;
  span_id: string;
  duration: number;
  method: string;
  path: string;
  route?: string;
  status: number;
  client?: string;
  request_id?: string;
  group?: string;
  node?: string;
  slow?: boolean;
  /** Absent if it was served in full. */
  reason?: string;
  reason_text?: string;
  derived?: boolean;
  error?: string;
  /** The backend that is to blame. */
  backend?: string;
}

/** A warning or an error of a node, with its repetitions. */
export interface LogLine {
  first: string;
  last: string;
  count: number;
  level: string;
  source: string;
  message: string;
}

export interface NodeLogs {
  items: LogLine[] | null;
  /** Managers that did not respond. */
  unreachable?: string[];
}

export interface MissingNode {
  id: string;
  name: string;
  cause: string;
}

/** The nodes of a group that enforce a revocation or an API key. */
export interface Coverage {
  nodes: number;
  confirmed: number;
  missing: MissingNode[] | null;
}

export interface CredentialChange {
  changed: number;
  coverage: Coverage;
  warning?: string;
}

export interface NewRevocations {
  claim: string;
  values: string[] | null;
  expires?: string;
  expires_in?: number;
}

export interface Revocation {
  claim: string;
  value: string;
  revoked: string;
  expires: string;
  confirmed: number;
}

export interface Revocations {
  items: Revocation[] | null;
  total: number;
  limit: number;
  coverage: Coverage;
}

export interface APIKey {
  name: string;
  roles: string[] | null;
  issued: boolean;
  revoked: boolean;
  changed?: string;
  expires?: string;
}

export interface APIKeys {
  items: APIKey[] | null;
  coverage: Coverage;
}

export interface NewAPIKey {
  name: string;
  roles?: string[];
  expires_in?: number;
}

export interface CreatedAPIKey extends APIKey {
  secret: string;
  coverage: Coverage;
}

/** The true number is between count and count + error. */
export interface ClientCount {
  address: string;
  count: number;
  error?: number;
  /** The name of the API key that identifies the client. */
  key?: string;
}

export interface ClientRanking {
  total: number;
  items: ClientCount[] | null;
  max_unlisted: number;
}

export interface Clients {
  since: string;
  busiest: ClientRanking;
  rejected: ClientRanking;
  unreachable?: string[];
}

export interface NodeShare {
  method: string;
  path: string;
  /** Counts from 1; absent for the endpoint's own limit. */
  backend?: number;
  /** The limit for the whole group, per second. */
  rate: number;
  node: string;
  name: string;
  fraction: number;
  demand: number | null;
  time: string;
}

export interface GroupShares {
  items: NodeShare[] | null;
  unreachable?: string[];
}

/** Answers of Jaeger's query API. Times and durations are microseconds. */
export interface JaegerList<T> {
  data: T[] | null;
  errors?: { code: number; msg: string }[] | null;
}

export interface JaegerTrace {
  traceID: string;
  spans: JaegerSpan[];
  processes: Record<string, { serviceName: string; tags: JaegerTag[] | null }>;
  warnings?: string[] | null;
}

export interface JaegerSpan {
  spanID: string;
  operationName: string;
  references: { refType: string; traceID: string; spanID: string }[] | null;
  startTime: number;
  duration: number;
  tags: JaegerTag[] | null;
  logs?: { timestamp: number; fields: JaegerTag[] | null }[] | null;
  processID: string;
  warnings?: string[] | null;
}

export interface JaegerTag {
  key: string;
  type: string;
  value: string | number | boolean;
}

export interface Manager {
  name: string;
  /** host:port of the page and the operator API. */
  address: string;
  /** host:port of the node API: what a node's own file names. */
  node_address?: string;
  leader: boolean;
  role?: "leader" | "follower" | "copy";
  /** It gave this answer. */
  self?: boolean;
  silent_since?: string;
  version?: string;
  commit?: string;
  nodes?: number;
  /** By how many seconds its clock is ahead of the group's. */
  clock?: number;
  history?: ManagerHistory;
}

export interface ManagerHistory {
  /** In seconds. */
  lag: number;
  catching_up?: boolean;
  holes?: TimeRange[];
}

export interface TimeRange {
  from: string;
  to: string;
}

export interface ManagerGroup {
  managers: Manager[];
  writable: boolean;
  summary: string;
  attention: Trouble[];
}

export interface Cluster {
  id: string;
  version: string;
  commit?: string;
  started: string;
  managers: Manager[] | null;
  nodes: Partial<Record<NodeState, number>> | null;
  unmanaged: number;
  activity: Activity | null;
  license: LicenseSummary;
  rollouts: Rollout[] | null;
  health: Health | null;
  remotes?: Remote[];
}

export interface Remote {
  signal: string;
  write?: RemoteWrite;
  read?: RemoteRead;
}

export interface RemoteWrite {
  items: number;
  bytes: number;
  max_bytes: number;
  behind_since?: string;
  problem?: string;
  refusing?: boolean;
  lost_at?: string;
  lost_because?: string;
}

export interface RemoteRead {
  window: number;
  away_since?: string;
  problem?: string;
}

export type Severity = "critical" | "warning" | "info";

/** A piece of a text: words, or a moment that the reader writes in local time. */
export interface Phrase {
  text?: string;
  time?: string;
  severity?: Severity;
  /** The path of its view. */
  link?: string;
}

/** One thing that needs attention. */
export interface Trouble {
  /** The same for as long as it lasts. */
  key: string;
  severity: Severity;
  /** Subject and text read as one sentence. */
  subject: string;
  text: string;
  link: string;
  since?: string;
  /** It may have begun before since. */
  longer?: boolean;
  /** Set if it was found in the traffic. */
  incident?: Incident;
}

/** One problem with one cause, now or in the past. */
export interface Incident {
  key: string;
  kind: string;
  severity: Severity;
  summary: Phrase[] | null;
  /** The change just before it. */
  change?: Phrase[];
  since: string;
  /** Absent while it lasts. */
  until?: string;
  cause?: string;
  reason?: string;
  requests?: number;
  groups?: string[];
  backends?: string[];
  /** Set if only some nodes of the group are affected. */
  nodes?: string[];
  endpoints?: IncidentEndpoint[];
  endpoint_count?: number;
  rollout?: string;
  alert?: string;
  link?: string;
  /** The path of the search for affected requests. */
  examples?: string;
}

export interface IncidentEndpoint {
  group: string;
  method: string;
  route: string;
}

/** How the cluster is, in the manager's words. */
export interface Health {
  summary: Phrase[];
  /** The worst first. */
  attention: Trouble[];
}

/** One event of GET /v1/activity/stream. */
export interface Overview {
  /** The end of the step that recent covers: some seconds back. It is not the manager's clock. */
  time: string;
  cluster: Cluster;
  nodes: Node[] | null;
  backends: Backend[] | null;
  /** The newest step of the charts. */
  recent: Activity | null;
}

export interface Event {
  id: number;
  time: string;
  kind: string;
  group?: string;
  node?: string;
  actor: string;
  message: string;
  data?: unknown;
  node_name?: string;
}

export interface List<T> {
  items: T[] | null;
}

/** Answer of GET /v1/me. */
export interface Me {
  name: string;
  role: "nobody" | "viewer" | "operator" | "admin";
  rights: string[] | null;
  expires?: string;
}

/** RFC 9457 problem document. */
export interface Problem {
  title: string;
  status: number;
  detail?: string;
  /** Every reason why a configuration was refused. */
  faults?: Fault[];
  warnings?: Fault[];
  type?: string;
}
