// The dark or light theme. It follows the system setting until the user switches it.
import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";

export type Theme = "light" | "dark";
export const ThemeNow = createContext<Theme>("light");

const system = matchMedia("(prefers-color-scheme: dark)");

export function useTheme(): [Theme, () => void] {
  const [dark, set] = useState(() => system.matches); // a read during each render could swallow the change event
  useEffect(() => {
    const follow = () => set(system.matches);
    system.addEventListener("change", follow);
    return () => system.removeEventListener("change", follow);
  }, []);
  const theme = dark ? "dark" : "light";
  const root = document.documentElement.dataset;
  if (root.theme !== theme) root.theme = theme; // before anything reads a colour
  return [theme, () => set(!dark)];
}

/** Returns a colour from the style sheet, for drawing on a canvas. */
export const colour = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue("--" + name).trim();
