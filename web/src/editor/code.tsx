// One file in CodeMirror, with its buttons.

import { closeBrackets, closeBracketsKeymap } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap, isolateHistory, redo, undo } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { bracketMatching, foldGutter, foldKeymap, indentOnInput, indentUnit } from "@codemirror/language";
import { lintKeymap, setDiagnostics } from "@codemirror/lint";
import { openSearchPanel, search, searchKeymap } from "@codemirror/search";
import { type ChangeSpec, Compartment, EditorState } from "@codemirror/state";
import { EditorView, highlightActiveLineGutter, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { bytes } from "../format";
import { commonEnds } from "../linediff";
import { assist } from "./assist";
import type { Finding } from "./findings";
import { formatted, indentOf, parsed, type Span } from "./jsontext";
import { Mirror } from "./mirror";
import type { Schema } from "./schema";
import { theme } from "./theme";

/** The manager takes no larger configuration. */
const MOST_BYTES = 8 << 20;

const BASICS = [
  theme, lineNumbers(), highlightActiveLineGutter(), highlightSpecialChars(), search({ top: true }),
  keymap.of([...closeBracketsKeymap, ...defaultKeymap, ...searchKeymap, ...historyKeymap, ...foldKeymap, ...lintKeymap]),
  // A CR in the file stays where it is, and none comes in by a paste.
  EditorState.lineSeparator.of("\n"),
  EditorView.clipboardInputFilter.of((text) => text.replaceAll("\r\n", "\n")),
];
const FOR_JSON = [json(), foldGutter(), bracketMatching(), closeBrackets(), indentOnInput()];
const settings = new Compartment();
const undoable = new Compartment();

/** The one change that makes after of before, so that cursor and scrolling stay. */
function difference(before: string, after: string): ChangeSpec {
  const { head, tail } = commonEnds(before, after);
  return { from: head, to: before.length - tail, insert: after.slice(head, after.length - tail) };
}

export interface CodeProps {
  file: string;
  text: string;
  /** Names what the text builds on. Undo goes no further back, so it cannot take back somebody else's revision. */
  base: string;
  json: boolean;
  schema: Schema | undefined;
  readOnly: boolean;
  findings: readonly Finding[];
  /** Selects a place whenever it is another object. */
  reveal: Span | undefined;
  onChange: (text: string) => void;
  /** Stands before the buttons. */
  children: ComponentChildren;
}

/** Give it a new key to begin with another file. */
export function Code(p: CodeProps) {
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | undefined>(undefined);
  const [shown] = useState(() => new Mirror(p.text));
  const props = useRef(p);
  props.current = p;
  const [refusal, setRefusal] = useState("");

  useLayoutEffect(() => {
    if (!host.current) return undefined;
    // In a shadow root CodeMirror adopts its style sheet. In the document it would
    // write a <style> element, which the page's policy forbids.
    const root = host.current.attachShadow({ mode: "open" });
    const editor = new EditorView({
      root, parent: root, doc: p.text,
      extensions: [
        BASICS, p.json ? FOR_JSON : [], settings.of([]), undoable.of([]), indentUnit.of(indentOf(p.text)),
        EditorView.contentAttributes.of({ "aria-label": `Text of ${p.file}`, tabindex: "0" }),
        EditorState.transactionFilter.of((tr) => {
          if (tr.changes.newLength <= Math.max(MOST_BYTES, tr.changes.length)) return tr;
          setRefusal(`The text would be ${bytes(tr.changes.newLength)}, and the limit is ${bytes(MOST_BYTES)}. Your draft was not changed.`);
          return [];
        }),
        EditorView.updateListener.of((update) => {
          if (!update.docChanged) return;
          setRefusal("");
          shown.apply(update.changes);
          if (!update.transactions.some((tr) => tr.isUserEvent("props"))) props.current.onChange(shown.text);
        }),
      ],
    });
    view.current = editor;
    return () => editor.destroy();
  }, []);
  useLayoutEffect(() => {
    if (p.text !== shown.text) view.current?.dispatch({ changes: difference(shown.text, p.text), userEvent: "props", filter: false });
  }, [p.text]);
  useLayoutEffect(() => {
    view.current?.dispatch({ effects: undoable.reconfigure([]) });
    view.current?.dispatch({ effects: undoable.reconfigure(history()) });
  }, [p.base]);
  useLayoutEffect(() => view.current?.dispatch({ effects: settings.reconfigure([EditorState.readOnly.of(p.readOnly), p.schema ? assist(p.schema) : []]) }), [p.schema, p.readOnly]);
  useLayoutEffect(() => {
    const here = p.findings.flatMap(({ at, severity, message }) => (at?.file === p.file && at.to <= p.text.length ? [{ from: at.from, to: at.to, severity, message }] : []));
    view.current?.dispatch(setDiagnostics(view.current.state, here));
  }, [p.findings]);
  useLayoutEffect(() => {
    if (!p.reveal || p.reveal.to > p.text.length) return;
    view.current?.dispatch({ selection: { anchor: p.reveal.from, head: p.reveal.to }, effects: EditorView.scrollIntoView(p.reveal.from, { y: "center" }) });
    view.current?.focus();
  }, [p.reveal]);

  const format = (v: EditorView): void => {
    if (parsed(p.text) === undefined) setRefusal("Fix the JSON syntax before formatting.");
    else v.dispatch({ changes: difference(p.text, formatted(p.text)), annotations: isolateHistory.of("full") });
  };
  const button = (label: string, run: (v: EditorView) => unknown) => <button type="button" class="button" onClick={() => view.current && run(view.current)} data-testid={label.toLowerCase()}>{label}</button>;
  return (
    <div class="codebox">
      <div class="row codebar">
        {p.children}
        <span class="apart">
          {button("Search", openSearchPanel)}
          {!p.readOnly && <>{p.json && button("Format", format)}{button("Undo", undo)}{button("Redo", redo)}</>}
        </span>
      </div>
      {refusal && <p class="problem" role="alert" data-testid="refusal">{refusal}</p>}
      <div ref={host} key="host" class="codehost" data-testid="code" />
    </div>
  );
}
