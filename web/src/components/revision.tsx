// Where a configuration comes from: its commit, and the repository of its group.

import type { Group, Revision } from "../api";

/** The manager takes only web addresses. Anything else would stay text. */
function Outside({ href, children }: { href: string | undefined; children: string }) {
  return href && /^https?:\/\//i.test(href) ? <a href={href} target="_blank" rel="noreferrer">{children}</a> : <>{children}</>;
}

export function Commit({ revision: { commit, commit_url } }: { revision: Revision }) {
  return commit ? <code title={`commit ${commit}`} data-testid="commit"><Outside href={commit_url}>{/^[0-9a-f]+$/.test(commit) ? commit.slice(0, 8) : commit}</Outside></code> : null;
}

export function GitNote({ group }: { group: Group | undefined }) {
  return group?.git ? <p class="note good" data-testid="git">This group is managed in git. Change it at <Outside href={group.git}>{group.git}</Outside>.</p> : null;
}
