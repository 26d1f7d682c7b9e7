// The page: its header, its panels and its overlays.
import { render } from "preact";
import { useEffect, useErrorBoundary, useMemo, useState } from "preact/hooks";
import "uplot/dist/uPlot.min.css";
import { type Act, type Action, ActionSheet, type Target } from "./actions";
import { CurvePanels } from "./curves";
import { Drawer } from "./drawer";
import { FleetView } from "./fleet";
import { type Frame, type Position, useFrame } from "./frames";
import { type Fleet, fleetOf, statusOf } from "./health";
import { MapPanel } from "./map";
import "./page.css";
import { type Choose, Next, Panel, Shapes, Sign, Trouble } from "./parts";
import { PiecesPanel } from "./pieces";
import { ReleasesView } from "./releases";
import { RolloutPanel } from "./rollout";
import { useAnswer } from "./server";
import { ThemeNow, useTheme } from "./theme";
import { Slider, TimelinePanel } from "./timeline";
import type { Head, Hello, Problem } from "./types";
import { useView, type View, views } from "./views";
import { ago, clock } from "./words";

const newest: Position = { speed: 0 };

function Page() {
  const [theme, switchTheme] = useTheme();
  const { value: hello, problem: refused } = useAnswer<Hello>("hello", 3000);
  const [position, go] = useState(newest);
  const { frame, broken } = useFrame(position, () => go(newest));
  const [chosen, choose] = useState<string | undefined>(undefined);
  const [view, show] = useView();
  const intermittent = frame?.head.intermittent_power ?? false;
  const fleet = useMemo(() => fleetOf(frame?.members ?? [], intermittent), [frame?.members, intermittent]);
  const [wish, setWish] = useState<{ action: Action; target: Target; turn: number }>();
  const act: Act = (action, target = {}) => setWish((before) => ({ action, target, turn: (before?.turn ?? 0) + 1 }));
  useEffect(() => {
    const halt = (e: KeyboardEvent) => {
      if (e.key !== "H" || e.ctrlKey || e.metaKey || e.altKey || (e.target as Element).closest("input:not([type=range]), select")) return;
      e.preventDefault();
      act("freeze");
    };
    addEventListener("keydown", halt);
    return () => removeEventListener("keydown", halt);
  }, []);
  const head = frame?.head;
  const title = `${head?.frozen ? "FROZEN · " : ""}${head?.swarm || "swarm"} · Starling`;
  useEffect(() => void (document.title = title), [title]);
  const present = !!hello && !hello.recording && position.at === undefined;
  const hands = present && !hello.read_only ? act : undefined;
  const member = frame?.members.find((m) => m.name === chosen);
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
        {hands && <button onClick={() => act("plan")}>Ship</button>}
        <button class="halt" onClick={() => act("freeze")} aria-label="Freeze updates" aria-keyshortcuts="Shift+H">
          Freeze<span class="wide"> updates</span>
        </button>
      </header>
      {wish && hello && <ActionSheet key={wish.turn} {...wish} hello={hello} head={head} close={() => setWish(undefined)} />}
      <main class={stale ? "stale" : undefined}>
        {frame && hello ? (
          <>
            <nav aria-label="Views">
              {views.map((v) => (
                <button key={v} aria-current={v === view ? "page" : undefined} onClick={() => show(v)}>
                  {v}
                </button>
              ))}
            </nav>
            <Notices frame={frame} broken={broken} past={!hello.recording && !present ? () => go(newest) : undefined} act={hands} />
            <Panels view={view} show={show} frame={frame} fleet={fleet} stale={stale} hello={hello} position={position} go={go} chosen={chosen} choose={choose} act={hands} />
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
      {frame && member && <Drawer key={member.name} frame={frame} member={member} present={present} act={hands} close={() => choose(undefined)} />}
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

function Warnings({ head }: { head: Head }) {
  return (
    <div class="notices">
      {head.warnings
        .filter((w) => w.code !== "halted")
        .map((w) => (
          <div class="notice waiting">
            <strong class="sign">!</strong>
            <div>
              <p>{w.text}</p>
              <Next text={w.next} />
              {w.consequences?.map((c) => <p class="faint">related: {c.text}</p>)}
            </div>
          </div>
        ))}
    </div>
  );
}

interface PanelsProps {
  view: View;
  show: (view: View) => void;
  frame: Frame;
  fleet: Fleet;
  stale: boolean;
  hello: Hello;
  position: Position;
  go: (to: Position) => void;
  chosen?: string;
  choose: Choose;
  act?: Act;
}

function Panels(p: PanelsProps) {
  const { frame, fleet, choose } = p;
  // If a frame fails to render, the header with the freeze button stays usable.
  const [fault, tryAgain] = useErrorBoundary();
  const [picked, pick] = useState(0);
  if (fault) {
    return (
      <div class="notice failed" role="alert">
        <p>Cannot display the swarm at this point in time: {String(fault)}</p>
        <button onClick={tryAgain}>Try again</button>
      </div>
    );
  }
  const showRollout = (id: number) => {
    pick(id);
    p.show("Rollout");
  };
  const living = !p.hello.recording;
  const warnings = <Warnings head={frame.head} />;
  const map = <MapPanel frame={frame} chosen={p.chosen} choose={choose} />;
  const timeline = <TimelinePanel frame={frame} position={p.position} living={living} go={p.go} />;
  switch (p.view) {
    case "Fleet":
      return <FleetView frame={frame} fleet={fleet} stale={p.stale} warnings={warnings} choose={choose} showRollout={showRollout} />;
    case "Releases":
      return <ReleasesView frame={frame} fleet={fleet} showRollout={showRollout} />;
    case "Map and timeline":
      return (
        <div class="panels">
          {map}
          {timeline}
        </div>
      );
  }
  const all = frame.head.rollouts;
  const rollout = all.find((r) => r.id === picked) ?? all.find((r) => !r.final) ?? all[0];
  return (
    <>
      {warnings}
      {all.length > 1 && (
        <p class="buttons">
          {all.map((r) => {
            const { mark, text } = statusOf(r, frame.head.frozen, fleet);
            return (
              <button key={r.id} aria-pressed={r === rollout} onClick={() => pick(r.id)}>
                <Sign mark={mark} label={text} /> {r.component} {r.to}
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
            <Next text="starling ship PATH --version V" />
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
