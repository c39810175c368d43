// What the manager says about the filters of a view: how it has read one, or that it does not know one.

import type { QueryNotice } from "../api";
import { type Store, useNodeNames, useStore } from "../store";
import { corrected } from "../terms";
import { carried } from "../search";

export function Notices({ store, notices = [] }: { store: Store; notices: readonly QueryNotice[] | undefined }) {
  const query = useStore(store, (s) => s.route.query);
  const nodeName = useNodeNames(store);
  const href = (n: QueryNotice, to: string): string => location.pathname + corrected(query, n, to);
  return (
    <>
      {notices.map((n) => (
        <p key={n.parameter + n.text} class={n.kind === "interpreted" ? "notice aside" : "notice note row"} role="status" data-testid="notice">
          <span>{n.text}</span>
          {n.nearest && <a class="button" href={href(n, n.nearest)} data-testid="correct"><span>Use <bdi>{nodeName(n.nearest)}</bdi></span></a>}
          {["traced_only", "merged_ports"].includes(n.kind) && <a class="button" href={carried("/requests", query)} data-testid="traced">List these requests</a>}
          {n.kind !== "interpreted" && n.value !== "" && <a class="button" href={href(n, "")}>Remove it</a>}
        </p>
      ))}
    </>
  );
}
