/** Long presses. */

/** As long as Android waits. */
const PRESS_MS = 400;
/** A finger that moves further is scrolling. */
const PRESS_SLOP_PX = 10;

/**
 * Calls `open` when a finger rests on an element in `area` that `accepts`. It calls it again when the finger lifts, because the browser then
 * dismisses a popover that opened during the press.
 */
export function onLongPress(area: HTMLElement, accepts: (target: Element) => Element | null, open: (pressed: Element) => void, ending: AbortSignal): void {
  const ontouchstart = ({ target, touches }: TouchEvent): void => {
    const [start, pressed] = [touches[0], accepts(target as Element)];
    if (start === undefined || touches.length > 1 || pressed === null) return;
    const pressing = new AbortController();
    let isLong = false;
    const timer = setTimeout(() => {
      isLong = true;
      open(pressed);
    }, PRESS_MS);
    pressing.signal.addEventListener("abort", () => clearTimeout(timer));
    // On the target itself: if a redraw removes it, its events no longer reach `area`.
    const on = <Name extends keyof HTMLElementEventMap>(name: Name, listener: (event: HTMLElementEventMap[Name]) => void): void =>
      (target as HTMLElement).addEventListener(name, listener, { signal: pressing.signal });
    on("contextmenu", (event) => event.preventDefault());
    on("touchcancel", () => pressing.abort());
    on("touchmove", ({ touches: [now = start] }) => {
      if (!isLong && Math.hypot(now.clientX - start.clientX, now.clientY - start.clientY) > PRESS_SLOP_PX) pressing.abort();
    });
    on("touchend", (event) => {
      pressing.abort();
      if (!isLong) return;
      // Otherwise a click follows, on whatever is below the finger now.
      if (event.cancelable) event.preventDefault();
      open(pressed);
    });
  };
  area.addEventListener("touchstart", ontouchstart, { passive: true, signal: ending });
}
