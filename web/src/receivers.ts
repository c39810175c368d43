// What the form of a receiver holds, and the settings that follow from it. Pure functions.

import type { ReceiverSettings, Severity } from "./api";

interface Kind {
  label: string;
  /** Where to get its URL or its key. */
  help: string;
  example?: string;
}

/** The formats of the manager, in the order of the form. */
export const KINDS = {
  slack: {
    label: "Slack",
    help: "At api.slack.com/apps, create an app, turn on Incoming Webhooks, and add one for your channel. Mattermost and Rocket.Chat take this format too.",
    example: "https://hooks.slack.com/services/…",
  },
  teams: {
    label: "Teams",
    help: "In the channel's menu, open Workflows, choose “Send webhook alerts to a channel”, and copy the link.",
    example: "https://….api.powerplatform.com/…",
  },
  discord: {
    label: "Discord",
    help: "In the channel's settings, open Integrations and Webhooks, create one, and copy its URL.",
    example: "https://discord.com/api/webhooks/…",
  },
  telegram: {
    label: "Telegram",
    help: "Ask @BotFather for a bot, add it to your group, and write to it there. api.telegram.org/botTOKEN/getUpdates then shows the id of the chat.",
    example: "https://api.telegram.org/botTOKEN/sendMessage?chat_id=CHAT",
  },
  googlechat: {
    label: "Google Chat",
    help: "In the space's menu, open Apps & integrations, add a webhook, and copy its link.",
    example: "https://chat.googleapis.com/v1/spaces/…",
  },
  ntfy: {
    label: "ntfy",
    help: "Subscribe to a topic in ntfy's app. Choose a long name, because it is the only secret.",
    example: "https://ntfy.sh/TOPIC",
  },
  pagerduty: {
    label: "PagerDuty",
    help: "In your service, open Integrations, add “Events API v2”, and copy its integration key.",
  },
  email: {
    label: "E-mail",
    help: "Your mail provider lists its server for sending, under SMTP. Most need an app password.",
  },
  json: {
    label: "Webhook",
    help: "Your program or pager gets the JSON of Alertmanager's webhooks. In GoAlert or Grafana OnCall, add an integration for Alertmanager.",
    example: "https://example.com/alerts",
  },
} satisfies Record<string, Kind>;

export type Format = keyof typeof KINDS;

export const kindOf = (format = ""): Kind =>
  (KINDS as Partial<Record<string, Kind>>)[format] ?? { label: format, help: "" };

/** The first that matches a URL names its format. The manager knows the same ones, and hints at a mismatch. */
const KNOWN_URLS: readonly [RegExp, Format][] = [
  [/\/api(\/v\d+)?\/webhooks\/\d+\/[^?]+\/slack(\?|$)|^https?:\/\/hooks\.slack\.com\//i, "slack"],
  [/\/api(\/v\d+)?\/webhooks\/\d+\/./, "discord"],
  [/\/bot[^/]*\/sendMessage(\?|$)/, "telegram"],
  [/^https?:\/\/[^/]*\b(webhook\.office|api\.powerplatform)\.com[:/]/i, "teams"],
  [/^https?:\/\/chat\.googleapis\.com[:/]/i, "googlechat"],
  [/^https?:\/\/ntfy\./i, "ntfy"],
];

export const formatOfURL = (url: string): Format | undefined =>
  KNOWN_URLS.find(([pattern]) => pattern.test(url.trim()))?.[1];

export const ENCRYPTIONS = { smtp: "STARTTLS (port 587)", smtps: "TLS (port 465)", "smtp+insecure": "None (port 25)" };

/** Which services or environments a receiver gets. Only the list of the chosen mode counts. */
export interface Names {
  mode: "all" | "only" | "except";
  only: string[];
  except: string[];
  /** A name that is typed but not yet added. It counts too. */
  other: string;
}

export interface Draft {
  name: string;
  format: Format;
  url: string;
  key: string;
  /** The URL of PagerDuty's Events API. */
  events: string;
  to: string;
  from: string;
  encryption: string;
  /** The mail server's host, with its port if that is not the usual one. */
  host: string;
  user: string;
  password: string;
  severity: string;
  services: Names;
  environments: Names;
  weekly: boolean;
  weekday: string;
  time: string;
  zone: string;
}

/** In settings, an exclamation mark stands before the names that a receiver is spared. */
function namesOf(entries: string[] = []): Names {
  const all: Names = { mode: "all", only: [], except: [], other: "" };
  if (entries.length === 0) return all;
  if (entries.some((entry) => !entry.startsWith("!"))) return { ...all, mode: "only", only: entries };
  return { ...all, mode: "except", except: entries.map((entry) => entry.slice(1)) };
}

/** The names of the chosen mode, with the one that is being typed. */
export function chosenNames(names: Names): string[] {
  return names.mode === "all" ? [] : [...new Set([...names[names.mode], names.other.trim()])].filter(Boolean);
}

const entriesOf = (names: Names): string[] => chosenNames(names).map((n) => (names.mode === "except" ? `!${n}` : n));

/** The draft of a stored receiver, which has no secret, or of a new one. */
export function draftOf(s: ReceiverSettings, ownZone: string): Draft {
  const isMail = s.format === "email";
  const [encryption = "smtp", host = ""] = isMail ? (s.server?.split("://") ?? []) : [];
  const [weekday = "mon", time = "09:00", zone = ownZone] = s.weekly?.split(/\s+/) ?? [];
  return {
    name: s.name ?? "",
    format: (s.format ?? "slack") as Format,
    url: "",
    key: "",
    events: isMail ? "" : (s.server ?? ""),
    to: s.to ?? "",
    from: s.from ?? "",
    encryption,
    host,
    user: s.user ?? "",
    password: "",
    severity: s.severity ?? "",
    services: namesOf(s.services),
    environments: namesOf(s.environments),
    weekly: Boolean(s.weekly),
    weekday: weekday.slice(0, 3).toLowerCase(),
    time: time.padStart(5, "0"),
    zone,
  };
}

export const takesWeekly = (format: Format): boolean => format !== "pagerduty" && format !== "json";

function destinationOf(d: Draft): ReceiverSettings {
  if (d.format === "pagerduty") return { key: d.key, server: d.events };
  if (d.format !== "email") return { url: d.url };
  const host = d.host.trim();
  const server = host.includes("://") ? host : `${d.encryption}://${host}`;
  return { to: d.to, from: d.from, server, user: d.user, password: d.password };
}

/** The settings have only the fields of the chosen format. */
export function settingsOf(d: Draft): ReceiverSettings {
  return {
    name: d.name,
    format: d.format,
    ...destinationOf(d),
    ...(d.severity ? { severity: d.severity as Severity } : {}),
    services: entriesOf(d.services),
    environments: entriesOf(d.environments),
    weekly: d.weekly && takesWeekly(d.format) ? `${d.weekday} ${d.time} ${d.zone}` : "",
  };
}

/** Reports whether stored settings are those of a draft, apart from the name and the secrets. */
export function isStoredAs(draft: Draft, stored: ReceiverSettings): boolean {
  const visible = (d: Draft): string =>
    JSON.stringify(settingsOf({ ...d, name: "", url: "", key: "", password: "" })).replaceAll(" ", "");
  return visible(draft) === visible(draftOf(stored, draft.zone));
}
