// The page's address. The URL's query names the view, the robot and the filters, so that Back and
// bookmarks work. The fragment is reserved for the token.
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";

export const views = { fleet: "Fleet", rollout: "Rollout", releases: "Releases", map: "Map and timeline" };
export type View = keyof typeof views;

export interface Address {
  view?: string;
  robot?: string;
  rollout?: string;
  // The filters and the order of the table of robots.
  find?: string;
  health?: string;
  version?: string;
  warning?: string;
  sort?: string;
  rows?: string;
}

const read = (): Address => Object.fromEntries(new URLSearchParams(location.search));

function href(to: Address): string {
  const query = new URLSearchParams(Object.entries(to).filter(([, value]) => value)).toString();
  return location.pathname + (query && "?" + query);
}

let show: (to: Address) => void = () => {};

/** Opens an address, as a new entry in the browser's history. */
export function visit(to: Address): void {
  if (href(to) !== href(read())) history.pushState(null, "", href(to));
  show(to);
}

/** Changes the current entry of the browser's history, for example while the user types. */
export function amend(to: Address): void {
  show(to);
  try {
    history.replaceState(null, "", href(to));
  } catch {
    // Safari limits the rate of these calls. The next one catches up.
  }
}

/** Opens an address at the top of the page. */
export function open(to: Address): void {
  visit(to);
  scrollTo(0, 0);
}

/** Returns the current address. Only the root component may call it. */
export function useAddress(): Address {
  const [address, set] = useState(read);
  show = set;
  useEffect(() => {
    const follow = () => set(read());
    addEventListener("popstate", follow);
    return () => removeEventListener("popstate", follow);
  }, []);
  return address;
}

export const viewOf = (a: Address): View => (a.view && Object.hasOwn(views, a.view) ? (a.view as View) : "fleet");

export function Link(p: { to: Address; class?: string; label?: string; current?: boolean; children: ComponentChildren }) {
  const click = (e: MouseEvent) => {
    if (e.ctrlKey || e.metaKey || e.shiftKey || e.altKey) return; // the browser opens a tab or a window
    e.preventDefault();
    open(p.to);
  };
  return (
    <a href={href(p.to)} class={p.class} aria-label={p.label} aria-current={p.current ? "page" : undefined} data-robot={p.to.robot} onClick={click}>
      {p.children}
    </a>
  );
}
