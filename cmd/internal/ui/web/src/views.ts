// The page's views. The selected view is stored in the browser's history, because the URL's fragment
// is reserved for the token.
import { useEffect, useState } from "preact/hooks";

export const views = ["Fleet", "Rollout", "Releases", "Map and timeline"] as const;
export type View = (typeof views)[number];

const stored = (): View => views.find((v) => v === history.state) ?? "Fleet";

export function useView(): [View, (view: View) => void] {
  const [view, set] = useState(stored);
  useEffect(() => {
    const follow = () => set(stored());
    addEventListener("popstate", follow);
    return () => removeEventListener("popstate", follow);
  }, []);
  const show = (next: View) => {
    if (next !== view) history.pushState(next, "");
    set(next);
    scrollTo(0, 0);
  };
  return [view, show];
}
