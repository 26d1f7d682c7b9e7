// Dark or light: as the system has it, until a person says otherwise.
import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";

export type Theme = "light" | "dark";
export const ThemeNow = createContext<Theme>("light");

const system = matchMedia("(prefers-color-scheme: dark)");

export function useTheme(): [Theme, () => void] {
  const [dark, set] = useState(system.matches);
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

/** A colour of the style sheet, for what is drawn on a canvas. */
export const colour = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue("--" + name).trim();
