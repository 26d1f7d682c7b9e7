// The output of an action: sentences, warnings, tables and the differences of values.
import { Message, Sign } from "./parts";
import type { Block } from "./types";

export const Output = ({ blocks }: { blocks: Block[] }) => <>{blocks.map((b, i) => <Part key={i} block={b} />)}</>;

function Part({ block: b }: { block: Block }) {
  switch (b.kind) {
    case "warning":
      return (
        <div class="notice warning">
          <Sign mark="warning" label="Warning" />
          <div>
            <Message text={b.text!} />
          </div>
        </div>
      );
    case "table":
      return <Table rows={b.rows!} />;
    case "difference":
      return <Difference block={b} />;
  }
  return <Message text={b.text!} />;
}

const Table = ({ rows: [head = [], ...body] }: { rows: string[][] }) => (
  <table>
    <thead>
      <tr>{head.map((cell) => <th>{cell}</th>)}</tr>
    </thead>
    <tbody>{body.map((row) => <tr>{row.map((cell) => <td>{cell}</td>)}</tr>)}</tbody>
  </table>
);

/** Values up to this length are marked as a whole. */
const short = 24;

/** Shows both values in full, and marks the part in which they differ. */
function Difference({ block: b }: { block: Block }) {
  const [was, is] = [[...(b.old ?? "")], [...(b.new ?? "")]];
  const shared = Math.max(was.length, is.length) > short ? Math.min(was.length, is.length) : 0;
  let start = 0;
  let end = 0;
  while (start < shared && was[start] === is[start]) start++;
  while (start + end < shared && was[was.length - 1 - end] === is[is.length - 1 - end]) end++;
  const value = (label: string, characters: string[], Mark: "del" | "ins") => (
    <>
      <dt>{label}</dt>
      <dd>
        <pre>
          {characters.length === 0 && <span class="faint">(empty)</span>}
          {visible(characters.slice(0, start))}
          <Mark>{visible(characters.slice(start, characters.length - end)).replaceAll("\n", "↵\n")}</Mark>
          {visible(characters.slice(characters.length - end))}
        </pre>
      </dd>
    </>
  );
  return (
    <div class="difference">
      <p>{b.text}</p>
      <dl>
        {b.old !== undefined && value("Before", was, "del")}
        {b.new !== undefined && value("After", is, "ins")}
      </dl>
    </div>
  );
}

/** Replaces the control characters that a browser would hide or obey, apart from tabs and line feeds. */
const visible = (characters: string[]): string =>
  characters.join("").replace(/[^\P{Cc}\t\n]|\p{Bidi_Control}/gu, (c) => (c < " " ? String.fromCharCode(0x2400 + c.charCodeAt(0)) : `<U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`));
