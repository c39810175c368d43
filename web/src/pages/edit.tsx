// The frame of the editor, for a whole configuration or for one endpoint. The
// editor itself is larger than the rest of the page, and is loaded here.

import { useEffect, useState } from "preact/hooks";
import { Pending } from "../components/act";
import { Gone } from "../components/facts";
import { GitNote } from "../components/revision";
import { groupsPath } from "../resources";
import { editHref, endpointsHref, groupHref } from "../routes";
import { type Store, useData, useStore } from "../store";

export function EditPage({ store, id }: { store: Store; id: string }) {
  const { page, query } = useStore(store, (s) => s.route);
  const groups = useData(store, groupsPath);
  const [code, setCode] = useState<typeof import("../editor/editor") | "failed">();
  useEffect(() => void import("../editor/editor").then(setCode, () => setCode("failed")), []);
  const group = groups.body?.items?.find((g) => g.name === id);
  if (!group) return <Pending what="The groups" state={groups.state} problem={groups.problem} has={groups.body !== undefined}><Gone what="group" id={id} loading={false} href="/config" all="All groups" /></Pending>;
  const endpoint = page === "editEndpoint" ? { method: query.get("method") ?? "GET", path: query.get("path") ?? "" } : undefined;
  const pinned = Number(query.get("revision")) || undefined;
  const readOnly = Boolean(group.git) || pinned !== undefined;
  const title = endpoint ? (endpoint.path ? `${endpoint.method} ${endpoint.path}` : "New endpoint") : pinned ? `Revision ${pinned}` : readOnly ? "Text" : "Edit";
  return (
    <>
      <section aria-labelledby="title">
        <header class="bar">
          <h1 id="title"><span class="crumb"><a href="/config">Configuration</a> / <a href={groupHref(id)}>{id}</a> / {endpoint && <><a href={endpointsHref(id)}>Endpoints</a> / </>}</span>{title}</h1>
          {pinned && !group.git && <a href={editHref(id)}>Edit the current revision</a>}
        </header>
        <GitNote group={group} />
      </section>
      {code === undefined && <p class="waiting">Loading the editor…</p>}
      {code === "failed" && <p class="problem" role="alert">The editor cannot be loaded. The manager may be unreachable or may have been upgraded. Reload the page.</p>}
      {typeof code === "object" && <code.Editor key={`${title} ${readOnly}`} store={store} group={group} revision={pinned ?? group.current ?? 0} endpoint={endpoint} readOnly={readOnly} />}
    </>
  );
}
