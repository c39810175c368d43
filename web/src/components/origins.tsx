// The paths from the gateway to where the traces of an incident lead.

import { Fragment } from "preact";
import type { IncidentOrigin } from "../api";
import { seconds } from "../format";
import { traceHref } from "../routes";

export function Origins({ origins }: { origins: readonly IncidentOrigin[] }) {
  const title = origins.every((o) => o.doubt) ? "Where the traces end" : "Origin";
  return (
    <section aria-label={title}>
      <header class="bar"><h2>{title}</h2></header>
      <ol class="panel part">{origins.map((o) => <Origin key={`${o.service} ${o.call} ${o.doubt}`} o={o} />)}</ol>
    </section>
  );
}

function Origin({ o }: { o: IncidentOrigin }) {
  const hops = ["gateway", ...(o.path ?? [])];
  const only = [o.only?.version && `version ${o.only.version}`, o.only?.instance && `instance ${o.only.instance}`].filter(Boolean).join(", ");
  const end = o.doubt ? "hop hop-doubt" : "hop hop-origin";
  return (
    <li class="origin" data-testid="origin">
      <div class="hops">
        {hops.map((name, i) => (
          <Fragment key={hops.slice(0, i + 1).join()}>
            {i > 0 && <span class="aside" role="img" aria-label="calls">→</span>}
            <bdi class={i === hops.length - 1 ? end : "hop"}>{name}{name === o.only?.service && ` (${only})`}</bdi>
          </Fragment>
        ))}
        <span>{o.delay ? `${seconds(o.delay)} more than usual` : o.error}</span>
        <span class="aside">{o.traces} of {o.examined} traces</span>
        {o.trace_id && <a href={traceHref(o.trace_id)}>Open a trace</a>}
      </div>
      {o.error_text && <code class="errortext">{o.error_text}</code>}
      {o.advice && <p class="aside">{o.advice}</p>}
    </li>
  );
}
