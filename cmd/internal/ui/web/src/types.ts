// Written by `go test ./cmd/internal/ui -run TestTypes -update` from the Go types of the same names.

export type Mark = "done" | "idle" | "waiting" | "busy" | "failed" | "away";

export const agentComponent = "agent";
export const settingsComponent = "fleet-config";

export type Health = "failing" | "offline" | "warning" | "unknown" | "updating" | "healthy";
export type Verdict = "healthy" | "updating" | "resting" | "caveat" | "problem";

export const statusNames: Record<string, string> = {
  running: "in progress",
  held: "held",
  reverting: "rolling back",
  done: "completed",
  reverted: "rolled back",
  aborted: "aborted",
  expired: "expired",
  superseded: "replaced",
};

export interface Hello {
  recording?: string;
  from: string;
  to: string;
  read_only?: string;
  unlocked: boolean;
  until?: string;
}

export interface Change {
  time: string;
  whole?: boolean;
  head?: Head;
  members?: Member[];
  gone?: string[];
  events?: Event[];
  forecast?: Forecast;
}

export interface Curves {
  rollout: number;
  began: string;
  rehearsed?: string;
  points: Point[];
  forecast?: Forecast;
}

export interface Found {
  events: Event[];
  total: number;
}

export interface Wish {
  passphrase: string;
  rollout?: number;
  reason?: string;
  release?: string;
  preset?: string;
  replace?: boolean;
  only?: string;
  robots?: string[];
  component?: string;
  name?: string;
  value?: string;
  labels?: string;
  uses?: string;
}

export interface Job {
  id: string;
  output: Block[];
  question?: string;
  ended: boolean;
  problem?: Problem;
  invite?: string;
  qr_path?: string;
  qr_size?: number;
}

export interface Settings {
  unavailable?: string;
  version: string;
  active: string;
  programs: ProgramVariables[];
  stored: Stored[];
}

export interface SettingsChange {
  version: string;
  status: string;
  changes: Block[];
}

export interface Selector {
  names?: string[];
  labels?: Record<string, string> | null;
}

export interface Problem {
  schema: string;
  code: string;
  reason: string;
  next: string;
  cause?: Cause;
}

export interface Explanation {
  schema: string;
  time: string;
  seen_by: string;
  node?: string;
  rollout?: number;
  code: string;
  text: string;
  details: string[];
  next: string;
  until?: string;
  target?: Target;
}

export interface MetricsView {
  schema: string;
  node: string;
  time: string;
  metrics: MetricView[];
  facts: Record<string, string> | null;
  breached: MetricTrouble[];
  failing: MetricTrouble[];
}

export interface Logs {
  schema: string;
  node: string;
  logs: LogPage[];
  pause_ms: number;
}

export interface Head {
  swarm: string;
  seen_by: string;
  simulated?: boolean;
  anew?: boolean;
  lost?: string;
  lost_at?: string;
  headline: string;
  verdict: Verdict;
  warnings: HealthProblem[];
  frozen: boolean;
  freeze_reason?: string;
  quorum_ok: boolean;
  quorum: string;
  releases: Release[];
  intermittent_power?: boolean;
  rollouts: Rollout[];
  past?: PastRollout[];
}

export interface Member {
  name: string;
  index: number;
  robot: boolean;
  voter: boolean;
  leader: boolean;
  role: string;
  labels: Record<string, string> | null;
  presence: string;
  since?: string;
  health?: Health;
  state?: string;
  detail?: string;
  link?: string;
  mark: Mark;
  text: string;
  programs: Program[];
  own?: OwnView;
  unsaid?: string;
}

export interface Event {
  time: string;
  kind: string;
  member?: string;
  mark?: Mark;
  text: string;
  shown?: string;
}

export interface Forecast {
  schema: string;
  plan: string;
  runs: number;
  points: Band[];
}

export interface Point {
  time: string;
  robots: number;
  fetched: number;
  run: number;
  metrics?: Record<string, Groups> | null;
}

export interface Block {
  kind: string;
  text?: string;
  rows?: string[][];
  old?: string;
  new?: string;
}

export interface ProgramVariables {
  component: string;
  variables: Variable[];
  notes: string[];
}

export interface Stored {
  program: string;
  name: string;
  value: string;
  only: string;
  component: string;
}

export interface Cause {
  code: string;
  robots?: string[];
  count?: number;
  total?: number;
  components?: string[];
  command?: string;
  retry?: string;
  shortened?: boolean;
  counter?: number;
  detail?: string;
}

export interface Target {
  component: string;
  release?: ReleaseName;
  rule: string;
  pending?: boolean;
  tentative?: boolean;
}

export interface MetricView {
  name: string;
  value: number;
  age_seconds: number;
  day?: MetricDay;
}

export interface MetricTrouble {
  name: string;
  words: string;
  since: string;
}

export interface LogPage {
  name: string;
  where?: string;
  lines: LogLine[];
  cursor?: string;
  more?: boolean;
  unread?: string;
  failed?: boolean;
}

export interface HealthProblem {
  code: string;
  text: string;
  next: string;
  about?: Subject;
  consequences?: Warning[];
}

export interface Release {
  component: string;
  version: string;
  standing: string;
  notes?: string;
  previous?: boolean;
  missing?: boolean;
}

export interface Rollout {
  id: number;
  component: string;
  from?: string;
  to: string;
  plan: string;
  status: string;
  final: boolean;
  mark: Mark;
  started?: string;
  text: string;
  details: string[];
  next?: string;
  robots: number;
  fetched: number;
  run: number;
  unknown?: number;
  stages: Stage[];
  stages_by?: string;
  metrics: CourseMetric[];
  step?: string;
}

export interface PastRollout {
  id: number;
  component: string;
  to: string;
  status: string;
  mark: Mark;
  started?: string;
  text: string;
}

export interface Program {
  component: string;
  runs: string;
  release?: string;
  phase: string;
  mark: Mark;
  text: string;
  progress_permille: number;
  state?: string;
  pin?: string;
  batch?: number;
  heard: string;
  well_seconds: number;
  crashes: number;
  probe_failures: number;
}

export interface OwnView {
  schema: string;
  node: string;
  time: string;
  links: OwnLink[];
  hears: number;
  pieces: PiecesView[];
  programs: OwnProgram[];
  free_bytes: number;
  disk_bytes: number;
  metrics: MetricView[];
}

export interface Band {
  seconds: number;
  low: number;
  median: number;
  high: number;
}

export interface Groups {
  new?: Spread;
  others?: Spread;
}

export interface Variable {
  name: string;
  origins: Origin[];
  unsealed: boolean;
}

export interface ReleaseName {
  component?: string;
  version?: string;
  counter?: number;
  digest: number;
}

export interface MetricDay {
  count: number;
  min: number;
  median: number;
  max: number;
  hours: (number | null)[];
}

export interface LogLine {
  text: string;
  unix_ms?: number;
  gap?: boolean;
}

export interface Subject {
  robots: string[];
  component?: string;
}

export interface Warning {
  code: string;
  text: string;
  next: string;
  about?: Subject;
}

export interface Stage {
  name: string;
  mark: Mark;
  open: boolean;
  robots: string[];
  run: number;
  batch: string[];
  unknown?: number;
  all?: boolean;
  rule?: string;
  watch_ends?: string;
  watch_seconds: number;
}

export interface CourseMetric {
  name: string;
  limit_permille: number;
  finding?: string;
  holds: boolean;
}

export interface OwnLink {
  member: string;
  round_trip_us: number;
  up: number;
  down: number;
}

export interface PiecesView {
  component: string;
  version: string;
  pieces: number;
  parts: string;
}

export interface OwnProgram {
  component: string;
  running: string;
  phase: string;
  lock?: string;
  probes: OwnProbe[];
}

export interface Spread {
  robots: number;
  low: number;
  median: number;
  high: number;
}

export interface Origin {
  source: string;
  value: string;
  secret: boolean;
}

export interface OwnProbe {
  name: string;
  result: string;
  text?: string;
  age_seconds: number;
}
