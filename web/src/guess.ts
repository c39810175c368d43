// A text in the search box can be the id of a request or the name of a user. It stands in the query as find, until
// the search for the id has decided. Pure functions.

import type { RequestList } from "./api";
import type { Path } from "./need";
import { parseRoute, type Route, withKeys, withParams } from "./routes";
import { carried, type Search, searchOf } from "./search";
import { addToSearch, withTerms } from "./terms";

/** Whether a search takes a text for an id only because nothing else fits it. */
export const isGuess = (search: Search, text: string): boolean => search.request_id === text.trim();

/** The address that searches for a text, with the filters of a view. */
export function guessHref({ page, query }: Route, text: string): string {
  const kept = page === "requests" ? query : parseRoute(carried("/requests", query)).query;
  return `/requests${withKeys(kept, { find: text.trim() })}`;
}

/** The search that decides about the text of a query. It is undefined if the query has none. */
export function guessPath(query: URLSearchParams): Path<RequestList> | undefined {
  const text = query.get("find");
  return text ? withParams("/v1/requests", { request_id: text, limit: "1" }) : undefined;
}

/** The query that follows the decision. A user is searched with the other filters and in the range, and an id without them. */
export function decided(query: URLSearchParams, isUser: boolean): string {
  const text = query.get("find") ?? "";
  const terms = addToSearch(isUser ? { consumer: text } : { request_id: text }, searchOf(query));
  const next = new URLSearchParams(withTerms(query, terms));
  return withKeys(next, isUser ? { find: "", typed: text } : { find: "", typed: "", show: "" });
}

/** Whether the user of a query was also searched as an id. */
export const wasGuessed = (query: URLSearchParams): boolean =>
  query.getAll("consumer").includes(query.get("typed") ?? "");
