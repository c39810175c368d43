// What the overview says about the services as a whole. The manager judges each of them. Pure functions.

import type { ServiceHeadline, ServiceState, TrafficList } from "./api";
import { and, exact, plural } from "./format";
import { type Tone, TONES } from "./health";
import type { Need } from "./need";
import { trafficPath } from "./question";
import { lengthOf, type Window } from "./routes";
import { stepFor } from "./traffic";
import { TREND_STEPS } from "./trends";

const STATE_WORDS: Record<ServiceState, string> = {
  incident: "incident",
  troubled: "needs attention",
  bad_deploy: "bad deploy",
  silent: "not reporting",
  unknown: "counts are late",
  failures: "has failures",
  recovering: "recovering",
  refusals: "many 4xx",
  healthy: "healthy",
  idle: "no requests",
  waiting: "waiting for counts",
};

export function stateWords({ state, severity }: ServiceHeadline): string {
  return state === "incident" && severity === "critical" ? "critical incident" : STATE_WORDS[state];
}

/** A service has a color if somebody must act, which includes that its failures would not be seen. */
export function toneOfService({ state, severity }: ServiceHeadline): Tone | undefined {
  if (severity) return TONES[severity];
  return state === "silent" || state === "unknown" ? "warn" : undefined;
}

/** A sentence names up to so many services, and counts more. */
const MOST_NAMED = 3;

function subjectOf(some: readonly ServiceHeadline[], all: readonly ServiceHeadline[]): string {
  if (some.length <= MOST_NAMED) return and(some.map((s) => s.name));
  return `${exact(some.length)} of ${plural(all.length, "service")}`;
}

const agree = (some: readonly unknown[], one: string, many: string): string => (some.length === 1 ? one : many);

/** What is said of services of which none needs attention. It is empty if there are none. */
function healthOf(services: readonly ServiceHeadline[]): string {
  const failing = services.filter((s) => s.state === "failures");
  if (failing.length > 0) return `${subjectOf(failing, services)} ${agree(failing, "has", "have")} failures`;
  const recovering = services.filter((s) => s.state === "recovering");
  if (recovering.length > 0) return `${subjectOf(recovering, services)} ${agree(recovering, "is", "are")} recovering`;
  const [first] = services;
  if (!first) return "";
  const waiting = services.filter((s) => s.state === "waiting");
  if (waiting.length > 0) return `Waiting for the first counts of ${subjectOf(waiting, services)}`;
  if (services.every((s) => s.state === "idle")) return "No requests arrive";
  const state = services.every((s) => s.state === "healthy") ? "healthy" : "up";
  if (services.length === 1) return `${first.name} is ${state}`;
  return services.length === 2 ? `Both services are ${state}` : `All ${exact(services.length)} services are ${state}`;
}

/**
 * The first sentence of the overview. others counts what needs attention apart from the services that do.
 * isSure says that nothing is left that could contradict a claim of calm.
 */
export function verdictOf(services: readonly ServiceHeadline[], others: number, isSure: boolean): string {
  const troubled = services.filter(toneOfService);
  if (troubled.length > 0) {
    const subject = subjectOf(troubled, services);
    if (others > 0) return `${subject}, and ${plural(others, "other thing")}, need attention.`;
    return `${subject} ${agree(troubled, "needs", "need")} attention.`;
  }
  const health = healthOf(services);
  if (others > 0) {
    const things = `${plural(others, "thing needs", "things need")} attention.`;
    // Failures without an incident can be a single request, so they follow what needs attention.
    if (services.some((s) => s.state === "failures")) return `${things} ${health}.`;
    return health ? `${health}. ${things}` : things;
  }
  if (!health) return "";
  if (services.some((s) => s.state === "failures")) return `${health}, but no incident is open.`;
  const isCalm = isSure && !services.some((s) => s.state === "recovering" || s.state === "waiting");
  return isCalm ? `${health}. Nothing needs attention.` : `${health}.`;
}

/** Where alerts go. The receivers that hear of all services stand once. */
export function receiversOf(services: readonly ServiceHeadline[]): string[] {
  const all = [...new Set(services.flatMap((s) => s.receivers ?? []))];
  const heardBy = (name: string) => services.filter((s) => s.receivers?.includes(name));
  const common = all.filter((name) => heardBy(name).length === services.length);
  const sentences = common.length > 0 ? [`Alerts go to ${and(common)}.`] : [];
  for (const name of all.filter((n) => !common.includes(n))) {
    sentences.push(`Alerts of ${subjectOf(heardBy(name), services)} ${common.length > 0 ? "also " : ""}go to ${name}.`);
  }
  const silenced = services.filter((s) => s.silenced_until);
  if (silenced.length > 0) sentences.push(`Alerts of ${subjectOf(silenced, services)} are silenced.`);
  const unheard = services.filter((s) => !s.receivers?.length);
  if (unheard.length === services.length) return ["Alerts reach nobody."];
  if (unheard.length > 0) sentences.push(`Alerts of ${subjectOf(unheard, services)} reach nobody.`);
  return sentences;
}

/** The shortest time between two readings of the small charts, in seconds. */
const LEAST_PAUSE = 10;
/** They are read so often in each of their steps, because the newest one is still filling. */
const READINGS_PER_STEP = 3;

/** The small charts of all services. */
export function serviceTrendsNeed(w: Window): Need<TrafficList> {
  const step = stepFor(lengthOf(w), TREND_STEPS);
  const every = 1000 * Math.max(LEAST_PAUSE, step / READINGS_PER_STEP);
  return { path: trafficPath(w, { by: "group", step: `${step}s` }), every, costly: true };
}
