// Requests or traces as points: when they began, how long they took, and what became of them.

import { extent, logTicks, needsLog } from "../axis";
import { seconds, when } from "../format";
import { nameOfResult } from "../traffic";

/** Times are Unix milliseconds, and durations seconds. */
export function Scatter({ points }: { points: readonly { name: string; href: string; time: number; duration: number; kind: string }[] }) {
  if (points.length < 2) return null;
  const starts = points.map((p) => p.time);
  const [from, to] = [Math.min(...starts), Math.max(...starts)];
  const e = extent([points.map((p) => p.duration)]) ?? { min: 0.001, max: 1 };
  const log = needsLog(e);
  const [low, high] = log ? [e.min / 1.3, e.max * 1.3] : [0, e.max * 1.1];
  const x = (t: number): number => (to > from ? (100 * (t - from)) / (to - from) : 50);
  const y = (s: number): number => 100 * (1 - (log ? Math.log(Math.max(s, low) / low) / Math.log(high / low) : s / high));
  const ticks = log ? logTicks(low, high, 4) : [0, high / 2, high * 0.95];
  return (
    <figure class="scatter panel" aria-label="Durations by start time" data-testid="scatter">
      <div class="field">
        {ticks.map((t) => <span key={t} class="tickline" style={{ top: `${y(t)}%` }} aria-hidden="true"><span>{seconds(t)}</span></span>)}
        {points.map((p) => (
          <a key={p.href} class={`point swatch-${p.kind}`} href={p.href} tabIndex={-1} style={{ left: `${x(p.time)}%`, top: `${y(p.duration)}%` }} title={`${p.name}, ${seconds(p.duration)}, ${nameOfResult(p.kind)}`} />
        ))}
      </div>
      <figcaption><span>{when(from, Date.now(), true)}</span><span>{when(to, Date.now(), true)}</span></figcaption>
    </figure>
  );
}
