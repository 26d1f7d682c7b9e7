// The page: its header, its panels and its overlays.
import { render } from "preact";
import { useEffect, useErrorBoundary, useMemo, useRef, useState } from "preact/hooks";
import "uplot/dist/uPlot.min.css";
import { type Act, type Action, ActionSheet } from "./actions";
import { type Address, amend, Link, open, useAddress, viewOf, views } from "./address";
import { CurvePanels } from "./curves";
import type { Target } from "./fields";
import { FleetView } from "./fleet";
import { type Frame, type Position, useFrame } from "./frames";
import { type Fleet, fleetOf, statusOf } from "./health";
import { MapPanel } from "./map";
import { MemberView } from "./member";
import "./page.css";
import { type Choose, Next, Panel, Shapes, Sign, Trouble } from "./parts";
import { PiecesPanel } from "./pieces";
import { EarlierRollout, ReleasesView } from "./releases";
import { RolloutPanel } from "./rollout";
import { useAnswer } from "./server";
import { ThemeNow, useTheme } from "./theme";
import { Slider, TimelinePanel } from "./timeline";
import type { Hello, Problem } from "./types";
import { Warnings } from "./warnings";
import { ago, clock, releaseName } from "./words";

const newest: Position = { speed: 0 };

function Page() {
  const [theme, switchTheme] = useTheme();
  const { value: hello, problem: refused } = useAnswer<Hello>("hello", 3000);
  const [position, go] = useState(newest);
  const { frame, broken } = useFrame(position, () => go(newest));
  const address = useAddress();
  const intermittent = frame?.head.intermittent_power ?? false;
  const fleet = useMemo(() => fleetOf(frame?.members ?? [], intermittent), [frame?.members, intermittent]);
  const [wish, setWish] = useState<{ action: Action; target: Target; turn: number }>();
  const act: Act = (action, target = {}) => setWish((before) => ({ action, target, turn: (before?.turn ?? 0) + 1 }));
  useEffect(() => {
    const halt = (e: KeyboardEvent) => {
      if (e.key !== "H" || e.ctrlKey || e.metaKey || e.altKey || (e.target as Element).closest("input:not([type=range], [type=checkbox]), textarea, select")) return;
      e.preventDefault();
      act("freeze");
    };
    addEventListener("keydown", halt);
    return () => removeEventListener("keydown", halt);
  }, []);
  const head = frame?.head;
  const title = [head?.frozen && "FROZEN", address.robot, head?.swarm || "swarm", "Starling"].filter(Boolean).join(" · ");
  useEffect(() => void (document.title = title), [title]);
  const present = !!hello && !hello.recording && position.at === undefined;
  const hands = present && !hello.read_only ? act : undefined;
  const stale = Boolean(broken || head?.lost);
  document.body.classList.toggle("troubled", fleet.troubled > 0);
  return (
    <ThemeNow.Provider value={theme}>
      <Shapes />
      <header>
        <h1>{head?.swarm || "Starling"}</h1>
        <p class="faint">{frame && hello && seenWords(frame, hello, present && !broken)}</p>
        <button class="wide" onClick={switchTheme}>
          {theme === "dark" ? "Light" : "Dark"}
        </button>
        {hands && <button onClick={() => act("ship")}>Ship</button>}
        <button class="halt" onClick={() => act("freeze")} aria-label="Freeze updates" aria-keyshortcuts="Shift+H">
          Freeze<span class="wide"> updates</span>
        </button>
      </header>
      {wish && hello && <ActionSheet key={wish.turn} {...wish} hello={hello} frame={frame} act={act} close={() => setWish(undefined)} />}
      <main class={stale ? "stale" : undefined}>
        {frame && hello ? (
          <>
            <nav aria-label="Views">
              {Object.entries(views).map(([view, name]) => (
                <Link key={view} to={view === "fleet" ? {} : { view }} current={!address.robot && view === viewOf(address)}>
                  {name}
                </Link>
              ))}
            </nav>
            <Notices frame={frame} broken={broken} past={!hello.recording && !present ? () => go(newest) : undefined} act={hands} />
            <Panels address={address} present={present} frame={frame} fleet={fleet} stale={stale} hello={hello} position={position} go={go} act={hands} />
          </>
        ) : (
          <div class="notice">{(refused ?? broken) ? <Trouble problem={(refused ?? broken)!} /> : "Loading…"}</div>
        )}
        <p class="credits faint">
          <button class="narrow" onClick={switchTheme}>
            {theme === "dark" ? "Light" : "Dark"}
          </button>{" "}
          {hello?.until && `This URL is valid until ${clock(hello.until)}. `}
          <a href="licences.txt">Licences</a>
        </p>
      </main>
      {frame && hello && <Slider frame={frame} hello={hello} position={position} go={go} />}
    </ThemeNow.Provider>
  );
}

function seenWords({ head, now }: Frame, hello: Hello, live: boolean): string {
  const what = hello.recording ? `${hello.recording}${head.simulated ? ", simulated" : ""}: ` : "";
  if (!head.seen_by) return what + "no data yet";
  return `${what}as seen by ${head.seen_by} ${live && !head.lost ? "just now" : "at " + clock(head.lost_at ?? now)}`;
}

function Notices(p: { frame: Frame; broken?: Problem; past?: () => void; act?: Act }) {
  const { head, now } = p.frame;
  return (
    <div class="notices" aria-live="polite">
      {p.broken && (
        <div class="notice away">
          <Sign mark="away" />
          <div>
            <p>
              <strong>Disconnected. Showing the state at {clock(now)}:</strong> {p.broken.reason}
            </p>
            <Next text={p.broken.next} />
          </div>
        </div>
      )}
      {p.past && (
        <div class="notice waiting">
          <Sign mark="waiting" />
          <p>
            <strong>You are viewing history.</strong> The swarm keeps running.
          </p>
          <button onClick={p.past}>Back to live view</button>
        </div>
      )}
      {head.lost && (
        <div class="notice away">
          <Sign mark="away" />
          <p>
            <strong>No current data{head.seen_by && ` (last update ${ago(now, head.lost_at ?? now)})`}:</strong> {head.lost}
          </p>
        </div>
      )}
      {head.frozen && (
        <div class="notice failed">
          <Sign mark="failed" />
          <p>
            <strong>Updates are frozen{head.freeze_reason && `: ${head.freeze_reason}`}.</strong> Motors and programs keep running.
          </p>
          {p.act && <button onClick={() => p.act!("unfreeze")}>Clear the freeze</button>}
        </div>
      )}
    </div>
  );
}

interface PanelsProps {
  address: Address;
  present: boolean;
  frame: Frame;
  fleet: Fleet;
  stale: boolean;
  hello: Hello;
  position: Position;
  go: (to: Position) => void;
  act?: Act;
}

const choose: Choose = (robot) => open({ robot });
const showRollout = (id: number) => open({ view: "rollout", rollout: String(id) });

function Panels(p: PanelsProps) {
  const { frame, fleet, address } = p;
  // If a frame fails to render, the header with the freeze button stays usable.
  const [fault, tryAgain] = useErrorBoundary();
  const [selected, select] = useState<ReadonlySet<string>>(new Set());
  // Back from a robot's page, its link gets the focus again, and the map highlights it.
  const visited = useRef<string | undefined>(undefined);
  useEffect(() => {
    if (address.robot) visited.current = address.robot;
    else [...document.querySelectorAll<HTMLElement>("tbody [data-robot]")].find((a) => a.dataset.robot === visited.current)?.focus({ preventScroll: true });
  }, [address.robot]);
  if (fault) {
    return (
      <div class="notice failed" role="alert">
        <p>Cannot display the swarm at this point in time: {String(fault)}</p>
        <button onClick={tryAgain}>Try again</button>
      </div>
    );
  }
  const living = !p.hello.recording;
  const warnings = <Warnings frame={frame} act={p.act} />;
  const map = <MapPanel frame={frame} chosen={visited.current} choose={choose} />;
  const timeline = <TimelinePanel frame={frame} position={p.position} living={living} go={p.go} />;
  if (address.robot) {
    const member = frame.members.find((m) => m.name === address.robot);
    if (member) return <MemberView key={member.name} frame={frame} member={member} present={p.present} act={p.act} />;
    return (
      <div class="notice away">
        <p>The swarm has no member named {address.robot}. It may have been revoked, or its replacement has not joined yet.</p>
        <Link to={{}}>Show all robots</Link>
      </div>
    );
  }
  switch (viewOf(address)) {
    case "fleet":
      return <FleetView frame={frame} fleet={fleet} stale={p.stale} address={address} selected={selected} select={select} act={p.act} showRollout={showRollout} />;
    case "releases":
      return <ReleasesView frame={frame} fleet={fleet} showRollout={showRollout} act={p.act} />;
    case "map":
      return (
        <div class="panels">
          {map}
          {timeline}
        </div>
      );
  }
  const all = frame.head.rollouts;
  if (address.rollout && !all.some((r) => r.id === Number(address.rollout))) return <EarlierRollout head={frame.head} id={address.rollout} act={p.act} />;
  const rollout = all.find((r) => r.id === Number(address.rollout)) ?? all.find((r) => !r.final) ?? all[0];
  return (
    <>
      {warnings}
      {all.length > 1 && (
        <p class="buttons">
          {all.map((r) => {
            const { mark, text } = statusOf(r, frame.head.frozen, fleet);
            return (
              <button key={r.id} aria-pressed={r === rollout} onClick={() => amend({ ...address, rollout: String(r.id) })}>
                <Sign mark={mark} label={text} /> {releaseName(r.component, r.to)}
              </button>
            );
          })}
        </p>
      )}
      <div class="panels">
        {rollout ? (
          <RolloutPanel frame={frame} fleet={fleet} rollout={rollout} choose={choose} act={p.act} />
        ) : (
          <Panel name="rollout" title="Rollout">
            <p class="empty">{frame.head.anew ? "No rollout since the swarm was re-bootstrapped, which ends any rollout in progress. The Releases view lists earlier rollouts." : "No rollout has been started yet."}</p>
            <Next text="starling ship PATH --version V" folded={!!p.act} />
          </Panel>
        )}
        {map}
        {rollout && (
          <div class="three">
            <CurvePanels frame={frame} rollout={rollout} living={living} />
            <PiecesPanel frame={frame} rollout={rollout} choose={choose} />
          </div>
        )}
        <div class="three">{timeline}</div>
      </div>
    </>
  );
}

const root = document.getElementById("page")!;
root.replaceChildren();
render(<Page />, root);
