// The paths from the gateway to where the traces of an incident lead.

import { Fragment } from "preact";
import type { IncidentOrigin } from "../api";
import { exact, plural, seconds } from "../format";
import { type LinkTime, traceHref } from "../links";

interface Shared {
  followsDeploy: boolean;
  time: LinkTime;
}

export function Origins({ origins, ...shared }: Shared & { origins: readonly IncidentOrigin[] }) {
  const title = origins.every((o) => o.doubt) ? "Where the traces end" : origins.every((o) => o.doubt || o.waits) ? "Where requests wait" : "Root cause";
  return (
    <section aria-label={title}>
      <header class="bar"><h2>{title}</h2></header>
      <ol class="panel part">{origins.map((o) => <Origin key={`${o.service} ${o.call} ${o.doubt}`} o={o} {...shared} />)}</ol>
    </section>
  );
}

/** Says who waits for a store. The store sends no spans, so nothing shows that it is at fault. */
function waiting(o: IncidentOrigin): string {
  const awaited = o.waits === "connection" ? `a connection to ${o.call}` : o.call;
  const calls = o.calls ? `, with ${plural(o.calls, "call")} instead of ${exact(o.usual_calls ?? 0)}` : "";
  const gone = o.no_longer_calls ? `, and its usual call to ${o.no_longer_calls} is gone` : "";
  return `${o.service ?? "The gateway"} waits for ${awaited}${calls}${gone}.`;
}

function doubtOf(o: IncidentOrigin, followsDeploy: boolean): string {
  if (o.doubt === "disputed") return "These traces end here, but too many others lead elsewhere.";
  return followsDeploy ? "The traces end here. Check first what the deploy has changed in this call." : "The traces end here, so the cause may lie further on.";
}

function Origin({ o, followsDeploy, time }: Shared & { o: IncidentOrigin }) {
  const hops = ["gateway", ...(o.path ?? [])];
  const only = [o.only?.version && `version ${o.only.version}`, o.only?.instance && `instance ${o.only.instance}`].filter(Boolean).join(", ");
  const end = o.doubt ? "hop hop-doubt" : o.waits ? "hop hop-awaited" : "hop hop-origin";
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
        {o.trace_id && <a href={traceHref({ trace_id: o.trace_id }, time)}>Open a trace</a>}
      </div>
      {o.waits && <p data-testid="waits">{waiting(o)}</p>}
      {o.in_transit && <p>Most of that time passes between its spans and those of its neighbors, so the network may be at fault.</p>}
      {o.doubt && <p>{doubtOf(o, followsDeploy)}</p>}
      {o.error_text && <code class="errortext">{o.error_text}</code>}
      {o.advice && <p class="aside">{o.advice}</p>}
    </li>
  );
}
