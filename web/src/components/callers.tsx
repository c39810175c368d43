// Who has made some traced requests, and how long those took.

import type { RequestSummary, TracedCaller } from "../api";
import { COUNT, figure, SHARE } from "../figure";
import { exact, plural, seconds } from "../format";
import type { Path } from "../need";
import type { Search } from "../search";
import { type Store, useData } from "../store";
import { Pending } from "./act";
import type { Column } from "./column";
import { Table } from "./table";

interface Props {
  store: Store;
  path: Path<RequestSummary> | undefined;
  /** Returns the address of the requests of one caller. */
  hrefOf: (caller: Search) => string;
}

export function Callers({ store, path, hrefOf }: Props) {
  const got = useData(store, path);
  const s = got.body;
  return (
    <Pending what="The callers" state={got.state} problem={got.problem} has={s !== undefined}>
      {s?.warnings?.map((text) => (
        <p key={text} class="note">
          {text}
        </p>
      ))}
      {s && <p data-testid="summary">{sentenceOf(s)}</p>}
      {s && s.requests > 0 && (
        <div class="halves">
          {s.consumer_count > 0 && (
            <Ranking
              noun="consumer"
              word={s.consumers?.every((c) => c.unverified) ? "user" : "consumer"}
              mark="reported"
              busiest={s.consumers ?? []}
              count={s.consumer_count}
              requests={s.requests}
              href={(c) => hrefOf({ consumer: c.name })}
            />
          )}
          <Ranking
            noun="client"
            word="client"
            mark="connection"
            busiest={s.clients ?? []}
            count={s.client_count}
            requests={s.requests}
            href={(c) => hrefOf({ client: c.name })}
          />
        </div>
      )}
    </Pending>
  );
}

function sentenceOf({ partial, requests, latency, slowest }: RequestSummary): string {
  const basis = `This rests on ${partial ? "the newest " : ""}${plural(requests, "traced request")}.`;
  if (!latency) return basis;
  const quantiles = `p50 ${seconds(latency.p50)}, p95 ${seconds(latency.p95)}, p99 ${seconds(latency.p99)}`;
  return `${basis} They took ${quantiles}, and at most ${seconds(slowest)}.`;
}

interface RankingProps {
  noun: string;
  /** Stands for the noun in the heading. */
  word: string;
  /** Follows the names that are not verified. */
  mark: string;
  busiest: readonly TracedCaller[];
  count: number;
  requests: number;
  href: (c: TracedCaller) => string;
}

function Ranking({ noun, word, mark, busiest, count, requests, href }: RankingProps) {
  const counted = (key: "requests" | "rejected" | "failed", label: string): Column<TracedCaller> => ({
    key,
    label,
    figure: (c) => figure(COUNT, c[key]),
  });
  const name = (c: TracedCaller) => (
    <span>
      <bdi>{c.name}</bdi> {c.unverified && <span class="aside">{mark}</span>}
    </span>
  );
  const columns: Column<TracedCaller>[] = [
    { key: "name", label: "Name", sort: (c) => c.name, raw: (c) => c.name, cell: name },
    counted("requests", "Requests"),
    { key: "share", label: "Share", figure: (c) => figure(SHARE, c.requests / requests) },
    counted("rejected", "Rejected"),
    counted("failed", "Failed"),
  ];
  const isCut = busiest.length < count;
  const title = isCut ? `The busiest ${exact(busiest.length)} of ${plural(count, word)}` : plural(count, word);
  return (
    <section aria-label={title} data-testid={`${noun}s`}>
      <header class="bar">
        <h2>{title}</h2>
      </header>
      <Table
        caption={title}
        columns={columns}
        rows={busiest}
        id={(c) => c.name}
        testid={(c) => `${noun}-row-${c.name}`}
        href={href}
        count={(c) => c.requests}
        empty="None."
        brief
      />
      {isCut && (
        <p class="aside below">
          The list and its export end at {exact(busiest.length)} names. A filter or a shorter range shows the others.
        </p>
      )}
    </section>
  );
}
