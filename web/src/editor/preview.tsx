// The result of a preview: what the draft would change for live requests.

import type { Preview, PreviewEndpoint, PreviewNode, PreviewVerdict } from "../api";
import { Sentence } from "../components/impacts";
import { Shape } from "../components/marks";
import { plural } from "../format";
import type { Tone } from "../health";

const VERDICTS: Record<PreviewVerdict, [Tone | "good", string]> = {
  identical: ["good", "No difference"],
  compatible: ["info", "No breaking differences"],
  partial: ["warn", "Partly tested"],
  inconclusive: ["warn", "Inconclusive"],
  breaking: ["bad", "Breaking differences"],
};

function EndpointResult({ e }: { e: PreviewEndpoint }) {
  return (
    <li data-testid={`preview-${e.endpoint}`}>
      <strong>{e.endpoint}</strong>
      <ul>
        {e.differences?.map((d, i) => <li key={i}><Shape tone={d.breaking ? "bad" : "info"} /> {d.breaking && "Breaking: "}<Sentence text={d.text ?? d.kind} /></li>)}
        {e.notes?.map((note) => <li key={note}><Shape tone="gone" /> {note}</li>)}
      </ul>
    </li>
  );
}

function nodeSentence(n: PreviewNode): string {
  if (n.state === "failed") return `Gateway ${n.name}: ${n.detail}`;
  return `Gateway ${n.name} ${n.state === "unable" ? "cannot preview" : "ended early"}: ${n.detail}`;
}

export function PreviewResult({ preview: p }: { preview: Preview }) {
  const endpoints = p.endpoints ?? [];
  const compared = plural(endpoints.reduce((sum, e) => sum + e.compared, 0), "request");
  const [tone, verdict] = VERDICTS[p.verdict] ?? ["warn", p.verdict];
  return (
    <div class="preview" data-testid="preview-result">
      <p role="status">
        {p.ended
          ? <><Shape tone={tone} /> <strong>{verdict}</strong> after {compared}. {p.summary}</>
          : <>Compared {compared} so far{p.waiting && `; waiting for ${p.waiting}`}.</>}
      </p>
      <ul>
        {endpoints.filter((e) => e.differences?.length || e.notes?.length).map((e) => <EndpointResult key={e.endpoint} e={e} />)}
        {p.nodes?.filter((n) => n.detail).map((n) => <li key={n.id}><Shape tone={n.state === "failed" ? "bad" : "gone"} /> {nodeSentence(n)}</li>)}
      </ul>
    </div>
  );
}
