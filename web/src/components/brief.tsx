// The brief of an incident, which its messages have too.

import type { BriefLabel, Incident, Phrase } from "../api";
import { parseTime, when } from "../format";
import { TONES } from "../health";

interface PhrasesProps {
  phrases: readonly Phrase[];
  now: number;
  link?: (href: string) => string;
}

export function Phrases({ phrases, now, link = (href) => href }: PhrasesProps) {
  return (
    <>
      {phrases.map((p, i) => {
        const at = parseTime(p.time);
        const text = at === undefined ? p.text?.replaceAll(" %", "\u00a0%") : when(at, now);
        const tone = p.severity && `tone-${TONES[p.severity]}`;
        return p.link ? (
          <a key={i} href={link(p.link)} class={tone}>
            {text}
          </a>
        ) : (
          <span key={i} class={tone}>
            {text}
          </span>
        );
      })}
    </>
  );
}

/** The service, and what is broken. */
export function headlineOf({ brief, title = "" }: Incident): string {
  if (!brief) return title;
  const { service, headline } = brief;
  return service ? `${service}: ${headline}` : headline.charAt(0).toUpperCase() + headline.slice(1);
}

/** The start that people are shown. */
export const startOf = (i: Incident): number | undefined => parseTime(i.card?.start ?? i.since);

/** The text of one line, without links. */
export const plainLine = (i: Incident, label: BriefLabel): Phrase[] =>
  (i.brief?.lines?.find((l) => l.label === label)?.text ?? []).map(({ link: _link, ...p }) => p);

interface LinesProps extends Omit<PhrasesProps, "phrases"> {
  incident: Incident;
}

/** The labelled lines, apart from the times, which each view has beside them. They have links only with link. */
export function BriefLines({ incident, now, link }: LinesProps) {
  const lines = (incident.brief?.lines ?? []).filter((l) => l.label !== "Since" && l.label !== "Time");
  if (lines.length === 0) return null;
  return (
    <dl class="brief">
      {lines.map(({ label, text }) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd data-testid={label.toLowerCase()}>
            <Phrases phrases={link ? (text ?? []) : plainLine(incident, label)} now={now} {...(link && { link })} />
          </dd>
        </div>
      ))}
    </dl>
  );
}
