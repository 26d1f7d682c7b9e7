// The table of members. It makes the map's content accessible to keyboards and screen readers.
import { useMemo, useState } from "preact/hooks";
import type { Frame } from "./frames";
import { Chip, type Choose, markWords, Panel } from "./parts";
import type { Member } from "./types";
import { ago } from "./words";

// The number of rows that are shown until the user expands the table.
const listed = 50;

const labelWords = (m: Member) => Object.entries(m.labels ?? {}).map(([key, value]) => `${key}=${value}`).join(" ");
const needsALook = (m: Member) => (m.mark === "failed" ? 2 : m.mark === "away" && m.robot ? 1 : 0);

export function MembersPanel(p: { frame: Frame; choose: Choose }) {
  const { members, now, head } = p.frame;
  const [query, ask] = useState("");
  const [all, showAll] = useState(false);
  const found = useMemo(() => {
    const words = query.toLowerCase().split(/\s+/).filter(Boolean);
    const has = (m: Member) => words.every((w) => `${m.name} ${m.role} ${m.text} ${markWords[m.mark]} ${labelWords(m)}`.toLowerCase().includes(w));
    return members.filter(has).sort((a, b) => needsALook(b) - needsALook(a));
  }, [members, query]);
  return (
    <Panel name="members" title="Members" source={`${found.length} of ${members.length} members, as seen by ${head.seen_by}${head.quorum && `; ${head.quorum}`}`}>
      <input type="search" aria-label="Find members" placeholder="Find: r07, failed, model=mk2" value={query} onInput={(e) => ask(e.currentTarget.value)} />
      <div class="scroll">
        <table>
          <thead>
            <tr>
              <th class="name">Name</th>
              <th>Status</th>
              <th class="wide">Role</th>
              <th class="when">Reported</th>
            </tr>
          </thead>
          <tbody>
            {found.slice(0, all ? undefined : listed).map((m) => (
              <Row key={m.name} member={m} heard={m.programs[0] ? ago(now, m.programs[0].heard) : m.presence} choose={p.choose} />
            ))}
          </tbody>
        </table>
        {!all && found.length > listed && <button onClick={() => showAll(true)}>Show {found.length - listed} more</button>}
      </div>
    </Panel>
  );
}

function Row({ member: m, heard, choose }: { member: Member; heard: string; choose: Choose }) {
  return useMemo(
    () => (
      <tr>
        <th scope="row">
          <Chip name={m.name} mark={m.mark} choose={choose} />
        </th>
        <td>{m.text}</td>
        <td class="wide faint">{m.role}</td>
        <td class="faint">{heard}</td>
      </tr>
    ),
    [m.mark, m.text, m.role, heard],
  );
}
