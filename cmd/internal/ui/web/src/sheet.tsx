import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";

/**
 * A sheet covers the page but not its header. It is not modal, so that the freeze button always works.
 * It takes the focus, closes on Escape, and then restores the focus.
 */
export function Sheet(p: { name: string; title: string; close: () => void; children: ComponentChildren }) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const before = document.activeElement as HTMLElement | null;
    (box.current!.querySelector<HTMLElement>("[data-first]") ?? box.current!).focus();
    return () => before?.focus({ preventScroll: true });
  }, []);
  return (
    <div ref={box} class={"sheet " + p.name} role="dialog" aria-label={p.title} tabIndex={-1} onKeyDown={(e) => e.key === "Escape" && p.close()}>
      <div class="title">
        <h2>{p.title}</h2>
        <button onClick={p.close}>Close</button>
      </div>
      {p.children}
    </div>
  );
}
