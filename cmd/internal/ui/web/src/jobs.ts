// Follows an action, which the server runs as a job.
import { useEffect, useRef, useState } from "preact/hooks";
import { post, problemOf } from "./server";
import type { Job, Problem, Wish } from "./types";

export interface Progress {
  job?: Job;
  /** Set from the request until the job has ended. */
  active?: boolean;
  problem?: Problem;
}

/** Returns the state of an action, and functions that start it and confirm its question. */
export function useJob(action: string): [Progress, (wish: Wish) => void, () => void] {
  const [progress, set] = useState<Progress>({});
  const current = useRef({ turn: 0, closed: false });
  // The loop below outlives the dialog, and declines any question that comes afterwards.
  useEffect(() => () => void (current.current.closed = true), []);

  const asking = progress.job?.question && progress.job.id;
  useEffect(() => {
    if (!asking) return;
    const decline = () => void post(`jobs/${asking}?answer=no`, {}, true).catch(() => {}); // otherwise the server declines it later
    addEventListener("pagehide", decline);
    return () => removeEventListener("pagehide", decline);
  }, [asking]);

  async function follow(path: string, body: object) {
    const turn = ++current.current.turn;
    try {
      for (let job = await post<Job>(path, body); turn === current.current.turn; ) {
        set({ job, active: !job.ended, problem: job.problem });
        if (job.ended) return;
        job = await post<Job>(`jobs/${job.id}${current.current.closed ? "?answer=no" : ""}`, {});
      }
    } catch (thrown) {
      const problem = problemOf(thrown);
      const unknown = { ...problem, reason: "the action may or may not have taken effect: " + problem.reason, next: "in a terminal, run: starling " + (action === "freeze" ? "freeze" : "status") };
      if (turn === current.current.turn) set({ problem: problem.schema ? problem : unknown });
    }
  }

  const start = (wish: Wish) => {
    set({ active: true });
    void follow("actions/" + action, wish);
  };
  const confirm = () => {
    set({ active: true });
    void follow(`jobs/${progress.job!.id}?answer=yes`, {});
  };
  return [progress, start, confirm];
}
