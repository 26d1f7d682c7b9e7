// The field for the value of a setting. It must return every character that the user has not touched.
import { useState } from "preact/hooks";

/** Returns a character that stands for a carriage return, which a text area would turn into a line feed. */
function standIn(text: string): string {
  let code = 0x240d; // the symbol for a carriage return
  while (text.includes(String.fromCharCode(code))) code++;
  return String.fromCharCode(code);
}

/** Returns the value that the field holds, given the value that it started with. */
export const valueOf = (field: HTMLTextAreaElement, initial = ""): string => (initial.includes("\r") ? field.value.replaceAll(standIn(initial), "\r") : field.value);

/** The field has no maximum length, because a browser would silently cut a pasted value. */
export function ValueField({ initial = "", note }: { initial?: string; note?: string }) {
  const shown = initial.replaceAll("\r", standIn(initial));
  const [text, setText] = useState(shown);
  // In a value of one line, Enter submits as in any other field. Shift+Enter always starts a line.
  const submit = (e: KeyboardEvent) => {
    const field = e.currentTarget as HTMLTextAreaElement;
    if (e.key !== "Enter" || e.shiftKey || e.isComposing || field.value.includes("\n")) return;
    e.preventDefault();
    field.form!.requestSubmit();
  };
  return (
    <>
      <label>
        Value
        <textarea name="value" value={text} rows={Math.min(12, text.split("\n").length + Math.floor(text.length / 60))} data-first autocomplete="off" autocapitalize="off" spellcheck={false} onKeyDown={submit} onInput={(e) => setText(e.currentTarget.value)} />
      </label>
      {shown !== initial && <p class="faint">{standIn(initial)} stands for a carriage return.</p>}
      {note && <p class="faint">{note}</p>}
    </>
  );
}
