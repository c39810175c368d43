// The list of what needs attention.

import type { Alert, Trouble } from "../api";
import { exact, hoverTime, parseTime, plural, when } from "../format";
import { isHeld, severityOf, TONES } from "../health";
import { alertsPath } from "../resources";
import { managerNow, type Store, useData, useStore } from "../store";
import { Shape, toneWord } from "./marks";

export const isCritical = (t: Trouble): boolean => t.severity === "critical";

export function attentionWords(troubles: readonly Trouble[]): string {
  const count = troubles.filter((t) => t.severity !== "info").length;
  return count === 0 ? "" : `${plural(count, "thing needs", "things need")} attention`;
}

/**
 * What needs attention, and the alerts that are held after their incidents. The manager's list leaves out
 * alerts that an incident stands for, but they can fire without it, as between two outages.
 */
export function useTroubles(store: Store): { troubles: readonly Trouble[]; held: readonly Alert[] } {
  const { attention: known = [], incidents } = useStore(store, (s) => s.overview?.cluster.health) ?? {};
  const firing = useData(store, alertsPath).body?.firing ?? [];
  if (known.some(isCritical)) return { troubles: known, held: [] };
  const critical = firing.filter((a) => severityOf(a) === "critical" && !a.silenced_by && !a.redundant);
  const held = critical.filter((a) => isHeld(a, incidents));
  const open = critical.filter((a) => !held.includes(a));
  return { troubles: [...open.map(troubleOf), ...known], held };
}

const troubleOf = ({ labels, annotations, since }: Alert): Trouble => ({
  key: JSON.stringify(labels),
  severity: "critical",
  subject: "Alert:",
  text: annotations.summary || (labels.alertname ?? ""),
  link: "/incidents",
  since,
});

/** More lines than this are folded. */
const MOST_LINES = 12;

export function Attention({ store, lines }: { store: Store; lines: readonly Trouble[] }) {
  const now = managerNow(store.state, Date.now());
  const troubles = lines.filter((t) => t.severity !== "info");
  const notices = lines.filter((t) => t.severity === "info");
  const list = (some: readonly Trouble[]) => (
    <ul>
      {some.map((t) => (
        <Line key={t.key} trouble={t} now={now} />
      ))}
    </ul>
  );
  return (
    <section class="attention" aria-labelledby="attention-title" data-testid="attention">
      <header class="bar">
        <h2 id="attention-title">{troubles.length > 0 ? "Needs attention" : "In progress"}</h2>
      </header>
      {troubles.length > 0 && list(troubles.slice(0, MOST_LINES))}
      {troubles.length > MOST_LINES && (
        <details>
          <summary>{exact(troubles.length - MOST_LINES)} more</summary>
          {list(troubles.slice(MOST_LINES))}
        </details>
      )}
      {notices.length > 0 && (
        <>
          {troubles.length > 0 && <h3>In progress</h3>}
          {list(notices.slice(0, MOST_LINES))}
          {notices.length > MOST_LINES && <p class="aside">and {exact(notices.length - MOST_LINES)} more</p>}
        </>
      )}
    </section>
  );
}

function Line({ trouble: t, now }: { trouble: Trouble; now: number }) {
  const tone = TONES[t.severity];
  const since = parseTime(t.since);
  return (
    <li class={`item item-${tone}`}>
      <a href={t.link}>
        <Shape tone={tone} />
        <span>
          <span class="sr">{toneWord(tone)}: </span>
          <strong>{t.subject}</strong> {t.text}
        </span>
        {since !== undefined && (
          <span class="since">
            <time dateTime={t.since} title={hoverTime(since, now)}>
              since {when(since, now)}
            </time>
          </span>
        )}
      </a>
    </li>
  );
}
