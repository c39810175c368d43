// One request as an item of a list with times.

import type { KeptRequest } from "../api";
import { NONE, parseTime, seconds } from "../format";
import { type LinkTime, traceHref } from "../links";
import { Time } from "./marks";

/** A request whose trace has expired has no link. */
export function ExampleRequest({ r, time, now }: { r: KeptRequest; time: LinkTime; now: number }) {
  const name = `${r.method} ${r.path}`;
  return (
    <li>
      <Time at={parseTime(r.time)} now={now} exact />
      <span>
        {r.trace_id ? (
          <a href={traceHref(r, time)} data-testid="example">
            {name}
          </a>
        ) : (
          name
        )}{" "}
        got {r.status || NONE} after {seconds(r.duration)}
        {r.consumer && (
          <>
            {" "}
            for <bdi>{r.consumer}</bdi>
          </>
        )}{" "}
        <code class="errortext">{r.error ?? r.reason_text}</code>
      </span>
    </li>
  );
}
