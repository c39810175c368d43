// The list of what needs attention, and that of what needs nobody.

import type { Alert, AlertReceiver, Trouble } from "../api";
import { exact, hoverTime, parseTime, plural, when } from "../format";
import { hidesFailures } from "../gaps";
import { isHeld, severityOf, TONES } from "../health";
import { alertsPath } from "../resources";
import { type Store, useData, useStore } from "../store";
import { Shape, toneWord } from "./marks";

/** Whether somebody must act. Only then does a trouble have a color. */
export const needsAction = (t: Trouble): boolean => t.severity !== "info" && !t.averted;

export const isCritical = (t: Trouble): boolean => t.severity === "critical" && needsAction(t);

export function attentionWords(troubles: readonly Trouble[]): string {
  const count = troubles.filter(needsAction).length;
  return count === 0 ? "" : `${plural(count, "thing needs", "things need")} attention`;
}

/**
 * What needs attention, and the alerts that are held after their incidents. The manager's list leaves out
 * alerts that an incident stands for, but they can fire without it, as between two outages.
 */
export function useTroubles(store: Store): { troubles: readonly Trouble[]; held: readonly Alert[] } {
  const { attention = [], incidents } = useStore(store, (s) => s.overview?.cluster.health) ?? {};
  const { firing, receivers } = useData(store, alertsPath).body ?? {};
  const failing = (receivers ?? []).filter((r) => r.error).map(troubleOfReceiver);
  const unlisted = failing.filter((f) => !attention.some((t) => t.key === f.key));
  const known = [...attention.map(asShown), ...unlisted];
  if (known.some((t) => t.severity === "critical")) return { troubles: known, held: [] };
  const critical = (firing ?? []).filter((a) => severityOf(a) === "critical" && !a.silenced_by && !a.redundant);
  const held = critical.filter((a) => isHeld(a, incidents));
  const open = critical.filter((a) => !held.includes(a));
  return { troubles: [...open.map(troubleOf), ...known], held };
}

/** Missing counts alert nobody at first. They are amber at once, because the page would look calm without them. */
const asShown = (t: Trouble): Trouble =>
  t.severity === "info" && hidesFailures(t) ? { ...t, severity: "warning" } : t;

/** The manager lists a receiver only while messages wait for it. The next one would fail too. */
const troubleOfReceiver = ({ name, error }: AlertReceiver): Trouble => ({
  key: `receiver/${name}`,
  severity: "warning",
  subject: `Receiver ${name}`,
  text: `did not accept its last message: ${error}`,
  link: "/incidents",
});

const troubleOf = ({ labels, annotations, since }: Alert): Trouble => ({
  key: JSON.stringify(labels),
  severity: "critical",
  subject: "Alert:",
  text: annotations.summary || (labels.alertname ?? ""),
  link: "/incidents",
  since,
});

/** More lines than this are folded, so that the services stay in view. */
const MOST_LINES = 5;

interface ListProps {
  lines: readonly Trouble[];
  now: number;
}

/** What somebody must act on. */
export function Attention({ lines, now }: ListProps) {
  if (lines.length === 0) return null;
  return (
    <section class="attention" aria-label="Needs attention" data-testid="attention">
      <Lines lines={lines} now={now} />
    </section>
  );
}

/** What is in progress, or has been dealt with. */
export function Notes({ lines, now }: ListProps) {
  if (lines.length === 0) return null;
  return (
    <section class="attention" aria-label="Needs no action" data-testid="notes">
      <Lines lines={lines} now={now} />
    </section>
  );
}

function Lines({ lines, now }: ListProps) {
  const list = (some: readonly Trouble[]) => (
    <ul>
      {some.map((t) => (
        <Line key={t.key} trouble={t} now={now} />
      ))}
    </ul>
  );
  return (
    <>
      {list(lines.slice(0, MOST_LINES))}
      {lines.length > MOST_LINES && (
        <details>
          <summary>{exact(lines.length - MOST_LINES)} more</summary>
          {list(lines.slice(MOST_LINES))}
        </details>
      )}
    </>
  );
}

function Line({ trouble: t, now }: { trouble: Trouble; now: number }) {
  const tone = t.averted ? "info" : TONES[t.severity];
  const since = parseTime(t.since);
  return (
    <li class={`item item-${tone}`}>
      <a href={t.link}>
        <Shape tone={t.averted ? "good" : tone} />
        <span>
          <span class="sr">{toneWord(tone)}: </span>
          <strong>{t.averted ? "A harmful change was caught." : t.subject}</strong> {t.averted && t.subject} {t.text}
        </span>
        {since !== undefined && (
          <span class="since">
            <time dateTime={t.since} title={hoverTime(since, now)}>
              {t.averted ? "at" : "since"} {when(since, now)}
            </time>
          </span>
        )}
      </a>
    </li>
  );
}
