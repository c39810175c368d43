// The editor in the page's colors. They are custom properties, so one theme serves
// light and dark.

import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

const control = { color: "var(--ink)", background: "var(--surface)", border: "1px solid var(--line-strong)", borderRadius: "4px", font: "12.5px/18px var(--font)" };

// The library draws these marks with data: addresses, which the page's policy forbids.
const underline = (color: string) => ({ backgroundImage: "none", textDecoration: `underline wavy var(${color})`, textDecorationSkipInk: "none", textUnderlineOffset: "3px" });

export const theme = [
  EditorView.theme({
    "&": { height: "100%", color: "var(--ink)", background: "var(--surface)" },
    "&.cm-focused": { outline: "none" },
    ".cm-scroller": { font: "12.5px/18px var(--mono)" },
    ".cm-content": { caretColor: "var(--ink)" },
    ".cm-gutters": { color: "var(--ink-3)", background: "var(--paper)", borderColor: "var(--line)" },
    ".cm-activeLineGutter": { color: "var(--ink)", background: "var(--accent-soft)" },
    "&.cm-focused .cm-matchingBracket": { background: "var(--accent-soft)", outline: "1px solid var(--line-strong)" },
    ".cm-searchMatch": { background: "var(--warn-soft)", outline: "1px solid var(--warn-mark)" },
    ".cm-searchMatch-selected": { outlineWidth: "2px" },
    ".cm-panels": { color: "var(--ink)", background: "var(--paper)", borderColor: "var(--line)", zIndex: "1" },
    ".cm-panel.cm-search [name=close]": { color: "var(--ink)" },
    ".cm-button, .cm-button:active, .cm-textfield, .cm-tooltip, .cm-foldPlaceholder": control,
    ".cm-tooltip-autocomplete ul li[aria-selected]": { color: "var(--on-accent)", background: "var(--accent)" },
    ".cm-explanation": { maxWidth: "440px", padding: "4px 8px", whiteSpace: "pre-line" },
    ".cm-lintRange-error": underline("--bad-mark"),
    ".cm-lintRange-warning": underline("--warn-mark"),
  }),
  syntaxHighlighting(HighlightStyle.define([
    { tag: tags.string, color: "var(--added)" },
    { tag: [tags.number, tags.bool, tags.null], color: "var(--accent)" },
    { tag: [tags.separator, tags.bracket], color: "var(--ink-3)" },
  ])),
];
