// The actions for the robots that are selected in the table.
import type { Act } from "./actions";
import { count } from "./words";

export function SelectionBar({ robots, act, clear }: { robots: string[]; act: Act; clear: () => void }) {
  return (
    <div class="selection buttons" role="group" aria-label="Selected robots">
      <strong role="status">{count(robots.length, "robot")} selected</strong>
      <button onClick={() => act("restart", { robots })}>Restart</button>
      <button onClick={() => act("retry", { robots })}>Retry update</button>
      <button onClick={() => act("pin", { robots })}>Pin</button>
      <button onClick={() => act("unpin", { robots })}>Unpin</button>
      <button onClick={() => act("previous", { robots })}>Roll back</button>
      <button onClick={() => act("label", { robots })}>Label</button>
      <button onClick={() => act("set", { robots })}>Setting</button>
      <button onClick={() => act("ship", { only: robots.join(",") })}>Ship</button>
      <button onClick={clear}>Clear selection</button>
    </div>
  );
}
